package head

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// lateMillis is how far a sample must lie behind the newest one of the head for the change log to record its metric. Looking up
// names would slow down current samples, and these only invalidate the last steps of a graph.
const lateMillis = 60_000

// A lookup costs about as much as an append. So only so many are made in a period, and a large backlog is stored at full speed.
const maxLateLookups, lateLookupPeriod = 100_000, 10 * time.Second

// lookupBudget counts the lookups of names. Concurrent frames may exceed it.
type lookupBudget struct{ period, used atomic.Int64 }

func (b *lookupBudget) isSpent(now time.Time) bool {
	if period := now.UnixNano() / int64(lateLookupPeriod); b.period.Load() != period {
		b.period.Store(period)
		b.used.Store(0)
	}
	return b.used.Load() >= maxLateLookups
}

// findLateMetrics sets b.lateMetrics, which has no metrics if the frame has no late samples, or too many.
// It must be called before they are appended: a reference that is still valid then has had the same labels all along.
func (b *batch) findLateMetrics() {
	f, newest := b.frame, b.head.maxTime.Load()
	now := time.Now()
	if newest <= noTime+lateMillis || b.head.lateLookups.isSpent(now) {
		return
	}
	before := min(newest, now.UnixMilli()) - lateMillis // One sender's clock may be ahead.

	anyLate := len(f.Times) > 0 && slices.Min(f.Times) < before
	for i := range f.Histograms {
		anyLate = anyLate || f.Histograms[i].T < before
	}
	if !anyLate {
		return
	}

	c := lateCollector{names: b.head.index.Read(), metrics: b.lateMetrics.Metrics}
	defer c.names.Close()
	defer func() { b.head.lateLookups.used.Add(c.lookups) }()
	for i, t := range f.Times {
		continuesSeries := i > 0 && f.Refs[i] == f.Refs[i-1] && t >= f.Times[i-1]
		if t < before && !continuesSeries && !c.add(f.Refs[i], t) {
			return
		}
	}
	for i := range f.Histograms {
		if h := &f.Histograms[i]; h.T < before && !c.add(h.Ref, h.T) {
			return
		}
	}
	b.lateMetrics = changes.Late{Before: before, Metrics: c.metrics}
}

// lateCollector finds the oldest sample of each metric.
type lateCollector struct {
	names   index.Reader
	metrics []changes.LateMetric
	lookups int64
	// name is that of the previous sample, and current its index in metrics.
	name    string
	current int
}

// add returns false if there are too many metrics.
func (c *lateCollector) add(ref series.Ref, t int64) bool {
	c.lookups++
	if name := c.names.MetricName(ref.Index()); name != c.name || len(c.metrics) == 0 {
		metric := changes.MetricOf(name)
		c.name = name
		c.current = slices.IndexFunc(c.metrics, func(m changes.LateMetric) bool { return m.Metric == metric })
		if c.current < 0 {
			c.current = len(c.metrics)
			c.metrics = append(c.metrics, changes.LateMetric{Metric: metric, Mint: t})
		}
	}

	m := &c.metrics[c.current]
	m.Mint = min(m.Mint, t)
	return len(c.metrics) <= changes.MaxMetrics
}
