package problems

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/series"
)

// Gauge exports a list of problems as the metric barograph_problems, so that alerts can fire on it. It is safe for concurrent use.
type Gauge struct {
	vec *prometheus.GaugeVec

	mu struct {
		sync.Mutex
		series  map[gaugeLabels]int
		alarmed bool // A list has had a warning or a critical problem.
		closed  bool
	}
}

type gaugeLabels struct {
	id, node string
	severity Severity
}

// NewGauge registers the metric.
func NewGauge(reg prometheus.Registerer) *Gauge {
	return &Gauge{vec: promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_problems",
		Help: "Current problems of the cluster, as this node sees them. The node label is empty for a cluster-wide problem.",
	}, []string{"id", "node", "severity"})}
}

// Set replaces the list. The series of a problem that stays is never absent in between.
func (g *Gauge) Set(list []Problem) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.mu.closed {
		g.setLocked(list)
	}
}

// Close removes all series for good. It reports whether any of them may have caused an alert: those need a stale marker,
// or the alert outlives its problem by the lookback of queries.
func (g *Gauge) Close() (alarmed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setLocked(nil)
	g.mu.closed = true
	return g.mu.alarmed
}

func (g *Gauge) setLocked(list []Problem) {
	series := make(map[gaugeLabels]int, len(list))
	for _, p := range list {
		series[gaugeLabels{p.ID, p.Node, p.Severity}]++
		g.mu.alarmed = g.mu.alarmed || p.Severity != Info
	}
	for l, n := range series {
		// The only error is a name that is not UTF-8, which another node may have sent. The list still shows its problem.
		if gauge, err := g.vec.GetMetricWithLabelValues(l.id, l.node, string(l.severity)); err == nil {
			gauge.Set(float64(n))
		}
	}
	for l := range g.mu.series {
		if series[l] == 0 {
			g.vec.DeleteLabelValues(l.id, l.node, string(l.severity))
		}
	}
	g.mu.series = series
}

// IsReserved reports whether a new series is one of the gauge's, which must be stored even while the node rejects other new
// series: nobody could be alerted to that otherwise. count returns the number of active series that have some labels.
func IsReserved(ls series.Labels, count func(series.Labels) int) bool {
	const name, maxReserved = "barograph_problems", 10_000 // Any client may write that name.
	return string(ls.Get(model.MetricNameLabel)) == name && count(series.FromStrings(model.MetricNameLabel, name)) < maxReserved
}
