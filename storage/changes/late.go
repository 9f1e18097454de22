package changes

import (
	"context"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// Metric is the hash of a metric name. Nodes send it to each other.
type Metric uint64

// MetricOf returns the hash of a name.
func MetricOf(name string) Metric { return Metric(xxhash.Sum64String(name)) }

// MaxMetrics is the number of metrics up to which a change or a reader lists them. With more, it concerns all metrics.
const MaxMetrics = 64

type metricsKey struct{}

// ForMetrics returns a context for asking a store only about the changes of some metrics. The store may report others too.
func ForMetrics(ctx context.Context, metrics []Metric) context.Context {
	if len(metrics) == 0 || len(metrics) > MaxMetrics {
		return ctx
	}
	return context.WithValue(ctx, metricsKey{}, metrics)
}

// MetricsOf returns the argument of ForMetrics, or nil for all metrics.
func MetricsOf(ctx context.Context) []Metric {
	metrics, _ := ctx.Value(metricsKey{}).([]Metric)
	return metrics
}

// Late says that all samples of a change before some time belong to a few metrics.
type Late struct {
	Before  int64
	Metrics []LateMetric
}

// LateMetric has the time of a metric's oldest sample in a change.
type LateMetric struct {
	Metric Metric
	Mint   int64
}

const (
	// filterSlots is the size of the filter of names. Metrics that share a slot count as one.
	filterSlots = 4096
	// maxMarks is the number of changes that a slot tells apart.
	maxMarks = 4
)

// lateLog has the times of all late appends, and a filter that says how far back those of each metric have reached.
type lateLog struct {
	times  timeline
	filter [filterSlots]marks
}

// marks increase in both fields. So the first one after a count has the oldest time that has changed since.
type marks []mark

type mark struct {
	count uint64
	mint  int64
}

func (ms marks) with(m mark) marks {
	for len(ms) > 0 && ms[len(ms)-1].mint >= m.mint {
		ms = ms[:len(ms)-1]
	}
	ms = append(ms, m)
	if len(ms) <= maxMarks {
		return ms
	}

	// Join the two whose times are closest. That reports too much to a reader with a stamp between them, but never too little.
	distance := func(i int) uint64 { return uint64(ms[i+1].mint - ms[i].mint) }
	closest := 0
	for i := range len(ms) - 1 {
		if distance(i) < distance(closest) {
			closest = i
		}
	}
	ms[closest+1].mint = ms[closest].mint
	return slices.Delete(ms, closest, closest+1)
}

// AddLate is like Add, but readers of other metrics are not told of the times before late.Before.
func (l *Log) AddLate(late Late, spans ...series.Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.count++
	if l.mu.late == nil {
		l.mu.late = &lateLog{times: newTimeline()}
	}

	for _, s := range spans {
		l.mu.late.times.add([]series.Span{{Mint: s.Mint, Maxt: min(s.Maxt, late.Before)}}, l.mu.count)
		l.mu.times.add([]series.Span{{Mint: max(s.Mint, late.Before), Maxt: s.Maxt}}, l.mu.count)
	}
	for _, m := range late.Metrics {
		slot := &l.mu.late.filter[m.Metric%filterSlots]
		*slot = slot.with(mark{count: l.mu.count, mint: m.Mint})
	}
}

// after is like timeline.after for some metrics, or for all if there are none. The log may be nil.
func (l *lateLog) after(count uint64, metrics []Metric) (changed []series.Span) {
	if l == nil {
		return nil
	}
	if len(metrics) == 0 {
		return l.times.after(count)
	}

	oldest := int64(math.MaxInt64)
	for _, metric := range metrics {
		for _, m := range l.filter[metric%filterSlots] {
			if m.count > count {
				oldest = min(oldest, m.mint)
			}
		}
	}
	if oldest == math.MaxInt64 {
		return nil
	}
	for _, s := range l.times.after(count) {
		if s.Maxt >= oldest {
			changed = append(changed, series.Span{Mint: max(s.Mint, oldest), Maxt: s.Maxt})
		}
	}
	return changed
}
