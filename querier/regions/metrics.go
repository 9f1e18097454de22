package regions

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	requests *prometheus.CounterVec
	received *prometheus.CounterVec
	up       *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		requests: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_regions_requests_total",
			Help: "Requests to other regions, by region and result.",
		}, []string{"region", "result"}),
		received: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_regions_received_bytes_total",
			Help: "Bytes of responses received from other regions.",
		}, []string{"region"}),
		up: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barograph_regions_up",
			Help: "1 if the other region responds, 0 if it is left out of query results.",
		}, []string{"region"}),
	}
}

// begin shows a region that responds, and was not asked yet.
func (m *metrics) begin(region string) {
	m.up.WithLabelValues(region).Set(1)
	m.received.WithLabelValues(region)
	for _, result := range []string{"ok", "error"} {
		m.requests.WithLabelValues(region, result)
	}
}

func (m *metrics) observe(region string, err error) {
	result := "ok"
	if err != nil {
		result = "error"
	}
	m.requests.WithLabelValues(region, result).Inc()
}

// Down returns the sorted names of the regions and of their second sites that are left out of query results.
func (r *Regions) Down() (names []string) {
	for name, up := range metricvalue.ByLabel(r.metrics.up) {
		if up == 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
