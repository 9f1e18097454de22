package overview

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
)

// windowSeconds is the time over which rates are averaged. It is a multiple of the usual scrape intervals.
const windowSeconds = 60

// Meter measures the rate of the samples that enter the cluster through this node, in total and for each scope. It is safe for
// concurrent use.
type Meter struct {
	started time.Time

	mu struct {
		sync.Mutex
		total  window
		scopes map[string]*window // by scope.Scope.Key
		swept  int64              // the second in which idle scopes were last removed
	}
}

// window has the number of samples in each recent second since the start of a Meter.
type window struct {
	counts [windowSeconds + 1]int64 // The current second is incomplete.
	newest int64
}

func (w *window) advance(second int64) {
	for s := max(w.newest+1, second-windowSeconds); s <= second; s++ {
		w.counts[s%int64(len(w.counts))] = 0
	}
	w.newest = second
}

func (w *window) add(second int64, n int) {
	w.advance(second)
	w.counts[second%int64(len(w.counts))] += int64(n)
}

// rate returns the mean of the complete seconds. In the first second it returns the number of samples so far.
func (w *window) rate(second int64) float64 {
	w.advance(second)
	if second == 0 {
		return float64(w.counts[0])
	}
	sum := -w.counts[second%int64(len(w.counts))]
	for _, n := range w.counts {
		sum += n
	}
	return float64(sum) / float64(min(second, windowSeconds))
}

// NewMeter returns a Meter that measures from now on.
func NewMeter() *Meter {
	m := &Meter{started: time.Now()}
	m.mu.scopes = map[string]*window{}
	return m
}

func (m *Meter) second() int64 { return int64(time.Since(m.started) / time.Second) }

// Over returns an appender that counts the samples that next has written.
func (m *Meter) Over(next ingest.Appender) ingest.Appender { return metered{m, next} }

type metered struct {
	meter *Meter
	next  ingest.Appender
}

// Append implements ingest.Appender.
func (m metered) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	res, err := m.next.Append(ctx, b)
	if n := res.Written.Samples + res.Written.Histograms; err == nil && n > 0 {
		m.meter.add(scope.Of(ctx).Key(), n)
	}
	return res, err
}

func (m *Meter) add(scopeKey string, n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	second := m.second()
	m.mu.total.add(second, n)
	if second-m.mu.swept > windowSeconds {
		m.mu.swept = second
		maps.DeleteFunc(m.mu.scopes, func(_ string, w *window) bool {
			return w.counts == [len(w.counts)]int64{} || second-w.newest > windowSeconds
		})
	}
	if scopeKey == "" {
		return
	}
	w := m.mu.scopes[scopeKey]
	if w == nil {
		w = &window{}
		m.mu.scopes[scopeKey] = w
	}
	w.add(second, n)
}

// rate returns the samples per second of the users with a scope, or those of all writers for "".
func (m *Meter) rate(scopeKey string) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := &m.mu.total
	if scopeKey != "" {
		if w = m.mu.scopes[scopeKey]; w == nil {
			return 0
		}
	}
	return w.rate(m.second())
}
