package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/querier/leaf"
)

// ruleTimeout is the default of Region.Timeout for global rules, which run every few seconds.
const ruleTimeout = 10 * time.Second

// lateError means that a region showed signs of life, but missed its deadline. That may be due to the query, so the region is
// not considered down.
type lateError struct{ waited time.Duration }

// Error says how long the region was given.
func (e *lateError) Error() string {
	return fmt.Sprintf("it did not answer within its deadline of %s", e.waited.Round(10*time.Millisecond))
}

// patience has what decides how long a request waits for the next answer of a region.
type patience struct {
	timeout time.Duration // of the region, for all answers together; 0 is the default
	waited  time.Duration // for its earlier answers
	total   time.Duration // that the request had when it first asked a region
	left    time.Duration // of the total
	partial bool          // The request can do without the region.
}

// limit returns how long to wait. A request that can do without the region keeps half of its time, since it may have to ask
// the standby, or start over. Any other only keeps enough to fail with an error that names the region.
func (p patience) limit() time.Duration {
	timeout, most := cmp.Or(p.timeout, p.total), p.left-p.left/10
	if p.partial {
		timeout, most = cmp.Or(p.timeout, p.total/2), p.left/2
	}
	return max(min(timeout-p.waited, most), 0)
}

// stopwatch measures the time during which any answer is awaited. Waits that overlap count once.
type stopwatch struct {
	elapsed time.Duration // up to since
	since   time.Time
	waits   int
}

// start begins a wait, and returns the time so far.
func (s *stopwatch) start(now time.Time) time.Duration {
	s.advance(now)
	s.waits++
	return s.elapsed
}

func (s *stopwatch) stop(now time.Time) {
	s.advance(now)
	s.waits--
}

func (s *stopwatch) advance(now time.Time) {
	if s.waits > 0 {
		s.elapsed += now.Sub(s.since)
	}
	s.since = now
}

func (s *stopwatch) reset() { s.elapsed, s.since = 0, time.Now() }

// beginWait starts the member's stopwatch, and returns the request's patience with one of its clusters.
func (m *member) beginWait(ctx context.Context, other *region) patience {
	q := m.request
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if q.mu.deadline.IsZero() { // A request that starts over keeps its first deadline.
		deadline, ok := ctx.Deadline()
		if !ok {
			deadline = now.Add(q.Timeout())
		}
		q.mu.began, q.mu.deadline = now, deadline
	}
	p := patience{timeout: other.Timeout, waited: m.waited.start(now), total: q.mu.deadline.Sub(q.mu.began), left: q.mu.deadline.Sub(now), partial: q.incomplete}
	if p.timeout == 0 && q.rule != nil {
		p.timeout = min(ruleTimeout, p.total)
	}
	return p
}

// inTime sends a request to another region or its standby, and returns a lateError if the whole answer has not arrived by the
// region's deadline. The value must not depend on the context.
func inTime[T any](ctx context.Context, m *member, other *region, node leaf.Node, do call[T]) (value T, err error) {
	p := m.beginWait(ctx, other)
	late := &lateError{p.waited + p.limit()}
	ctx, cancel := context.WithTimeoutCause(ctx, p.limit(), late)
	defer cancel()
	for tries := 1; ; tries++ {
		value, err = do(ctx, node)
		if down, ok := errors.AsType[*downError](err); !ok || !down.cut || tries >= len(other.URLs) {
			break
		}
		other.failover.Skip() // Another of its nodes may be well.
	}
	if err != nil && errors.Is(context.Cause(ctx), late) {
		err = late
	}
	m.request.mu.Lock()
	defer m.request.mu.Unlock()
	m.waited.stop(time.Now())
	return value, err
}
