package eval

import (
	"context"
	"sync"
	"sync/atomic"
)

// Helpers are the extra goroutines that the runs of a node share, so that many concurrent queries don't each start one for every
// core. A run never waits for a helper: its caller evaluates whatever no helper takes. The zero value is ready for use.
type Helpers struct{ busy atomic.Int64 }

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

// run calls do for the pieces 0 to n-1, and returns the first error, which cancels the other calls.
func (h *Helpers) run(ctx context.Context, n, limit int, do func(ctx context.Context, piece int) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		first   atomic.Pointer[error]
		helping sync.WaitGroup
	)
	one := func(i int) {
		if err := do(ctx, i); err != nil {
			first.CompareAndSwap(nil, &err)
			cancel()
		}
	}
	for i := 0; i < n && first.Load() == nil; i++ {
		if i == n-1 || !h.take(limit) {
			one(i)
			continue
		}
		helping.Go(func() {
			defer h.busy.Add(-1)
			one(i)
		})
	}
	helping.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}
