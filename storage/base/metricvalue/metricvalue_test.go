package metricvalue

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestValues(t *testing.T) {
	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "level"})
	gauge.Set(-1)
	require.Equal(t, -1.0, Of(gauge))

	counters := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "refused_total"}, []string{"limit"})
	require.Empty(t, ByLabel(counters))
	counters.WithLabelValues("series").Add(2)
	counters.WithLabelValues("bytes")
	require.Equal(t, map[string]float64{"series": 2, "bytes": 0}, ByLabel(counters))
}
