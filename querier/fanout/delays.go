package fanout

import (
	"slices"
	"sync"
	"time"
)

// method is a kind of request. Each has its own delay, since some take longer than others.
type method uint8

const (
	forSeries method = iota
	forPartials
	forNames
	forValues
	forExemplars
	forCardinality
	numMethods
)

const (
	// remembered is how many of the latest requests decide the delay, and fewest how many are needed.
	remembered = 256
	fewest     = 16
	// refreshEvery is after how many requests the delay is computed again.
	refreshEvery = 32
	// At most one request in hedgeShare is hedged, plus up to maxSaved that were not needed before. If all nodes are
	// slow, more requests would make it worse. Hedges that win do not count, since they show that not all nodes are.
	hedgeShare = 10
	maxSaved   = 16
)

// delays says how long to wait for a node before others are asked as well.
type delays struct {
	min, max time.Duration

	mu struct {
		sync.Mutex
		took   [numMethods][]time.Duration
		next   [numMethods]int
		fresh  [numMethods]int // since the delay was computed
		delay  [numMethods]time.Duration
		credit int // in requests; a hedge costs hedgeShare of them
	}
}

func newDelays(least, most time.Duration) *delays {
	d := &delays{min: least, max: most}
	for m := range numMethods {
		d.mu.delay[m] = most
	}
	d.mu.credit = maxSaved * hedgeShare
	return d
}

// of returns the delay for the next request.
func (d *delays) of(m method) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.credit = min(d.mu.credit+1, maxSaved*hedgeShare)
	return d.mu.delay[m]
}

// allow reports whether a hedge may be sent, and counts it.
func (d *delays) allow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.credit < hedgeShare {
		return false
	}
	d.mu.credit -= hedgeShare
	return true
}

// refund returns the cost of a hedge that has won.
func (d *delays) refund() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.credit = min(d.mu.credit+hedgeShare, maxSaved*hedgeShare)
}

// observe records how long a node took to answer.
func (d *delays) observe(m method, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.mu.took[m]) < remembered {
		d.mu.took[m] = append(d.mu.took[m], took)
	} else {
		d.mu.took[m][d.mu.next[m]] = took
		d.mu.next[m] = (d.mu.next[m] + 1) % remembered
	}
	if d.mu.fresh[m]++; d.mu.fresh[m] >= refreshEvery || len(d.mu.took[m]) == fewest {
		d.mu.fresh[m] = 0
		d.mu.delay[m] = hedgeAfter(d.mu.took[m], d.min, d.max)
	}
}

// hedgeAfter returns the 95th percentile of the times, within bounds.
func hedgeAfter(took []time.Duration, least, most time.Duration) time.Duration {
	if len(took) < fewest {
		return most
	}
	sorted := slices.Sorted(slices.Values(took))
	return min(max(sorted[len(sorted)*19/20], least), most)
}
