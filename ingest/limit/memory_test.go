package limit

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	// testBytes hold 1,000 ordinary series.
	testBytes = 450_000
	// histogramCost makes a series take 2,000 bytes.
	histogramCost = 2000 - floatSeriesBytes
)

func costsOf(n, cost int) []int {
	costs := make([]int, n)
	for i := range costs {
		costs[i] = cost
	}
	return costs
}

func TestAdmissionByMemory(t *testing.T) {
	for name, c := range map[string]struct {
		use      MemoryUse
		pending  int64
		costs    []int
		admitted int
		why      ingest.Reason
	}{
		"ordinary series reach their limit": {use: MemoryUse{Series: 900, Labels: 900 * 190, Used: testBytes}, costs: costsOf(100, 0), admitted: 100},
		"histograms":                        {costs: costsOf(300, histogramCost), admitted: 225, why: ingest.TooManySeries},
		"after histograms":                  {use: MemoryUse{Series: 224, Costs: 224 * histogramCost}, costs: costsOf(9, 0), admitted: 5, why: ingest.TooManySeries},
		"after long labels":                 {use: MemoryUse{Series: 400, Labels: 400 * 900}, costs: costsOf(1, 0), why: ingest.TooManySeries},
		"beside requests in progress":       {pending: testBytes - 4000, costs: costsOf(3, histogramCost), admitted: 2, why: ingest.MemoryPressure},
		"while chunks wait to be spilled":   {use: MemoryUse{Series: 1, Used: 2 * testBytes}, costs: costsOf(1, 0), why: ingest.MemoryPressure},
	} {
		admitted, why := admit(c.costs, c.use, c.pending, testBytes)
		require.Equal(t, c.admitted, admitted, name)
		require.Equal(t, c.why, why, name)
	}
}

func TestCostsCountUntilTheyAreReleased(t *testing.T) {
	l := newLimiter(t, Options{SeriesBytes: testBytes})
	m := NewSeriesMemory(l, MemoryOptions{Use: func() MemoryUse { return MemoryUse{} }})
	many := costsOf(200, histogramCost)
	admitted, _ := m.Admit(many)
	require.Equal(t, len(many), admitted)

	second, why := m.Admit(many)
	require.Less(t, second, len(many))
	require.Equal(t, ingest.MemoryPressure, why)
	require.Zero(t, testutil.ToFloat64(l.metrics.refused[ActiveSeries]))

	m.Release((admitted + second) * histogramCost)
	admitted, _ = m.Admit(many)
	require.Equal(t, len(many), admitted)

	require.NoError(t, l.Set(Options{ActiveSeries: 5000}))
	admitted, _ = m.Admit(many)
	require.Equal(t, len(many), admitted, "an explicit limit wins")
}

func TestLastingPressureBecomesPermanent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newLimiter(t, Options{SeriesBytes: testBytes})
		m := NewSeriesMemory(l, MemoryOptions{Use: func() MemoryUse { return MemoryUse{Used: 2 * testBytes} }})
		for _, want := range []ingest.Reason{ingest.MemoryPressure, ingest.MemoryPressure, ingest.TooManySeries} {
			_, why := m.Admit(costsOf(3, 0))
			require.Equal(t, want, why)
			time.Sleep(40 * time.Second)
		}
		require.InDelta(t, 3, testutil.ToFloat64(l.metrics.refused[ActiveSeries]), 0)

		time.Sleep(2 * shortFor)
		_, why := m.Admit(costsOf(3, 0))
		require.Equal(t, ingest.MemoryPressure, why)
	})
}
