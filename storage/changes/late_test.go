package changes

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// A metric that is always a little late is not invalidated for hours by another one.
func TestLateMetricsStayApart(t *testing.T) {
	const now, hour = 100 * day, 3600 * second
	const lagging, device, punctual Metric = 1, 2, 3
	l := New()
	add := func(m Metric, s series.Span) { l.AddLate(Late{Before: now, Metrics: []LateMetric{{m, s.Mint}}}, s) }
	add(lagging, span(now-6*hour, now-hour))
	since, _ := l.Since(Stamp{})
	for i := range int64(100) {
		add(lagging, span(now-200*second+i*second, now-second))
		add(device, span(now-6*hour, now-second))
	}

	for metric, want := range map[Metric][]series.Span{lagging: {span(now-200*second, now-1)}, device: {span(now-6*hour, now-1)}, punctual: nil} {
		_, changed := l.SinceFor(since, []Metric{metric})
		require.Equal(t, want, changed)
	}
}

func TestNoLateChangeIsForgotten(t *testing.T) {
	type change struct {
		before Stamp
		metric Metric
		span   series.Span
	}
	random := rand.New(rand.NewPCG(1, 1))
	l := New()
	var all []change
	for i := range int64(500) {
		c := change{metric: Metric(random.IntN(3) + filterSlots*random.IntN(2))}
		c.before, _ = l.Since(Stamp{})
		now := i * 60 * second
		c.span.Mint = now - 1<<random.IntN(24)
		c.span.Maxt = c.span.Mint + 1<<random.IntN(24)
		l.AddLate(Late{Before: now, Metrics: []LateMetric{{c.metric, c.span.Mint}}}, c.span)
		all = append(all, c)

		recent := all[max(0, len(all)-1-random.IntN(30)):]
		_, ofAll := l.Since(recent[0].before)
		for _, c := range recent {
			_, own := l.SinceFor(recent[0].before, []Metric{c.metric})
			require.True(t, covered(own, c.span) && covered(ofAll, c.span), "%+v", c)
			require.LessOrEqual(t, len(l.mu.late.filter[c.metric%filterSlots]), maxMarks)
		}
	}
}
