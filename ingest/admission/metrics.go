package admission

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	wait      [numClasses]prometheus.Observer
	refused   [numClasses]prometheus.Counter
	abandoned [numClasses]prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, g *Gate) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string, readLocked func() float64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: "barograph_admission_" + name, Help: help}, func() float64 {
			g.mu.Lock()
			defer g.mu.Unlock()
			return readLocked()
		})
	}
	gauge("window_samples", "Samples of clients that this node works on at a time. Further requests wait.",
		func() float64 { return float64(g.mu.window.size) })
	gauge("in_flight_samples", "Samples of clients that have been admitted and are not answered yet.",
		func() float64 { return float64(g.mu.inFlight) })
	gauge("waiting_requests", "Write requests that wait for admission.",
		func() float64 { return float64(g.mu.queue.len) })
	gauge("delay_seconds", "How long a write waits for this node's storage or for a core, without the disk's sync. The window shrinks above 0.2.",
		func() float64 { return g.meter.delay(time.Now()).Seconds() })
	gauge("overloaded", "1 if a write request has waited for a second, was refused, or was abandoned by its sender while it waited, in the last 10 seconds.", func() float64 {
		if g.overloadedLocked() {
			return 1
		}
		return 0
	})
	wait := f.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "barograph_admission_wait_seconds",
		Help:    "Time that write requests waited for admission, if they had to, by class: current (with a sample of the last minute) or backlog.",
		Buckets: []float64{0.01, 0.05, 0.25, 1, 2.5, 5},
	}, []string{"class"})
	refused := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_admission_refused_total",
		Help: "Write requests that were refused with 503 because the node is overloaded, by class.",
	}, []string{"class"})
	abandoned := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_admission_abandoned_total",
		Help: "Write requests whose sender timed out or disconnected while they waited for admission, by class.",
	}, []string{"class"})
	m := &metrics{}
	for c := range numClasses {
		m.wait[c], m.refused[c] = wait.WithLabelValues(c.String()), refused.WithLabelValues(c.String())
		m.abandoned[c] = abandoned.WithLabelValues(c.String())
	}
	return m
}

// Overloaded reports whether a write request has recently waited for long, or was refused or abandoned.
func (g *Gate) Overloaded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.overloadedLocked()
}

func (g *Gate) overloadedLocked() bool { return time.Since(g.mu.overloaded) < overloadedFor }
