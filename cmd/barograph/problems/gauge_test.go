package problems

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestGauge(t *testing.T) {
	reg := prometheus.NewRegistry()
	g := NewGauge(reg)
	exported := func() map[string]float64 {
		families, err := reg.Gather()
		require.NoError(t, err)
		series := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				l := m.GetLabel()
				series[l[0].GetValue()+"/"+l[1].GetValue()+"/"+l[2].GetValue()] = m.GetGauge().GetValue()
			}
		}
		return series
	}
	limit := Problem{ID: "limit-reached", Node: "n1", Severity: Warning}
	leader := Problem{ID: "voters-no-leader", Severity: Critical}
	g.Set([]Problem{leader, limit, limit, {ID: "node-dead", Node: "\xff", Severity: Critical}})
	require.Equal(t, map[string]float64{"limit-reached/n1/warning": 2, "voters-no-leader//critical": 1}, exported())
	g.Set([]Problem{limit})
	require.Equal(t, map[string]float64{"limit-reached/n1/warning": 1}, exported())
	require.True(t, g.Close())
	g.Set([]Problem{limit})
	require.Empty(t, exported())

	g = NewGauge(prometheus.NewRegistry())
	g.Set([]Problem{{ID: "node-starting", Severity: Info}})
	require.False(t, g.Close(), "no alert fires on an info")
}
