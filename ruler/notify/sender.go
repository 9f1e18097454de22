package notify

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// sender sends the queued alerts to one Alertmanager.
type sender struct {
	url     string
	batch   int
	clock   *wallclock.Clock
	metrics *senderMetrics
	logger  *slog.Logger
	target  atomic.Pointer[target]
	wake    chan struct{} // capacity 1: something is queued

	// Used by run only.
	failing    bool      // the last request failed
	plainUntil time.Time // see post

	mu struct {
		sync.Mutex
		queue  *queue
		closed bool
	}
}

func newSender(url string, opts *Options, m *senderMetrics) *sender {
	s := &sender{
		url: url, batch: opts.BatchSize, metrics: m, logger: opts.Logger.With("alertmanager", url),
		clock: opts.Clock, wake: make(chan struct{}, 1),
	}
	s.mu.queue = newQueue(opts.QueueSize)
	return s
}

// add queues alerts. It does not block on requests.
func (s *sender) add(entries []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		s.metrics.dropped[dropRemoved].Add(float64(len(entries)))
		return
	}
	s.changeLocked(func(q *queue) {
		dropped := q.add(entries...)
		s.metrics.dropped[dropFull].Add(float64(dropped))
	})
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// changeLocked changes the queue and updates the metric of its length, which several Alertmanagers may share.
func (s *sender) changeLocked(f func(q *queue)) {
	before := s.mu.queue.len()
	f(s.mu.queue)
	s.metrics.length.Add(float64(s.mu.queue.len() - before))
}

// run sends alerts until ctx ends, and then the queued ones for a short time.
func (s *sender) run(ctx context.Context) {
	hard, release := outlive(ctx, lastTry)
	defer release()
	defer s.close()
	for failures := 0; ctx.Err() == nil; {
		switch s.deliver(hard) {
		case idle:
			select {
			case <-s.wake:
			case <-ctx.Done():
			}
		case done:
			failures = 0
		case failed:
			failures++
			backoff.Sleep(ctx, retryBackoff.Delay(failures))
		}
	}
	for hard.Err() == nil && s.deliver(hard) == done {
	}
}

// close drops queued alerts.
func (s *sender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return
	}
	s.mu.closed = true
	if n := s.mu.queue.len(); n > 0 {
		s.logger.Warn("Dropped queued alerts: the Alertmanager was removed, or the node is shutting down", "alerts", n)
		s.metrics.dropped[dropRemoved].Add(float64(n))
		s.changeLocked(func(q *queue) { *q = *newQueue(q.size) })
	}
	s.metrics.end()
}

// outcome of a request.
type outcome int

const (
	idle   outcome = iota // nothing is queued
	done                  // the next batch can follow
	failed                // the alerts are queued again
)

// deliver sends one batch.
func (s *sender) deliver(ctx context.Context) outcome {
	batch := s.take()
	if len(batch) == 0 {
		return idle
	}
	o := s.offer(ctx, batch)
	s.metrics.sent.Add(float64(o.taken))
	s.drop(o.refused)
	if o.err == nil {
		if s.failing && o.taken > 0 {
			s.failing = false
			s.logger.Info("Alertmanager accepts alerts again")
		}
		return done
	}
	s.metrics.errors.Add(float64(len(o.left)))
	s.plainUntil = time.Time{} // The Alertmanager may run another version after the failure.
	if !s.failing {
		s.failing = true
		s.logger.Error("Could not send alerts to Alertmanager; retrying", "alerts", len(o.left), "err", o.err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changeLocked(func(q *queue) { s.metrics.dropped[dropFull].Add(float64(q.giveBack(o.left))) })
	return failed
}

func (s *sender) take() (batch []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changeLocked(func(q *queue) {
		var expired int
		batch, expired = q.take(s.batch, s.clock.Now())
		s.metrics.dropped[dropExpired].Add(float64(expired))
	})
	return batch
}

// retryBackoff is the delay after failed requests.
var retryBackoff = backoff.Policy{Initial: firstDelay, Max: longestDelay, Jitter: 0.25}

// outlive returns a context that ends some time after ctx.
func outlive(ctx context.Context, by time.Duration) (context.Context, func()) {
	hard, cancel := context.WithCancel(context.WithoutCancel(ctx))
	timer := time.AfterFunc(math.MaxInt64, cancel)
	stop := context.AfterFunc(ctx, func() { timer.Reset(by) })
	return hard, func() {
		stop()
		timer.Stop()
		cancel()
	}
}
