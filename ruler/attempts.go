package ruler

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// Each query or write of a rule is an attempt with a timeout of its own, and is repeated after a temporary error. A panic fails only
// the rule that has caused it. That does not hold for writes, since the store may be left half changed.

// retryBackoff is the delay before a failed query, write or proposal is retried.
var retryBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 5 * time.Second}

// retry repeats an operation after temporary errors, until a deadline.
func (e *evaluation) retry(ctx context.Context, until time.Time, try func(context.Context) error) error {
	for failures := 1; ; failures++ {
		err := e.attempt(ctx, try)
		wait := retryBackoff.Delay(failures)
		regionTimedOut := missesRegion(err) && e.opts.Clock.Until(e.regionDeadline()) < wait
		if !isTemporary(err) || time.Until(until) < wait || regionTimedOut {
			return err
		}

		// Failing groups must not occupy all turns while they wait.
		e.turn.release()
		if !backoff.Sleep(ctx, wait) || !e.turn.acquire(ctx) {
			return err
		}
		e.metrics.retries.Inc()
	}
}

// attempt runs an operation once, with the timeout of a rule.
func (e *evaluation) attempt(ctx context.Context, try func(context.Context) error) error {
	deadline := time.Now().Add(e.opts.Timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	e.attempts.begin(e, deadline)
	defer e.attempts.end(e)
	return try(ctx)
}

// isTemporary reports whether an error is temporary.
func isTemporary(err error) bool {
	var temporary *TemporaryError
	return errors.As(err, &temporary) || missesRegion(err)
}

// catchPanic runs a step of a rule that writes no samples, and returns a panic as an error.
func (e *evaluation) catchPanic(ctx context.Context, r *rules.Rule, step func(context.Context) error) (err error) {
	ctx = panics.LogTo(ctx, e.opts.Logger, "group", e.group.Key.String(), "rule", rules.Shorten(r.Name))
	defer panics.Recover(ctx, &err)
	return step(ctx)
}

// last calls Queries.Last, and returns a panic as an error.
func (e *evaluation) last(ctx context.Context, with labels.Labels, mint, maxt int64) (_ []Sample, err error) {
	ctx = panics.LogTo(ctx, e.opts.Logger, "series", with)
	defer panics.Recover(ctx, &err)
	return e.opts.Queries.Last(ctx, with, mint, maxt)
}

// A query or a write that ignores its timeout stops its whole group. The ledger learns of an evaluation only at its end, so the
// rules would look healthy for as long as that lasts.

// overdueAfter is how long after its timeout an attempt must have ended. It takes less than a second, unless the node is very busy.
const overdueAfter = 5 * time.Second

// attempts has the queries and writes of rules that are in progress. The zero value is ready for use.
type attempts struct {
	mu struct {
		sync.Mutex
		deadlines map[*evaluation]time.Time
	}
}

// begin records the attempt of an evaluation until end is called.
func (a *attempts) begin(e *evaluation, deadline time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.deadlines == nil {
		a.mu.deadlines = map[*evaluation]time.Time{}
	}
	a.mu.deadlines[e] = deadline
}

func (a *attempts) end(e *evaluation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.mu.deadlines, e)
}

// Overdue returns the groups of this node whose evaluation goes on although it has timed out, in order.
func (r *Ruler) Overdue() (groups []rules.Key) {
	a := &r.attempts
	a.mu.Lock()
	defer a.mu.Unlock()
	for e, deadline := range a.mu.deadlines {
		if time.Since(deadline) > overdueAfter {
			groups = append(groups, e.group.Key)
		}
	}
	slices.SortFunc(groups, rules.Key.Compare)
	return groups
}
