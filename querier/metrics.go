package querier

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type queryKind string

const (
	instant queryKind = "instant"
	ranged  queryKind = "range"
)

type metrics struct {
	queries  *prometheus.CounterVec
	duration *prometheus.HistogramVec
	limits   *prometheus.CounterVec
	restarts prometheus.Counter
	series   prometheus.Counter
	bytes    prometheus.Counter
	columnar *prometheus.CounterVec
	pushed   *prometheus.CounterVec
	slices   *prometheus.CounterVec
	received prometheus.Counter

	requeued, coalesced, blocked prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, e *Engine) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_querier_running_queries",
		Help: "Queries being evaluated.",
	}, func() float64 { return float64(e.queries.Running()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_querier_queued_queries",
		Help: "Queries in the queue.",
	}, func() float64 { return float64(e.queries.Queued()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_querier_running_lookups",
		Help: "Requests for series, labels and other metadata that are in progress.",
	}, func() float64 { return float64(e.lookups.Running()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_querier_queued_lookups",
		Help: "Requests for series, labels and other metadata in the queue.",
	}, func() float64 { return float64(e.lookups.Queued()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_querier_held_bytes",
		Help: "Memory held by queries; limited by query.max_bytes.",
	}, func() float64 { return float64(e.memory.Used()) })
	f.NewCounterFunc(prometheus.CounterOpts{
		Name: "barograph_querier_active_file_failures_total",
		Help: "Failed writes to the file of running queries.",
	}, func() float64 { return float64(e.active.failures.Load()) })
	return &metrics{
		queries: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_queries_total",
			Help: "Queries by kind and result: ok or the type of error.",
		}, []string{"kind", "result"}),
		duration: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "barograph_querier_query_duration_seconds",
			Help:    "Time from the start of a query to its result, including time in the queue.",
			Buckets: []float64{.001, .0025, .01, .025, .1, .25, 1, 2.5, 10, 25, 100},
		}, []string{"kind"}),
		limits: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_limit_hits_total",
			Help: "Queries that hit a limit, by limit.",
		}, []string{"limit"}),
		restarts: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_restarts_total",
			Help: "Times a query started again after waiting for memory that other requests held.",
		}),
		requeued: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_requeued_total",
			Help: "Queries and requests of other nodes that queued again because they outlasted the slot for small queries.",
		}),
		coalesced: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_coalesced_queries_total",
			Help: "Range queries that waited for an equal one before they checked the result cache.",
		}),
		blocked: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_blocked_requests_total",
			Help: "Requests rejected or cancelled because of blocked_queries.",
		}),
		series: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_read_series_total",
			Help: "Series that queries have read.",
		}),
		columnar: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_columnar_parts_total",
			Help: "Parts of queries eligible for columnar evaluation, by result: computed, or left to the Prometheus engine because of the data in their series.",
		}, []string{"result"}),
		pushed: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_pushed_parts_total",
			Help: "Parts of queries pushed down to the nodes that hold their series, by result: computed, left (all series had to be read instead), or failed.",
		}, []string{"result"}),
		slices: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_querier_slices_total",
			Help: "Slices of time in which large range queries ran, by result: computed, or halved because they exceeded a limit.",
		}, []string{"result"}),
		received: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_received_partial_bytes_total",
			Help: "Bytes of partial results received from other nodes.",
		}),
		bytes: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querier_read_chunk_bytes_total",
			Help: "Bytes of chunks that queries have read.",
		}),
	}
}

// observe counts a query that has ended.
func (m *metrics) observe(k queryKind, err error, took time.Duration) {
	result := "ok"
	if err != nil {
		result = KindOf(err).String()
	}
	m.queries.WithLabelValues(string(k), result).Inc()
	m.duration.WithLabelValues(string(k)).Observe(took.Seconds())
}

// LimitHits counts the queries that have hit a limit, by its key under barograph.query.
func (e *Engine) LimitHits() map[string]float64 { return metricvalue.ByLabel(e.metrics.limits) }
