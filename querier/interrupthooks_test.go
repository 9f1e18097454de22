package querier

import (
	"context"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barograph-db/barograph/querier/cache"
)

// BeforeCheck sets eval.Helpers.BeforeCheck.
func (e *Engine) BeforeCheck(f func()) { e.helpers.BeforeCheck = f }

// LogPanicsTo replaces the logger of running queries. None may be running.
func (e *Engine) LogPanicsTo(logger *slog.Logger) { e.running.logger = logger }

// BusySlots counts the slots of queries, of requests of other nodes, and of concurrent operands and helpers.
func (e *Engine) BusySlots() int {
	const workers = 1000
	return e.gate.running() + e.served.running() + e.merges.running() + int(e.forks.Load()) + workers - 1 - e.helpers.Idle(workers)
}

// ClearCache empties the cache of results. No query may be running.
func (e *Engine) ClearCache() { e.results = cache.New(e.opts.CacheBytes, nil) }

// OccupyRegularSlots leaves only the slots for small queries to clients and other nodes. No query may be running.
func (e *Engine) OccupyRegularSlots(ctx context.Context) (release func(), err error) {
	held := map[*gate][]int{}
	for _, g := range []*gate{e.gate.clients, e.served.clients, e.merges.clients} {
		for range g.slots - g.smallSlots {
			slot, err := g.enter(ctx, nil)
			if err != nil {
				return nil, err
			}
			held[g] = append(held[g], slot)
		}
	}
	return sync.OnceFunc(func() {
		for g, slots := range held {
			for _, slot := range slots {
				g.leave(slot)
			}
		}
	}), nil
}

// SmallQueryTimeout is how long a query may run in the slot for small queries.
const SmallQueryTimeout = smallQueryTimeout

// RequeuedCount returns how many requests have outlasted a slot for small queries.
func (e *Engine) RequeuedCount() int { return int(testutil.ToFloat64(e.metrics.requeued)) }

// ExhaustMemory takes all memory of the node, as other requests could.
func (e *Engine) ExhaustMemory() (release func()) {
	e.memory.used.Add(e.memory.max)
	return func() { e.memory.used.Add(-e.memory.max) }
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
