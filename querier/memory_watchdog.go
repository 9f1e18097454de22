package querier

import (
	"context"
	runtimemetrics "runtime/metrics"
	"sync"
	"time"
)

// The memory that promql allocates is estimated, not measured, and for some functions there is no useful limit:
// count_values creates one series per value. So while queries run, the memory of the process is checked regularly. When
// it comes close to the limit, the query that holds most is cancelled.
type watch struct {
	max     int64 // limit in bytes; 0 disables the checks
	metrics *metrics
	memory  func() int64 // in use
	done    sync.WaitGroup

	mu struct {
		sync.Mutex
		running  map[*Account]bool // false after it was cancelled
		watching bool
	}
}

const (
	// watchEvery is short enough that no query can allocate much in between.
	watchEvery = 10 * time.Millisecond
	// endEvery is how long a cancelled query has to release its memory before the next one is cancelled.
	endEvery = 100 * time.Millisecond
)

func newWatch(limit int64, m *metrics) *watch {
	w := &watch{max: limit, metrics: m, memory: memoryInUse}
	w.mu.running = map[*Account]bool{}
	return w
}

// enter adds a query until leave is called. stop cancels it.
func (w *watch) enter(a *Account, stop context.CancelCauseFunc) (leave func()) {
	if w.max <= 0 || a == nil {
		return func() {}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a.stop = stop
	w.mu.running[a] = true
	if !w.mu.watching {
		w.mu.watching = true
		w.done.Go(w.run)
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.mu.running, a)
	}
}

// run checks the memory until no query is running.
func (w *watch) run() {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var ended time.Time
	for now := range tick.C {
		if w.idle() {
			return
		}
		if now.Sub(ended) >= endEvery && w.memory() > w.max {
			ended = now
			w.endLargest()
		}
	}
}

func (w *watch) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.watching = len(w.mu.running) > 0
	return !w.mu.watching
}

// endLargest cancels the query that holds most, among those that were not cancelled yet.
func (w *watch) endLargest() {
	w.mu.Lock()
	defer w.mu.Unlock()
	var largest *Account
	for a, runs := range w.mu.running {
		if runs && (largest == nil || a.heldByQuery() > largest.heldByQuery()) {
			largest = a
		}
	}
	if largest != nil {
		w.mu.running[largest] = false
		largest.stop(w.metrics.limited(Execution, limitMemory, w.max,
			"the process ran short of memory, and this query used most of it"))
	}
}

func (w *watch) close() { w.done.Wait() }

// memoryInUse returns how much of the heap is in use: the result of the last garbage collection, or most of the present
// heap while a collection is still running. Between collections, much of the heap is garbage.
func memoryInUse() int64 {
	s := [...]runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	runtimemetrics.Read(s[:])
	const garbage = 4 // Part of the heap that may be garbage before the next collection.
	live, all := int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64())
	return max(live, all-all/garbage)
}
