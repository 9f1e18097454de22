package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// maxRequestBytes is how much of a request body is kept to find the subject. It is the size limit of a form.
	maxRequestBytes = 10 << 20
	// maxResponseBytes is how much of a response is kept to find its error or result.
	maxResponseBytes = 256 << 10
	// anonymous is the user of a request without valid credentials.
	anonymous = "anonymous"
)

// exchange is an audited request and its response.
type exchange struct {
	http.ResponseWriter
	request   *http.Request
	body      capturedBody
	user      *scope.User
	described []slog.Attr
	changed   []string // see NameChangedUsers
	status    int      // 0 until the header is written
	response  []byte
}

type exchangeKey struct{}

// Identify names the user of a request, once its credentials are verified. It does nothing if the route is not audited.
func Identify(ctx context.Context, u *scope.User) {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		x.user = u
	}
}

// NameGroup names the rule group in the body of a request, once that has been parsed.
func NameGroup(ctx context.Context, name string) { Describe(ctx, slog.String("group", name)) }

// Describe adds what a handler has found in the body of a request to its record. Empty values are left out.
func Describe(ctx context.Context, subject ...slog.Attr) {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		x.described = append(x.described, subject...)
	}
}

// NameChangedUsers names the users whose rights a request has changed.
func NameChangedUsers(ctx context.Context, names []string) {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		x.changed = names
	}
}

// changedAttrs lists all users, since their names come from the configuration and not from a client.
func changedAttrs(names []string) []slog.Attr {
	if len(names) == 0 {
		return nil
	}
	return []slog.Attr{slog.Any("rights_changed", names)}
}

// Handler logs the requests of a route, or returns next if the route is not audited. It must wrap everything that may refuse a
// request.
func (l *Log) Handler(pattern string, next http.Handler) http.Handler {
	a := actions[pattern]
	if a == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{ResponseWriter: w, request: r, body: capturedBody{ReadCloser: r.Body, keep: len(a.params) > 0 && !a.ruleGroup}}
		inner := r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x))
		if r.Body != nil && r.Body != http.NoBody {
			inner.Body = &x.body
		}
		status := http.StatusInternalServerError // if the handler panics
		defer func() {
			x.status = status
			l.finish(a, x)
		}()
		next.ServeHTTP(x, inner)
		status = cmp.Or(x.status, http.StatusOK)
	})
}

// finish logs or counts a request that has its response.
func (l *Log) finish(a *action, x *exchange) {
	sender, outcome := l.callerOf(x), outcomeOf(x.status)
	l.metrics.actions.WithLabelValues(outcome).Inc()
	if a.summarized && outcome != denied && l.countImport(a, sender, x.body.read, outcome == succeeded) {
		return
	}
	mayHaveChanged := outcome == succeeded || outcome == failed && !a.summarized
	exempt := outcome == succeeded || mayHaveChanged && sender.user != anonymous
	if !exempt && !l.allow(quotaKey{sender.user, x.status}) {
		return
	}
	b := narrow
	if mayHaveChanged {
		b = wide
	}
	attrs := sender.attrs(x.request.RemoteAddr)
	if by := x.request.Header.Get("X-Forwarded-For"); by != "" {
		attrs = append(attrs, slog.String("forwarded_for", narrow.clip(by)))
	}
	attrs = append(attrs, a.subject(x, b)...)
	if x.body.keep && x.body.read > maxRequestBytes {
		attrs = append(attrs, slog.Bool("truncated", true))
	}
	attrs = append(attrs, slog.String("outcome", outcome), slog.Int("status", x.status))
	attrs = append(attrs, changedAttrs(x.changed)...)
	if outcome == succeeded && a.result != nil {
		attrs = append(attrs, a.result(x.response)...)
	}
	// The reason for a 401 might quote the credentials.
	if reason := x.reason(); outcome != succeeded && x.status != http.StatusUnauthorized && reason != "" {
		attrs = append(attrs, slog.String("err", b.clip(reason)))
	}
	l.write(a.name, attrs...)
}

// caller identifies the sender of a request.
type caller struct{ user, tenant, host string }

// series identifies the requests that are counted together.
type series struct {
	caller
	action string
}

func (l *Log) callerOf(x *exchange) caller {
	c := caller{user: anonymous}
	c.host, _, _ = net.SplitHostPort(x.request.RemoteAddr) // It stays empty if the address has no port.
	if x.user != nil {
		c.user, c.tenant = x.user.Name, x.user.Tenant
	} else if name, _, ok := x.request.BasicAuth(); ok && l.opts.BasicAuthVerified() {
		c.user = narrow.clip(name)
	}
	return c
}

func (c caller) attrs(address string) []slog.Attr {
	attrs := []slog.Attr{slog.String("user", c.user)}
	if c.tenant != "" {
		attrs = append(attrs, slog.String("tenant", narrow.clip(c.tenant)))
	}
	return append(attrs, slog.String("address", address))
}

// The outcomes of an action.
const (
	succeeded = "success"
	denied    = "denied"   // The caller is not permitted.
	rejected  = "rejected" // The request is invalid.
	failed    = "failed"   // The change may have taken effect nevertheless.
)

func outcomeOf(status int) string {
	const statusClientClosed = 499
	switch {
	case status < http.StatusBadRequest:
		return succeeded
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return denied
	case status < statusClientClosed:
		return rejected
	}
	return failed
}

// reason returns the error in a response, which is plain text or has the format of Prometheus' API.
func (x *exchange) reason() string {
	if x.Header().Get("Content-Encoding") != "" {
		return ""
	}
	var envelope struct{ Error string }
	if json.Unmarshal(x.response, &envelope) == nil || json.Unmarshal(x.response, &envelope.Error) == nil { // API v2 has no envelope.
		return envelope.Error
	}
	return strings.TrimSpace(string(x.response))
}

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) {
	if x.status == 0 && status >= http.StatusOK {
		x.status = status
	}
	x.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (x *exchange) Write(p []byte) (int, error) {
	x.status = cmp.Or(x.status, http.StatusOK)
	x.response = appendUpTo(x.response, p, maxResponseBytes)
	return x.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController reach the connection.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// capturedBody counts the bytes that a handler reads, and keeps them if keep is set.
type capturedBody struct {
	io.ReadCloser
	keep bool
	kept []byte
	read int64
}

// Read implements io.Reader.
func (b *capturedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += int64(n)
	if b.keep {
		b.kept = appendUpTo(b.kept, p[:n], maxRequestBytes)
	}
	return n, err
}

func appendUpTo(dst, p []byte, limit int) []byte {
	return append(dst, p[:min(len(p), limit-len(dst))]...)
}
