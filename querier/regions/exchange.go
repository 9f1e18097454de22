package regions

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/querier/leaf/wire"
)

const (
	// silence is how long a region may show no sign of life.
	silence = 2 * time.Second
	// nextAfter is how long one of its nodes may, before the next one is asked as well. Opening an encrypted connection
	// takes three round trips.
	nextAfter = 700 * time.Millisecond
)

// errSilent ends an exchange with a region that shows no sign of life.
var errSilent = fmt.Errorf("no sign of life for %s", silence)

// downError says why a region can't be asked.
type downError struct {
	why error
	// cut says that one of its nodes stopped in the middle of an answer. Others may be well.
	cut bool
}

func (e *downError) Error() string { return e.why.Error() }
func (e *downError) Unwrap() error { return e.why }

// exchange is a wire.ClientConn: one question to another region. The question is sent when its answer is first needed.
type exchange struct {
	wireRequest
	to     *region
	ctx    context.Context
	cancel context.CancelCauseFunc
	watch  *time.Timer // ends the exchange after some silence
	waits  atomic.Bool // Recv waits for the region.
	answer frames
	body   io.ReadCloser // nil before the answer began
	ended  bool

	count func(bytes int) error // is told of each message
	warn  func(text string)     // is told what the answer lacks
}

// exchange prepares a question. Its context ends with ctx.
func (g *region) exchange(ctx context.Context, q wireRequest) *exchange {
	x := &exchange{wireRequest: q, to: g, count: func(int) error { return nil }, warn: func(string) {}}
	x.ctx, x.cancel = context.WithCancelCause(ctx)
	x.watch = time.AfterFunc(silence, func() {
		if x.waits.Load() {
			x.cancel(errSilent)
		}
	})
	x.watch.Stop()
	return x
}

var _ wire.ClientConn = (*exchange)(nil)

// Send adds a message to the question.
func (x *exchange) Send(msg []byte) error {
	x.messages = append(x.messages, bytes.Clone(msg))
	return nil
}

// Recv returns the next message of the answer.
func (x *exchange) Recv(dst []byte) ([]byte, error) {
	if x.ended {
		return nil, io.EOF
	}
	x.watch.Reset(silence)
	x.waits.Store(true)
	defer func() { // If the answer is not read for a while, that is not the region's silence.
		x.waits.Store(false)
		x.watch.Stop()
	}()
	if x.body == nil {
		if err := x.begin(); err != nil {
			return nil, x.failed(err)
		}
	}
	for {
		kind, text, err := x.answer.next(dst)
		switch {
		case err != nil:
			return nil, x.failed(err)
		case kind == frameMessage:
			return text, x.count(len(text))
		case kind == frameWarning:
			x.warn(string(text))
		case kind == frameEnd:
			x.ended = true
			_, _ = x.answer.from.ReadByte() // The connection can be used again once it has met the end.
			return nil, io.EOF
		}
	}
}

// failed says what an error means for the region.
func (x *exchange) failed(err error) error {
	var down *downError
	switch {
	case errors.Is(context.Cause(x.ctx), errSilent):
		return &downError{why: errSilent}
	case x.ctx.Err() != nil:
		return context.Cause(x.ctx)
	case errors.As(err, &down):
		return err
	}
	return &downError{why: fmt.Errorf("the answer was cut off: %w", err), cut: x.body != nil}
}

// begin sends the question, and reads the answer up to its first frame.
func (x *exchange) begin() error {
	body, err := x.to.post(x.ctx, x.wireRequest.append(nil), x.sign)
	if err != nil {
		return err
	}
	x.body = body
	x.answer = frames{bufio.NewReaderSize(lively{body, x.sign}, 64<<10)}
	name, err := x.answer.open()
	var other *versionError
	switch {
	case errors.As(err, &other):
		return &downError{why: err}
	case err != nil:
		return err
	case name != x.to.Name:
		return &downError{why: fmt.Errorf("its --cluster.region is %q: correct the name or the URLs in barograph.regions", name)}
	}
	return nil
}

func (x *exchange) sign() { x.watch.Reset(silence) }

// Close ends the exchange.
func (x *exchange) Close() {
	x.watch.Stop()
	x.cancel(nil)
	if x.body != nil {
		_ = x.body.Close() // Nothing more is wanted of it.
	}
}

// lively calls sign whenever something was read.
type lively struct {
	io.Reader
	sign func()
}

// Read reads.
func (l lively) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p)
	if n > 0 {
		l.sign()
	}
	return n, err
}

// attempt is the answer of one of a region's nodes.
type attempt struct {
	number int
	body   io.ReadCloser
	err    error
}

// post sends a question to one of the region's nodes, and returns the body of its answer once that has begun. It starts
// with the node that answered last. While none answers, the others are asked one by one as well.
func (g *region) post(ctx context.Context, question []byte, sign func()) (io.ReadCloser, error) {
	attempts := make(chan attempt, len(g.URLs))
	cancels := make([]context.CancelFunc, 0, len(g.URLs))
	first := int(g.first.Load())
	running, won := 0, -1
	launch := func() {
		ctx, cancel := context.WithCancel(ctx)
		n := len(cancels)
		cancels = append(cancels, cancel)
		running++
		go func() {
			body, err := g.postTo(ctx, g.URLs[(first+n)%len(g.URLs)], question, sign)
			attempts <- attempt{n, body, err}
		}()
	}
	defer func() {
		for n, cancel := range cancels {
			if n != won {
				cancel()
			}
		}
		go func() { // Each attempt was cancelled, and ends soon.
			for range running {
				if a := <-attempts; a.body != nil {
					_ = a.body.Close()
				}
			}
		}()
	}()
	launch()
	next := time.NewTicker(nextAfter)
	defer next.Stop()
	var errs []string
	for running > 0 {
		select {
		case <-next.C:
		case a := <-attempts:
			if running--; a.err == nil {
				won = a.number
				g.first.Store(uint32((first + won) % len(g.URLs)))
				return closer{a.body, cancels[won]}, nil
			}
			errs = append(errs, a.err.Error())
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if len(cancels) < len(g.URLs) {
			launch()
		}
	}
	return nil, &downError{why: errors.New(strings.Join(errs, "; "))}
}

// closer cancels a request when its answer is closed.
type closer struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close closes the answer.
func (c closer) Close() error {
	err := c.ReadCloser.Close()
	c.cancel()
	return err
}

// postTo sends a question to one node.
func (g *region) postTo(ctx context.Context, url string, question []byte, sign func()) (io.ReadCloser, error) {
	body := func() (io.ReadCloser, error) { return io.NopCloser(lively{bytes.NewReader(question), sign}), nil }
	first, _ := body()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(url, "/")+Path, first)
	if err != nil {
		return nil, err
	}
	req.ContentLength = int64(len(question))
	req.Header.Set("Content-Type", "application/octet-stream")
	// A connection may have ended since its last request, as when the node was restarted. With these two, which are not sent, the
	// client tries a new one.
	req.GetBody, req.Header["Idempotency-Key"] = body, nil
	resp, err := g.Client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		g.role.Store(parseRole(resp.Header.Get(roleHeader)))
		return resp.Body, nil
	}
	defer resp.Body.Close()
	const most = 512
	text, _ := io.ReadAll(io.LimitReader(resp.Body, most)) // It only explains the status.
	why := strings.ToValidUTF8(strings.TrimSpace(string(text)), "?")
	switch resp.StatusCode {
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		why = "its release can't be asked by other regions, or the URL is wrong"
	case http.StatusUnauthorized, http.StatusForbidden:
		why = "check the user and password in barograph.regions"
	}
	return nil, fmt.Errorf("%s answers %s: %s", req.URL.Redacted(), resp.Status, why)
}
