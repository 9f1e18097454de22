package querier

import (
	"cmp"
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
)

// newScheduler returns the scheduler of an engine that has its options, its metrics and its list of running queries.
func (e *Engine) newScheduler() *scheduler.Scheduler {
	o := &e.opts
	return scheduler.New(scheduler.Options{
		MaxConcurrency: o.MaxConcurrency, RuleConcurrency: o.RuleConcurrency,
		MaxBytes: o.MaxBytes, MaxQueryBytes: o.MaxQueryBytes,
		MaxQueued: o.MaxQueued, MaxQueuedRules: o.shortQueue,
		Reject: func(limit scheduler.Limit, value int64, reason string) error {
			return e.metrics.limited(TooMany, limitName(limit), value, "%s", reason)
		},
		EvaluatingBytes: e.running.heldBytes,
		Requeued:        e.metrics.requeued, Coalesced: e.metrics.coalesced, Registerer: o.Registerer,
	})
}

// requestOf describes the request of a context to the scheduler.
func requestOf(ctx context.Context) scheduler.Request {
	a := askerOf(ctx)
	r := scheduler.Request{
		Reader: scheduler.Reader{Name: cmp.Or(a.GrafanaRule, a.Person, a.Dashboard, a.IP), Node: a.Node},
		Bytes:  a.HeaderBytes + AccountOf(ctx).held(),
	}
	if u := scope.UserOf(ctx); u != nil {
		r.Reader.Tenant = u.Tenant
	}
	if x, ok := ctx.Value(executionKey{}).(*execution); ok {
		r.Began = x.job.began
		r.Bytes += x.memory.Held()
	}
	return r
}

// Turn waits until a request that is not a query may run, for instance for label names or series. The returned context
// has the time limit of a query. The caller must call done.
func (e *Engine) Turn(ctx context.Context) (_ context.Context, done func(), err error) {
	if err := e.checkLookup(ctx); err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithTimeout(panics.LogTo(ctx, e.opts.Logger, "path", askerOf(ctx).Path), e.opts.Timeout)
	ticket, err := e.lookups.Enter(ctx, requestOf(ctx))
	if err != nil {
		cancel()
		return nil, nil, e.explain(err)
	}
	return ctx, func() {
		cancel()
		ticket.Leave()
	}, nil
}

// Queue waits until a request may run, or its context ends. The caller must call done.
type Queue func(ctx context.Context) (done func(), err error)

// NewQueue returns a queue for another kind of requests, which users share in the same way as that of queries. Any number
// of requests may wait in it.
func (e *Engine) NewQueue(slots int) Queue {
	q := e.scheduler.NewUnboundedQueue(slots)
	return func(ctx context.Context) (func(), error) {
		ticket, err := q.Enter(ctx, requestOf(ctx))
		if err != nil {
			return nil, err
		}
		return ticket.Leave, nil
	}
}

// awaitEqual waits until an equal query has finished, if one is in progress. Otherwise others wait for this one, until endFlight.
func (e *Engine) awaitEqual(ctx context.Context, x *execution, key cache.Key, steps cache.Steps) (err error) {
	if x.job.asker.Rule || x.attempts > 1 {
		return nil
	}

	x.flight, err = e.queries.Clients.Coalesce(ctx, requestOf(ctx), key, steps)
	if err != nil {
		return e.explain(because(ctx, err))
	}
	return nil
}

// endFlight ends the wait of a query's followers, if it has any. If the query was cancelled, one of them takes its place.
func (x *execution) endFlight(cancelled bool) {
	if x.flight != nil {
		x.flight.End(cancelled)
		x.flight = nil
	}
}

var errGaveWay = &Error{Kind: TooMany, Err: errors.New("too many queries of this reader are waiting for memory")}

// awaitMemory waits until a query that needs at least so many bytes can start again. It returns false if the query can never
// fit, if too many are waiting, or when ctx ends.
func (e *Engine) awaitMemory(ctx context.Context, x *execution, need int64) bool {
	// What the request holds outside of the query is not released while it waits.
	total := need
	if request := AccountOf(ctx); request != nil {
		total += request.used.Load()
	}
	if !e.memory.Fits(x.memory.Consumer, total) {
		return false
	}

	r := requestOf(ctx)
	r.Interrupt = func() { x.job.stop(errGaveWay) }
	if !e.memory.JoinWaitlist(&x.memory, r) {
		return false
	}
	x.job.turn.Store(false)
	return e.memory.Await(ctx, &x.memory, need)
}

// countShortage counts a request that has failed for lack of shared memory.
func (e *Engine) countShortage(c *scheduler.Consumer) {
	e.metrics.limits.WithLabelValues(string(limitBytes)).Inc()
	e.scheduler.CountRejection(c)
}
