package limit

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// Key is the configuration key of a limit.
type Key string

// The limits counted here. Those of labels and single samples are counted by reason, in
// barograph_ingest_rejected_samples_total.
const (
	Body         Key = "body_bytes"
	Decoded      Key = "decoded_bytes"
	Import       Key = "import_bytes"
	InFlight     Key = "in_flight_bytes"
	ActiveSeries Key = "active_series"
	NewSeries    Key = "new_series_per_second"
	Exemplars    Key = "exemplars_per_request"
	Metadata     Key = "metadata_per_request"
	MetadataSize Key = "metadata_bytes"
)

type metrics struct {
	refused            map[Key]prometheus.Counter // the children of refusals
	refusals           *prometheus.CounterVec
	samples, throttled *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, l *Limiter) *metrics {
	f := promauto.With(reg)
	refused := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_limit_refused_total",
		Help: "Requests, series, exemplars and metadata rejected by a limit, by the limit's configuration key.",
	}, []string{"limit"})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_limit_in_flight_bytes",
		Help: "Memory of write requests in progress.",
	}, func() float64 { return float64(l.inFlight.Load()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_limit_active_series",
		Help: "Limit on barograph_head_series, beyond which new series are rejected; +Inf if there is none.",
	}, func() float64 {
		if limit := l.Options().ActiveSeries; limit >= 0 {
			return float64(limit)
		}
		return math.Inf(1)
	})
	m := &metrics{
		refused: make(map[Key]prometheus.Counter), refusals: refused,
		samples: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_limit_user_samples_total",
			Help: "Samples and histograms that this node has received from a user and not throttled, by user. Only users who have written recently are listed.",
		}, []string{"user"}),
		throttled: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_limit_user_throttled_total",
			Help: "Requests that were rejected, and parts of imports that were delayed, because of a user's limits.samples_per_second, by user.",
		}, []string{"user"}),
	}
	for _, k := range []Key{Body, Decoded, Import, InFlight, ActiveSeries, NewSeries, Exemplars, Metadata, MetadataSize} {
		m.refused[k] = refused.WithLabelValues(string(k))
	}
	return m
}

// Refusals counts what the limits have rejected, by Key.
func (l *Limiter) Refusals() map[string]float64 { return metricvalue.ByLabel(l.metrics.refusals) }
