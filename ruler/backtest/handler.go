package backtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/form"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// progressInterval is the minimum time between two lines of progress.
	progressInterval = 200 * time.Millisecond
	// writeTimeout is how long a client may take to accept a line.
	writeTimeout = time.Minute
)

// Handler serves backtests. It is safe for concurrent use. The caller must limit the bodies of requests.
//
// An invalid request gets the usual error of the HTTP API. Otherwise the response has one JSON object per line: some with the
// status "running", and a last one with the status "success" or "error".
type Handler struct {
	opts    Options
	metrics *metrics

	mu struct {
		sync.Mutex
		running int
		byUser  map[string]int // of users with a scope
	}
}

// New returns a Handler.
func New(opts Options) *Handler {
	opts.EnsureDefaults()
	h := &Handler{opts: opts, metrics: newMetrics(opts.Registerer)}
	h.mu.byUser = map[string]int{}
	return h
}

// progressLine is a line of a response other than the last, which is an envelope.
type progressLine struct {
	Status string `json:"status"`
	Done   int64  `json:"done"`
	Total  int64  `json:"total,omitempty"`
}

// resultLine is the last line of a successful response. The headers are sent too early to have the coverage.
type resultLine struct {
	envelope.Response
	Coverage coverage.Coverage `json:"coverage,omitzero"`
}

func (r *run) lastLine(result any) resultLine {
	line := resultLine{Response: envelope.Success(result), Coverage: r.coverage}
	line.Warnings = append(r.coverage.Warnings(), r.warnings...)
	line.Infos = r.infos
	return line
}

// stream writes the lines of a response.
type stream struct {
	w    http.ResponseWriter
	last time.Time // zero until the first line is written
}

func (s *stream) send(line any) error {
	control := http.NewResponseController(s.w)
	s.last = time.Now()
	_ = control.SetWriteDeadline(s.last.Add(writeTimeout))       // Not all writers support deadlines.
	defer func() { _ = control.SetWriteDeadline(time.Time{}) }() // The next line may take longer.
	if err := json.NewEncoder(s.w).Encode(line); err != nil {
		return err
	}
	if err := control.Flush(); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	out := &stream{w: w}
	outcome, err := h.serve(out, req)
	if err != nil {
		r := classify(err)
		if outcome = r.outcome; out.last.IsZero() {
			w.Header().Set("Content-Type", "application/json")
			if r.status == http.StatusTooManyRequests || r.status == http.StatusServiceUnavailable {
				w.Header().Set("Retry-After", "1")
			}
			w.WriteHeader(r.status)
		}
		_ = out.send(envelope.Failure(r.errorType, r.Error())) // The client has gone.
	}
	h.metrics.requests.WithLabelValues(outcome).Inc()
}

func (h *Handler) serve(out *stream, req *http.Request) (outcome string, err error) {
	release, err := h.admit(scope.UserOf(req.Context()))
	if err != nil {
		return "", err
	}
	defer release()
	defer panics.Recover(panics.LogTo(req.Context(), h.opts.Logger, "path", req.URL.Path), &err)

	if err := form.Parse(req); err != nil {
		return "", badData("parse the parameters: %w", err)
	}
	if err := scope.RefuseExtra(req.Form); err != nil {
		return "", badData("%w", err)
	}
	p, err := newPlan(req.Context(), h.opts.Ruler, req.Form, h.opts.Clock.Now())
	if err != nil {
		return "", err
	}
	total := p.warmUp() + p.steps
	if total > h.opts.MaxEvaluations {
		return "", overLimit("the backtest needs %d evaluations at an interval of %s, but the limit is %d; shorten the time range or lengthen the interval",
			total, model.Duration(p.group.Interval), h.opts.MaxEvaluations)
	}

	ctx, cancel := context.WithTimeoutCause(scope.WithUser(req.Context(), p.user), h.opts.Timeout,
		overLimit("the backtest took longer than %s; shorten the time range or lengthen the interval", model.Duration(h.opts.Timeout)))
	defer cancel()
	out.w.Header().Set("Content-Type", "application/x-ndjson")
	out.w.Header().Set("X-Accel-Buffering", "no") // Or nginx would hold back the progress.
	progress := func(done, total int64) {
		if time.Since(out.last) >= progressInterval && out.send(progressLine{Status: "running", Done: done, Total: total}) != nil {
			cancel()
		}
	}
	progress(0, total)
	r := h.newRun(ctx, p, progress)
	defer r.dry.Close()
	result, err := r.execute(ctx)
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err != nil:
		return "", err
	case out.send(r.lastLine(result)) != nil:
		return canceled, nil
	case result.Truncated:
		return limited, nil
	}
	return succeeded, nil
}

// admit counts a backtest as running until release is called.
func (h *Handler) admit(user *scope.User) (release func(), err error) {
	name, refuse := "", func(format string, limit int) (func(), error) {
		return nil, &refusal{fmt.Errorf(format, limit), http.StatusTooManyRequests, "unavailable", busy}
	}
	if user.Owner() != "" {
		name = user.Name
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch share := max(1, h.opts.MaxRunning/2); {
	case name != "" && h.mu.byUser[name] >= share:
		return refuse("you are already running the maximum of %d backtests on this node; try again later", share)
	case h.mu.running >= h.opts.MaxRunning:
		return refuse("this node is already running the maximum of %d backtests; try again later", h.opts.MaxRunning)
	}
	h.countLocked(name, 1)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.countLocked(name, -1)
	}, nil
}

func (h *Handler) countLocked(user string, delta int) {
	h.mu.running += delta
	if h.mu.byUser[user] += delta; h.mu.byUser[user] == 0 {
		delete(h.mu.byUser, user)
	}
	h.metrics.running.Set(float64(h.mu.running))
}
