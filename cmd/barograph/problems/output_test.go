package problems

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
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

func TestChangeLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log changeLog
		aMinuteLater := func(list ...Problem) string {
			time.Sleep(time.Minute)
			var out strings.Builder
			log.update(slog.New(slog.NewTextHandler(&out, nil)), list)
			_, line, _ := strings.Cut(strings.TrimSpace(out.String()), "level=")
			return line
		}

		p := Problem{ID: "node-dead", Node: "n2", Severity: Critical, Text: "first"}
		require.Equal(t, `ERROR msg="Problem started" problem=node-dead node=n2 severity=critical text=first`, aMinuteLater(p))
		p.Text = "second"
		require.Empty(t, aMinuteLater(p))
		p.Severity = Warning
		require.Equal(t, `WARN msg="Problem changed its severity" problem=node-dead node=n2 severity=warning text=second`, aMinuteLater(p))
		require.Equal(t, `WARN msg="Problem ended" problem=node-dead node=n2 duration=3m0s was=second`, aMinuteLater())
		require.Empty(t, aMinuteLater())
	})
}
