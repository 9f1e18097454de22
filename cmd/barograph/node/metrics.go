package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/collectors/version"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cmd/barograph/web/server"
)

// metrics are the metrics of the node itself. Other packages have their own.
type metrics struct {
	ready prometheus.Gauge
	http  *server.Metrics

	reloadSuccessful prometheus.Gauge
	reloadTime       prometheus.Gauge

	selfScrapes        prometheus.Counter
	selfScrapeFailures prometheus.Counter

	givenUp prometheus.Gauge

	omittedDeltas *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "barograph_" + name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_" + name, Help: help})
	}
	return &metrics{
		ready: gauge("node_ready", "1 while the node accepts writes and queries."),
		http:  server.NewMetrics(reg),

		reloadSuccessful: gauge("config_last_reload_successful", "1 if the last configuration reload succeeded."),
		reloadTime:       gauge("config_last_reload_success_timestamp_seconds", "Time of the last successful configuration reload."),

		selfScrapes: counter("node_self_scrapes_total", "Times the node stored its own metrics."),
		givenUp:     gauge("node_given_up_shards", "Shards that have moved to other nodes, but have not yet been deleted from this node's disk."),

		selfScrapeFailures: counter("node_self_scrape_failures_total", "Times the node failed to store its own metrics."),

		omittedDeltas: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_node_omitted_deltas_total",
			Help: "Times a series of deltas was left out of federation, remote read or remote write.",
		}, []string{"from"}),
	}
}

// registerProcess registers the metrics of the Go runtime and the process.
func registerProcess(reg prometheus.Registerer) {
	reg.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		version.NewCollector("barograph"),
	)
}
