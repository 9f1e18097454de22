package node

import (
	"context"
	"os"
	"runtime/debug"
	gometrics "runtime/metrics"
	"sync"
	"time"
)

// collector sets how much the heap may grow between two garbage collections. No fixed percentage is right for all
// nodes at all times. Appends leave little garbage, so that a small percentage costs little CPU time and saves much
// memory. The same percentage would start a collection for every few megabytes of a query. So the heap may grow by what
// the node has recently allocated in a second, within limits.
type collector struct {
	mu      sync.Mutex
	fixed   bool
	percent int
	// allocated is the sum of all allocations at the last adapt, and rate their recent size between two.
	allocated, rate uint64
}

const (
	// The limits of the growth are a size or a share of the heap, whichever is more.
	leastBytes, leastPercent = 10 << 20, 8
	mostBytes, mostPercent   = 24 << 20, 20
	// highestPercent is for a heap that is nearly empty.
	highestPercent = 400
	// adaptEvery is the interval between changes. A change stops all goroutines for some microseconds, so it must be
	// rare.
	adaptEvery = time.Second
)

// percentFor returns the percentage for a number of bytes in use, and of those allocated in a second.
func percentFor(live, rate uint64) int {
	percent := func(bytes uint64) uint64 { return bytes * 100 / max(live, 1) }
	least, most := max(percent(leastBytes), leastPercent), max(percent(mostBytes), mostPercent)
	return int(min(max(percent(rate), least), most, highestPercent))
}

// set sets the percentage from the configuration, or else from the environment. Without either, the percentage depends
// on the heap.
func (c *collector) set(percent int) {
	c.mu.Lock()
	c.fixed = percent != 0 || os.Getenv("GOGC") != ""
	if percent != 0 {
		c.percent = percent
		debug.SetGCPercent(percent)
	}
	c.mu.Unlock()
	c.adapt()
}

func (c *collector) adapt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fixed {
		return
	}
	s := []gometrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	gometrics.Read(s)
	if s[0].Value.Kind() != gometrics.KindUint64 || s[1].Value.Kind() != gometrics.KindUint64 {
		return
	}
	allocated := s[1].Value.Uint64()
	c.allocated, c.rate = allocated, max(allocated-c.allocated, c.rate-c.rate/4)
	if p := percentFor(s[0].Value.Uint64(), c.rate); p*10 > c.percent*11 || p*11 < c.percent*10 {
		c.percent = p
		debug.SetGCPercent(p)
	}
}

// run adapts the percentage until ctx ends.
func (c *collector) run(ctx context.Context) {
	ticker := time.NewTicker(adaptEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			c.adapt()
		}
	}
}
