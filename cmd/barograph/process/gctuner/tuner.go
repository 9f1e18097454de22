package gctuner

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// Each limit of the growth is a size or a share of the live heap, whichever is more.
	minBytes, minPercent           = 10 << 20, 8
	maxBytes, maxPercent           = 24 << 20, 20
	maxQueryBytes, maxQueryPercent = 256 << 20, 100
	// highestPercent is for a heap that is nearly empty.
	highestPercent = 400

	// adaptInterval is the time between changes. A change stops all goroutines for some microseconds, so it must be rare.
	adaptInterval = time.Second
	// In each interval, the allocation rate and the allowance for queries lose one of so many parts.
	rateDecay, queryDecay = 4, 8
)

// Queries describes the memory of a node's queries.
type Queries struct {
	// Used returns the sum of all bytes that queries have used so far.
	Used func() int64
	// MaxBytes is how much they may hold at once.
	MaxBytes int64
	// MaxHeap is the size beyond which the heap must not grow for their sake.
	MaxHeap int64
}

// Tuner adapts the garbage collector's target percentage. The zero value is ready, and safe for concurrent use.
type Tuner struct {
	mu      sync.Mutex
	fixed   bool
	percent int
	queries Queries
	// allocated is the sum of all allocations at the last adapt, and rate their recent size in an interval.
	allocated, rate int64
	// used is Queries.Used at the last adapt, and allowance the decaying sum of its increases.
	used, allowance int64
}

// Set fixes the percentage, unless it is 0. Then the variable GOGC applies, and without that the Tuner decides.
func (t *Tuner) Set(percent int) {
	t.mu.Lock()
	t.fixed = percent != 0 || os.Getenv("GOGC") != ""
	if percent != 0 {
		t.percent = percent
		debug.SetGCPercent(percent)
	}
	t.mu.Unlock()
	t.adapt()
}

// Follow lets the heap grow further while these queries run.
func (t *Tuner) Follow(q Queries) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queries, t.used = q, q.Used()
}

// Run adapts the percentage until ctx ends.
func (t *Tuner) Run(ctx context.Context) {
	ticker := time.NewTicker(adaptInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			t.adapt()
		}
	}
}

func (t *Tuner) adapt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fixed {
		return
	}

	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	if s[0].Value.Kind() != metrics.KindUint64 || s[1].Value.Kind() != metrics.KindUint64 {
		return
	}
	live, allocated := int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64())
	t.rate = max(allocated-t.allocated, t.rate-t.rate/rateDecay)
	t.allocated = allocated

	// A change of less than a tenth is not worth the pause.
	p := max(percentFor(live, t.rate), t.percentForQueriesLocked(live))
	if p*10 > t.percent*11 || p*11 < t.percent*10 {
		t.percent = p
		debug.SetGCPercent(p)
	}
}

// percentFor returns the percentage for a number of bytes in use, and of those allocated in a second.
func percentFor(live, rate int64) int {
	least, most := max(percentOf(minBytes, live), minPercent), max(percentOf(maxBytes, live), maxPercent)
	return min(max(percentOf(rate, live), least), most)
}

// percentForQueriesLocked advances the allowance for queries by one interval, and returns it as a percentage.
func (t *Tuner) percentForQueriesLocked(live int64) int {
	q := t.queries
	if q.Used == nil {
		return 0
	}

	used := q.Used()
	t.allowance += used - t.used - t.allowance/queryDecay
	t.allowance = min(t.allowance, max(maxQueryBytes, live*maxQueryPercent/100))
	t.used = used

	// The percentage applies to whatever is live at the next collection. By then, queries may hold all that they can.
	if q.MaxBytes >= q.MaxHeap-live {
		return 0
	}
	peak := live + q.MaxBytes
	return min(percentOf(t.allowance, live), percentOf(q.MaxHeap-peak, peak))
}

// percentOf returns growth as a percentage of a heap, up to highestPercent.
func percentOf(growth, heap int64) int {
	return int(min(100*float64(growth)/float64(max(heap, 1)), highestPercent))
}
