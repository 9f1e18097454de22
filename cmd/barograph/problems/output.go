package problems

import (
	"context"
	"log/slog"
	"sync"
	"time"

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

var logLevels = map[Severity]slog.Level{Critical: slog.LevelError, Warning: slog.LevelWarn, Info: slog.LevelInfo}

// levelOf keeps planned restarts from filling the log with problems.
func levelOf(id string, severity Severity) slog.Level {
	switch {
	case id == nodeStopped.id:
		return slog.LevelInfo
	case severity == Info && (id == nodeStarting.id || id == nodeStopping.id):
		return slog.LevelDebug
	}
	return logLevels[severity]
}

// changeLog logs the start and the end of each problem, so that the log has a history of the list. The zero value is ready for use.
type changeLog struct {
	open map[key]loggedProblem
}

type loggedProblem struct {
	severity Severity
	text     string
	started  time.Time
}

// update logs how a list differs from the previous one. It ignores changes of texts, which often contain numbers.
func (c *changeLog) update(logger *slog.Logger, list []Problem) {
	ctx := context.Background()
	open := make(map[key]loggedProblem, len(list))
	for _, p := range list {
		k := key{p.ID, p.Node, p.about}
		logged, known := c.open[k]
		if logged.severity != p.Severity {
			logged.severity, logged.text = p.Severity, p.Text
			entry := logger.With("problem", p.ID, "node", p.Node, "severity", p.Severity, "text", p.Text)
			if known {
				entry.Log(ctx, levelOf(p.ID, p.Severity), "Problem changed its severity")
			} else {
				logged.started = time.Now()
				entry.Log(ctx, levelOf(p.ID, p.Severity), "Problem started")
			}
		}
		open[k] = logged
	}

	// An end has the level of its start, so that no --log.level shows one without the other.
	for k, logged := range c.open {
		if _, stays := open[k]; !stays {
			duration := time.Since(logged.started).Round(time.Second)
			logger.Log(ctx, levelOf(k.id, logged.severity), "Problem ended", "problem", k.id, "node", k.node, "duration", duration, "was", logged.text)
		}
	}
	c.open = open
}
