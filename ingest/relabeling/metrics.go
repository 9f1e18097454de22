package relabeling

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// Count counts samples that a rule has dropped.
func (r *Rules) Count(rule, samples int) { r.dropped[rule].Add(int64(samples)) }

var droppedDesc = prometheus.NewDesc("barograph_ingest_dropped_samples_total",
	"Received samples that receive_relabel_configs has dropped, by the number of the rule, from 1. A change of the rules resets it.", []string{"rule"}, nil)

// Collector exports the counts of the rules that it returns, which may be nil.
type Collector func() *Rules

// Describe implements prometheus.Collector.
func (Collector) Describe(to chan<- *prometheus.Desc) { to <- droppedDesc }

// Collect implements prometheus.Collector.
func (c Collector) Collect(to chan<- prometheus.Metric) {
	rules := c()
	if rules == nil {
		return
	}
	for i, config := range rules.configs {
		if filters(config) {
			to <- prometheus.MustNewConstMetric(droppedDesc, prometheus.CounterValue, float64(rules.dropped[i].Load()), strconv.Itoa(i+1))
		}
	}
}
