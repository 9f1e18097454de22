package eval

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/base/tasks"
)

// Helpers are the extra goroutines for the slices, batches and pieces of all queries of a node, so that these don't each start one for
// every core. Nobody waits for a helper: the caller evaluates whatever no helper takes. The zero value is ready for use.
type Helpers struct {
	// Eager divides even the smallest selections, for tests.
	Eager bool
	// BeforeCheck is called whenever a run is about to check its context, so that tests can interrupt it at an exact point.
	BeforeCheck func()

	busy atomic.Int64
}

// checker returns the function with which a run checks a context. h may be nil.
func (h *Helpers) checker(ctx context.Context) func() error {
	if h == nil || h.BeforeCheck == nil {
		return ctx.Err
	}
	return func() error {
		h.BeforeCheck()
		return ctx.Err()
	}
}

// take reserves a helper, unless so many are busy.
func (h *Helpers) take(limit int) bool {
	for {
		n := h.busy.Load()
		if n >= int64(limit) {
			return false
		}
		if h.busy.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Idle returns how many of a node's helpers are free now, if it has so many workers. h may be nil.
func (h *Helpers) Idle(workers int) int {
	if h == nil {
		return 0
	}
	return max(0, workers-1-int(h.busy.Load()))
}

// Run calls do for the tasks 0 to n-1, and returns the first error, which cancels the other calls. A panic counts as an error. It takes
// helpers while fewer than limit are busy, and returns each after one task. do may call Run. kind names the tasks in profiles.
func (h *Helpers) Run(ctx context.Context, kind string, n, limit int, do func(ctx context.Context, task int) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		first   atomic.Pointer[error]
		helping sync.WaitGroup
	)
	one := func(i, lane int) {
		tasks.Do(ctx, kind, lane, func(ctx context.Context) {
			if err := panics.Do(ctx, func() error { return do(ctx, i) }); err != nil {
				first.CompareAndSwap(nil, &err)
				cancel()
			}
		})
	}
	for i := 0; i < n && first.Load() == nil; i++ {
		if i == n-1 || !h.take(limit) {
			one(i, 0)
			continue
		}
		helping.Go(func() {
			defer h.busy.Add(-1)
			one(i, i+1)
		})
	}

	// The caller's core is free while it waits, so the remaining tasks may take another helper.
	h.busy.Add(-1)
	helping.Wait()
	h.busy.Add(1)
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// Pool returns the helpers with which a run may select and list its series, or nil if it has a single worker.
func (p *Params) Pool(ctx context.Context) tasks.Pool {
	if p.Workers < 2 || p.Helpers == nil {
		return nil
	}
	return &helperPool{ctx: ctx, helpers: p.Helpers, workers: p.Workers, cores: cmp.Or(p.Cores, p.Workers)}
}

type helperPool struct {
	ctx            context.Context
	helpers        *Helpers
	workers, cores int
}

func (p *helperPool) Count(items, minItems int) int {
	if p.helpers.Eager {
		minItems = 1
	}
	return max(1, min(items/minItems, p.workers, 1+p.helpers.Idle(p.cores)))
}

func (p *helperPool) Run(kind string, n int, do func(int) error) error {
	return p.helpers.Run(p.ctx, kind, n, p.cores-1, func(_ context.Context, task int) error { return do(task) })
}
