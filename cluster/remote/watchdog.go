package remote

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// silenceError is the cause with which a Watchdog cancels its context.
type silenceError time.Duration

// Error implements error.
func (e silenceError) Error() string { return "no sign of life for " + time.Duration(e).String() }

// Watchdog cancels a request when the other region has been silent for too long. It only runs between Start and Stop,
// so that time in which the caller does not read the response is not held against the region. It is safe for concurrent
// use.
type Watchdog struct {
	timeout time.Duration
	ctx     context.Context
	cancel  context.CancelCauseFunc
	timer   *time.Timer
	running atomic.Bool
}

// NewWatchdog returns the context for a request, and a stopped Watchdog for it, which the caller must close.
func NewWatchdog(ctx context.Context, timeout time.Duration) (context.Context, *Watchdog) {
	w := &Watchdog{timeout: timeout}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.timer = time.AfterFunc(timeout, func() {
		if w.running.Load() { // Reset may be called after Stop, by a request whose body is still being sent.
			w.cancel(silenceError(timeout))
		}
	})
	w.timer.Stop()
	return w.ctx, w
}

// Start marks the beginning of a wait for the other region.
func (w *Watchdog) Start() {
	w.Reset()
	w.running.Store(true)
}

// Stop marks the end of the wait.
func (w *Watchdog) Stop() {
	w.running.Store(false)
	w.timer.Stop()
}

// Reset records a sign of life, after which the timeout starts again.
func (w *Watchdog) Reset() { w.timer.Reset(w.timeout) }

// Reader returns a reader for which all data from r is a sign of life.
func (w *Watchdog) Reader(r io.Reader) io.Reader { return progressReader{r, w.Reset} }

// Err returns an error if the timeout has cancelled the request, and otherwise nil.
func (w *Watchdog) Err() error {
	if cause := context.Cause(w.ctx); errors.Is(cause, silenceError(w.timeout)) {
		return cause
	}
	return nil
}

// Close cancels the request's context.
func (w *Watchdog) Close() {
	w.Stop()
	w.cancel(nil)
}
