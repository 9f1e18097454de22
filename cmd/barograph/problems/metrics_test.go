package problems

import (
	"os"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestMetricHistory(t *testing.T) {
	all := prometheus.NewRegistry()
	both := NewRegistry(all)
	reg := both.watched
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barograph_limit_refused_total"}, []string{"limit"})
	full := prometheus.NewGauge(prometheus.GaugeOpts{Name: "barograph_storage_full"})
	both.MustRegister(refused, full, prometheus.NewGauge(prometheus.GaugeOpts{Name: "barograph_head_chunks"}))
	refused.WithLabelValues("active_series").Add(2) // The first value counts as an increase.
	refused.WithLabelValues("body_bytes").Add(0)
	families, err := all.Gather()
	require.NoError(t, err)
	require.Len(t, families, 3)
	families, err = reg.Gather()
	require.NoError(t, err)
	require.Len(t, families, 2, "barograph_head_chunks is not watched, so it must not be gathered")
	var f metricHistory
	at := time.Unix(1e9, 0)
	require.NoError(t, f.read(at, reg))
	require.Equal(t, []string{"active_series"}, f.grew("limit_refused_total", at.Add(-time.Second)))
	require.False(t, f.on("storage_full"))
	require.Len(t, f.values, 3)

	full.Set(1)
	refused.WithLabelValues("body_bytes").Inc()
	require.NoError(t, f.read(at.Add(time.Minute), reg))
	require.Equal(t, []string{"active_series", "body_bytes"}, f.grew("limit_refused_total", at.Add(-time.Second)))
	require.Equal(t, []string{"body_bytes"}, f.grew("limit_refused_total", at))
	require.True(t, f.on("wal_full", "storage_full"))

	refused.DeleteLabelValues("body_bytes")
	require.NoError(t, f.read(at.Add(2*time.Minute), reg))
	require.Empty(t, f.grew("limit_refused_total", at))
	require.True(t, both.Unregister(full))
	require.NoError(t, f.read(at.Add(3*time.Minute), reg))
	require.False(t, f.on("storage_full"))
}

// All watched metrics exist, with the right type, and no others can be read. The page is generated from a node's registry.
func TestWatchedMetricsExist(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/metrics.md")
	require.NoError(t, err)
	for name, counter := range watchedMetrics {
		kind := "gauge"
		if counter {
			kind = "counter"
		}
		require.Contains(t, string(text), "| `barograph_"+name+"` | "+kind+" |")
	}
	var h metricHistory
	require.Panics(t, func() { h.on("no_such_metric") })
	require.Panics(t, func() { h.off("no_such_metric") })
	require.Panics(t, func() { h.grew("no_such_metric", time.Time{}) })
	require.Panics(t, func() { h.lastIncrease("no_such_metric", "") })
}
