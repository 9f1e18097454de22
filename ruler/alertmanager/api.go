package alertmanager

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// changeTimeout is how long a command of the API may take to be committed.
	changeTimeout = 15 * time.Second
	// sendTimeout is how long a client may take to receive a response, for which its request holds memory.
	sendTimeout = time.Minute
	// maxMatchers is the maximum number of matchers in a silence or a filter.
	maxMatchers = 256

	postAlerts = "POST /api/v2/alerts"
)

// request is a request to the API.
type request struct {
	*http.Request
	query url.Values
	// user is nil without access control.
	user *scope.User
	// take reserves memory until the response is sent.
	take  func(bytes int64) error
	regex series.RegexBudget
	// err is the first error in a parameter.
	err error
}

func (r *request) scoped() bool { return r.user.Owner() != "" }

// apiError is an error with its HTTP status.
type apiError struct {
	status int
	error
}

func failf(status int, format string, args ...any) error {
	return &apiError{status, fmt.Errorf(format, args...)}
}

func invalidf(format string, args ...any) error { return failf(http.StatusBadRequest, format, args...) }

// Routes returns API v2 of Alertmanager, and the additions for the web UI. The caller must limit the bodies of requests.
func (a *Alertmanager) Routes() (routes []ruler.Route) {
	for pattern, serve := range map[string]func(*request) (any, error){
		"GET /api/v2/status":            a.getStatus,
		"GET /api/v2/receivers":         a.getReceivers,
		"POST /api/v2/receivers/test":   a.testReceiver,
		"GET /api/v2/routes":            a.getRoutes,
		"GET /api/v2/alerts":            a.getAlerts,
		postAlerts:                      a.postAlerts,
		"GET /api/v2/alerts/groups":     a.getGroups,
		"GET /api/v2/history":           a.getHistory,
		"GET /api/v2/history/alerts":    a.getResolved,
		"GET /api/v2/silences/preview":  a.previewSilence,
		"GET /api/v2/silences":          a.getSilences,
		"POST /api/v2/silences":         a.postSilence,
		"GET /api/v2/silence/{id}":      a.getSilence,
		"DELETE /api/v2/silence/{id}":   a.deleteSilence,
		"POST /api/v2/acknowledgements": a.acknowledge,
	} {
		routes = append(routes, ruler.Route{Pattern: pattern, Handler: a.handler(serve)})
	}
	return routes
}

// warningHeader has the warning of a response, for which Alertmanager's API has no field.
const warningHeader = "Barograph-Warning"

// currentStateRoutes get a warning while the state cannot change.
var currentStateRoutes = []string{
	"GET /api/v2/alerts", "GET /api/v2/alerts/groups", "GET /api/v2/history", "GET /api/v2/silences", "GET /api/v2/silences/preview",
}

// handler sends the result of a function as JSON. Errors are JSON strings, which is what Alertmanager's clients expect.
func (a *Alertmanager) handler(serve func(*request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) {
		take, release := a.cluster.Account(hr.Context(), hr.Pattern == postAlerts)
		defer release()
		r := &request{Request: hr, user: scope.UserOf(hr.Context()), take: func(bytes int64) error {
			err := take(bytes)
			if _, temporary := errors.AsType[*ruler.TemporaryError](err); err != nil && !temporary {
				return &apiError{http.StatusUnprocessableEntity, err}
			}
			return err
		}}
		var result any
		var err error
		if r.query, err = url.ParseQuery(hr.URL.RawQuery); err != nil { // Dropping a malformed filter would select too much.
			err = invalidf("parse the query string: %w", err)
		} else {
			result, err = serve(r)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		if stopped := peers.CheckLeader(a.cluster.Peers); stopped != nil && slices.Contains(currentStateRoutes, hr.Pattern) {
			w.Header().Set(warningHeader, stopped.Error())
		}
		if err != nil {
			status := http.StatusServiceUnavailable
			if known, ok := errors.AsType[*apiError](err); ok {
				status = known.status
			}
			w.WriteHeader(status)
			result = err.Error()
		}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // Not all writers support deadlines.
		out := bufio.NewWriterSize(w, 32<<10)
		encode(out, result)
		_ = out.Flush() // The client has gone.
	})
}

// streamer is a result that is encoded piece by piece, so that its whole text is never in memory.
type streamer interface{ stream(*bufio.Writer) }

// encode writes a value. Errors stay in the writer.
func encode(w *bufio.Writer, v any) {
	if s, ok := v.(streamer); ok {
		s.stream(w)
	} else if v != nil {
		_ = json.NewEncoder(w).Encode(v)
	}
}

// list is a JSON array that is never null.
type list[T any] []T

func (l list[T]) stream(w *bufio.Writer) {
	_ = w.WriteByte('[')
	for i, one := range l {
		if i > 0 && w.WriteByte(',') != nil {
			return
		}
		encode(w, one)
	}
	_ = w.WriteByte(']')
}

// body reads the body of a request, and reserves so many bytes of the memory for queries for each of its bytes.
func (r *request) body(perByte int64) ([]byte, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, invalidf("read the request: %w", err)
	}
	return text, r.take(perByte * int64(len(text)))
}

// decode reads a small JSON body.
func (r *request) decode(out any) error {
	text, err := r.body(64)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, out); err != nil {
		return invalidf("decode the request: %w", err)
	}
	return nil
}

func (r *request) fail(name string, err error) {
	if r.err == nil {
		r.err = invalidf("the parameter %s: %.300w", name, err)
	}
}

// flag returns a boolean parameter, which is true by default.
func (r *request) flag(name string) bool {
	if !r.query.Has(name) {
		return true
	}
	value, err := strconv.ParseBool(r.query.Get(name))
	if err != nil {
		r.fail(name, errors.New("it must be true or false"))
	}
	return value
}

// matcher compiles a matcher within the request's limits.
func (r *request) matcher(t labels.MatchType, name, value string) (*labels.Matcher, error) {
	before := r.regex.Bytes()
	m, err := r.regex.Matcher(t, name, value)
	if err != nil {
		return nil, err
	}
	return m, r.take(r.regex.Bytes() - before)
}

var (
	matcherSyntax = regexp.MustCompile(`(?s)^\s*("(?:[^"\\]|\\.)*"|[^=!~"]+)\s*(=~|!~|!=|=)(.*)$`)
	matchTypes    = map[string]labels.MatchType{"=": labels.MatchEqual, "!=": labels.MatchNotEqual, "=~": labels.MatchRegexp, "!~": labels.MatchNotRegexp}
)

// matchers parses a repeated parameter. The library sees each matcher as an equality, since it would compile any regular expression.
func (r *request) matchers(name string) (all []*labels.Matcher) {
	if len(r.query[name]) > maxMatchers {
		r.fail(name, fmt.Errorf("it occurs more than %d times", maxMatchers))
		return nil
	}
	for _, text := range r.query[name] {
		parts := matcherSyntax.FindStringSubmatch(text)
		if parts == nil {
			r.fail(name, fmt.Errorf(`%.100q is not a matcher such as job="api"`, text))
			return nil
		}
		parsed, err := compat.Matcher(parts[1]+"= "+parts[3], "api")
		if err != nil {
			r.fail(name, err)
			return nil
		}
		m, err := r.matcher(matchTypes[parts[2]], parsed.Name, parsed.Value)
		if err != nil {
			r.fail(name, err)
			return nil
		}
		all = append(all, m)
	}
	return all
}

// propose commits a command of the API. A refusal is part of the result.
func (a *Alertmanager) propose(r *request, cmd state.Command) (state.Result, error) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	result, err := a.client.Propose(ctx, cmd)
	a.noteBudget(&cmd, result)
	switch {
	case err == nil:
		return result, nil
	case r.scoped(): // The cause may name nodes.
		return result, errUnconfirmed
	}
	return result, fmt.Errorf("%w: %w", errUnconfirmed, err)
}

var errUnconfirmed = errors.New("the change is not confirmed, but may still take effect")

// refusal returns the error for a result, or nil.
func refusal(r state.Result) error {
	switch r.Refusal {
	case "":
		return nil
	case state.NotFound:
		return failf(http.StatusNotFound, "%s", r.Err)
	case state.Conflict:
		return failf(http.StatusConflict, "%s", r.Err)
	}
	return invalidf("%s", r.Err)
}

// look calls f with the current board and view. f must not keep the board or its items.
func (a *Alertmanager) look(f func(*board, *state.View) error) error {
	a.shown.Lock()
	defer a.shown.Unlock()
	a.shown.setSetup(a.setup.Load())
	view, _ := a.client.View()
	a.shown.setAlerts(alertsOf(&view, nil), func(*item) {})
	a.shown.setSilences(view.Silences, a.opts.Clock.Now().UnixMilli())
	return f(a.shown.board, &view)
}

// timestamp is a time in Unix milliseconds, which is encoded as RFC 3339.
type timestamp int64

// MarshalText implements encoding.TextMarshaler.
func (t timestamp) MarshalText() ([]byte, error) {
	return time.UnixMilli(int64(t)).UTC().AppendFormat(nil, "2006-01-02T15:04:05.000Z"), nil
}

// UnmarshalText implements encoding.TextUnmarshaler. It reads Go's zero time as 0, and a time without a zone as UTC.
func (t *timestamp) UnmarshalText(text []byte) error {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00", time.DateTime, ""} {
		if parsed, err := time.Parse(layout, string(text)); err == nil {
			*t = timestamp(max(parsed.UnixMilli(), 0))
			return nil
		}
	}
	return fmt.Errorf("%.50q is not a time such as 2026-01-02T15:04:05Z", text)
}

// alertID is a state.Hash in the API.
type alertID state.Hash

// MarshalText implements encoding.TextMarshaler.
func (id alertID) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%016x", uint64(id)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *alertID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	if *id = alertID(n); err != nil {
		return fmt.Errorf("%.50q is not the ID of an alert", text)
	}
	return nil
}
