package querier

import (
	"sync"
	"sync/atomic"
	"time"
)

// Cost is what a query has used in all its attempts, whether or not it has succeeded.
type Cost struct {
	// Evaluated is the time for which it has held a slot.
	Evaluated time.Duration
	// Samples have been read, also by other nodes as far as they have reported them.
	Samples int64
	// PeakBytes is the most memory that it has held on this node.
	PeakBytes int64
}

// meter measures a Cost. It is safe for concurrent use.
type meter struct {
	samples, peakBytes atomic.Int64

	mu struct {
		sync.Mutex
		evaluated time.Duration
		entered   time.Time // zero without a slot
	}
}

func (m *meter) enterSlot() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.entered = time.Now()
}

func (m *meter) leaveSlot() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.evaluated += time.Since(m.mu.entered)
	m.mu.entered = time.Time{}
}

func (m *meter) observeBytes(held int64) {
	for peak := m.peakBytes.Load(); held > peak && !m.peakBytes.CompareAndSwap(peak, held); {
		peak = m.peakBytes.Load()
	}
}

func (m *meter) cost() Cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := Cost{Evaluated: m.mu.evaluated, Samples: m.samples.Load(), PeakBytes: m.peakBytes.Load()}
	if !m.mu.entered.IsZero() {
		c.Evaluated += time.Since(m.mu.entered)
	}
	return c
}
