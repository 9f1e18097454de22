package router

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/frame"
)

type metrics struct {
	local, remote targetMetrics

	done       prometheus.Counter
	impossible prometheus.Counter
	unkept     prometheus.Counter
	canceled   prometheus.Counter
	wait       prometheus.Histogram
	again      prometheus.Counter
	missed     prometheus.Counter
	lost       prometheus.Counter
	forgotten  prometheus.Counter
	refused    prometheus.Counter
}

// targetMetrics are the metrics of the own node, or of all others.
type targetMetrics struct{ frames, samples, failures prometheus.Counter }

func newMetrics(reg prometheus.Registerer, t *table) *metrics {
	f := promauto.With(reg)
	frames := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_router_frames_total",
		Help: "Frames sent to this node's storage (local) and to other nodes (remote).",
	}, []string{"target"})
	samples := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_router_samples_total",
		Help: "Samples and histograms in routed frames, counted once for each replica.",
	}, []string{"target"})
	failures := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_router_failures_total",
		Help: "Frames that a node did not acknowledge.",
	}, []string{"target"})
	of := func(target string) targetMetrics {
		return targetMetrics{frames.WithLabelValues(target), samples.WithLabelValues(target), failures.WithLabelValues(target)}
	}
	writes := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_router_writes_total",
		Help: "Writes by outcome: done, impossible (too few replicas available), unkept (samples for an unavailable replica could not be buffered) or " +
			"canceled (the request ended first).",
	}, []string{"outcome"})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_router_series",
		Help: "Series in the router's cache.",
	}, func() float64 { return float64(t.len()) })
	return &metrics{
		local: of("local"), remote: of("remote"),
		done: writes.WithLabelValues("done"), impossible: writes.WithLabelValues("impossible"), unkept: writes.WithLabelValues("unkept"), canceled: writes.WithLabelValues("canceled"),
		wait: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_router_quorum_wait_seconds",
			Help:    "Time that writes waited for other nodes after the local write had finished.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9),
		}),
		again: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_router_again_total",
			Help: "Writes restarted because of a newer placement.",
		}),
		missed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_router_missed_frames_total",
			Help: "Acknowledged frames that one replica missed; hinted handoff or repair delivers them.",
		}),
		lost: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_router_lost_references_total",
			Help: "Samples with a reference to a series that the local storage had removed; the series is looked up again.",
		}),
		forgotten: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_router_forgotten_series_total",
			Help: "Idle series evicted from the router's cache.",
		}),
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_router_refused_total",
			Help: "Requests rejected because the router had reached its series limit.",
		}),
	}
}

func (t *targetMetrics) sent(f *frame.Frame) {
	t.frames.Inc()
	t.samples.Add(float64(f.Samples()))
}
