package querier

import (
	"context"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/narrow"
)

// BeforeCheck sets eval.Helpers.BeforeCheck.
func (e *Engine) BeforeCheck(f func()) { e.helpers.BeforeCheck = f }

// LogPanicsTo replaces the logger of running queries. None may be running.
func (e *Engine) LogPanicsTo(logger *slog.Logger) { e.running.logger = logger }

// BusySlots counts the slots of queries, of requests of other nodes, and of concurrent operands and helpers.
func (e *Engine) BusySlots() int {
	const workers = 1000
	return e.queries.Running() + e.peerReads.Running() + e.peerMerges.Running() + int(e.forks.Load()) + workers - 1 - e.helpers.Idle(workers)
}

// ClearCache empties the cache of results. No query may be running.
func (e *Engine) ClearCache() { e.results = cache.New(e.opts.CacheBytes, nil) }

// OccupyRegularSlots leaves only the slots for small queries to clients and other nodes. No query may be running.
func (e *Engine) OccupyRegularSlots(ctx context.Context) (release func(), err error) {
	var held []*scheduler.Ticket
	for _, q := range []*scheduler.Queue{e.queries.Clients, e.peerReads.Clients, e.peerMerges.Clients} {
		for range q.Slots - q.SmallSlots {
			ticket, err := q.Enter(ctx, requestOf(ctx))
			if err != nil {
				return nil, err
			}
			held = append(held, ticket)
		}
	}
	return sync.OnceFunc(func() {
		for _, ticket := range held {
			ticket.Leave()
		}
	}), nil
}

// RequeuedCount returns how many requests have outlasted a slot for small queries.
func (e *Engine) RequeuedCount() int { return int(testutil.ToFloat64(e.metrics.requeued)) }

// ExhaustMemory takes all memory of the node, as other requests could.
func (e *Engine) ExhaustMemory() (release func()) {
	e.memory.Release(nil, nil, -e.opts.MaxBytes) // Take would refuse that much while queries hold any.
	return func() { e.memory.Release(nil, nil, e.opts.MaxBytes) }
}

// LimitQueryBytes replaces Options.MaxQueryBytes until restore is called. No query may be running at either time.
func (e *Engine) LimitQueryBytes(n int64) (restore func()) {
	before := e.opts.MaxQueryBytes
	e.opts.MaxQueryBytes = n
	return func() { e.opts.MaxQueryBytes = before }
}

// WatchMemory sets an Options.MaxMemory that is never reached, until restore is called. No query may be running at either time.
func (e *Engine) WatchMemory() (restore func()) {
	e.watch.max = unlimited
	return func() { e.watch.max = 0 }
}

// ExceedMaxMemory acts as if the process had exceeded the limit of WatchMemory.
func (e *Engine) ExceedMaxMemory() { e.watch.endLargest() }

// SetSliceSizes lets tests cut small data into many slices.
func (e *Engine) SetSliceSizes(s slicing.Sizes) { e.sliceSizes = s }

// SetCores sets the number of workers, whatever GOMAXPROCS is.
func (e *Engine) SetCores(n int) { e.fixedCores = n }

// DivideEagerly lets the workers share even the smallest selections.
func (e *Engine) DivideEagerly() { e.helpers.Eager = true }

// SetDefaultMaxSeries replaces the default of Options.MaxSeries.
func (e *Engine) SetDefaultMaxSeries(n int) { e.opts.MaxSeries = n }

// SliceCount returns the number of slices with a result so far.
func (e *Engine) SliceCount(result string) int {
	return int(testutil.ToFloat64(e.metrics.slices.WithLabelValues(result)))
}

// HeldBytes returns the memory that all requests hold.
func (e *Engine) HeldBytes() int64 { return e.memory.Used() }

// NarrowingLike returns an engine that narrows joins as another one does, and is otherwise the same. It returns e itself if the other
// one would leave the expression as it is.
func (e *Engine) NarrowingLike(other *Engine, expr string) *Engine {
	parsed, err := e.parser.ParseExpr(expr)
	if err != nil || !other.narrowsJoins || len(narrow.Joins(parsed, other.narrowOptions())) == 0 {
		return e
	}
	like := e.share()
	like.narrowsJoins, like.opts.Cluster.RegionLabel = true, other.opts.Cluster.RegionLabel
	return like
}
