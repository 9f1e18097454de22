package regions

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// silence is how long a region may show no sign of life.
	silence = 2 * time.Second
	// nextAfter is how long one of its nodes may, before the next one is asked as well. Opening an encrypted connection
	// takes three round trips.
	nextAfter = 700 * time.Millisecond
)

var endpoint = remote.Endpoint{
	Path: Path, ConfigKey: "barograph.regions", Unsupported: "its release is too old, or the URL is wrong",
}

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
	to       *region
	rule     *rule                 // nil unless a global rule asks
	needs    string                // see needsHeader
	wasAway  bool                  // see awayHeader
	refused  atomic.Pointer[error] // why a response that has arrived can't be used
	ctx      context.Context
	watchdog *remote.Watchdog // runs while Recv waits for the region
	answer   frames
	body     io.ReadCloser // nil before the answer began
	ended    bool

	count func(bytes int) error         // is told of each message
	warn  func(text string)             // receives each warning
	lacks func(coverage.Coverage) error // receives what the answer lacks, and may refuse it
}

// exchange prepares a question. Its context ends with ctx.
func (g *region) exchange(ctx context.Context, q wireRequest) *exchange {
	x := &exchange{wireRequest: q, to: g, count: func(int) error { return nil }, warn: func(string) {}}
	x.lacks = func(coverage.Coverage) error { return nil }
	x.ctx, x.watchdog = remote.NewWatchdog(ctx, silence)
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
	x.watchdog.Start()
	defer x.watchdog.Stop()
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
		case kind == frameCoverage:
			var c coverage.Coverage
			if err := json.Unmarshal(text, &c); err != nil {
				return nil, x.failed(fmt.Errorf("%w: %w", errMalformed, err))
			}
			if err := x.lacks(c); err != nil {
				return nil, err
			}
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
	switch refused := x.refused.Load(); {
	case refused != nil && x.body == nil: // One node has responded, so the region is not down.
		return *refused
	case x.watchdog.Err() != nil:
		return &downError{why: x.watchdog.Err()}
	case x.ctx.Err() != nil:
		return context.Cause(x.ctx)
	case errors.As(err, &down):
		return err
	}
	return &downError{why: fmt.Errorf("the answer was cut off: %w", err), cut: x.body != nil}
}

// begin sends the question, and reads the answer up to its first frame.
func (x *exchange) begin() error {
	body, err := x.post()
	if err != nil {
		return err
	}
	x.body = body
	x.answer = frames{bufio.NewReaderSize(x.watchdog.Reader(body), 64<<10)}
	name, err := x.answer.open()
	var other *versionError
	switch {
	case errors.As(err, &other):
		return &downError{why: err}
	case err != nil:
		return err
	case name != x.to.Name:
		return &downError{why: fmt.Errorf("its --cluster.region is %q: correct the name or the URLs in barograph.regions", name)}
	case body.Header.Get(coverageHeader) == "":
		x.to.opts.TooOld(fmt.Sprintf("the region %q", name))
		return &downError{why: errors.New("it " + protocol.TooOld)}
	}
	return nil
}

// Close ends the exchange.
func (x *exchange) Close() {
	x.watchdog.Close()
	if x.body != nil {
		_ = x.body.Close() // Nothing more is wanted of it.
	}
}

// post sends the request to the region's nodes, and returns the first usable response that begins. A node that has just started
// may be waiting although the rest of its region is not.
func (x *exchange) post() (*remote.Response, error) {
	g, body, header := x.to, x.wireRequest.append(nil), http.Header{deltasHeader: {"true"}, coverageHeader: {"true"}}
	if x.rule != nil {
		header.Set(ruleHeader, strconv.FormatInt(x.rule.at, 10))
	}
	if x.needs != "" {
		header.Set(needsHeader, x.needs)
		if x.wasAway {
			header.Set(awayHeader, "true")
		}
	}
	resp, err := remote.Try(x.ctx, &g.failover, g.URLs, func(ctx context.Context, url string) (*remote.Response, error) {
		resp, err := endpoint.Post(ctx, g.Client, remote.Request{URL: url, Header: header, Body: body, Progress: x.watchdog.Reset})
		if err != nil {
			return nil, err
		}
		role := roleIn(resp.Header)
		g.role.Store(role)
		switch {
		case x.rule != nil && resp.Header.Get(waitingHeader) != "":
			err = errWaiting
		case x.needs != "" && resp.Header.Get(declinedHeader) != "":
			err = errDeclined
		case role.copy && !role.active && !x.incomplete:
			err = errStandby
		default:
			return resp, nil
		}
		x.refused.Store(&err)
		_ = resp.Close() // Nothing is wanted of it.
		return nil, err
	})
	if errs, ok := errors.AsType[remote.Errors](err); ok {
		return nil, &downError{why: errs}
	}
	return resp, err
}
