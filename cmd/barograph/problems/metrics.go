package problems

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// metricHistory has the values of the node's watched metrics, and the times at which the counters last increased and
// the gauges last decreased. The first value of a series counts as such a change, unless it is a counter at 0.
type metricHistory struct {
	values    map[seriesKey]float64
	increased map[seriesKey]time.Time
	decreased map[seriesKey]time.Time
}

// seriesKey identifies a series by the name of its metric and the values of its labels.
type seriesKey struct{ name, labels string }

// watchedMetrics are the metrics from which problems are detected, without "barograph_". The value is true for counters.
var watchedMetrics = map[string]bool{
	"storage_full": false, "wal_full": false, "wal_failed": false, "outbox_full": false,
	"storage_waiting": false, "outbox_waiting": false, "consensus_waiting": false, "admission_overloaded": false,
	"repair_last_pass_seconds": false, "regions_up": false,
	"backup_age_seconds": false, "backup_last_complete_timestamp_seconds": false, "backup_interval_seconds": false, "backup_backlog_seconds": false,
	"backup_forked": false, "backup_vanished": false, "backup_unshared_nodes": false,
	"head_series": false, "limit_active_series": false, "quota_active_series": false, "quota_active_series_limit": false,
	"limit_series_memory_bytes": false, "limit_series_memory_needed_bytes": false,
	"limit_label_memory_bytes": false, "limit_label_memory_used_bytes": false,
	"backup_loss_start_timestamp_seconds": false, "backup_loss_end_timestamp_seconds": false,

	"storage_corruptions_total": true, "block_corruptions_total": true, "wal_corruptions_total": true, "storage_background_failures_total": true,
	"outbox_given_up_bytes_total": true, "limit_refused_total": true, "ingest_rejected_samples_total": true, "querier_limit_hits_total": true,
	"http_connections_refused_total": true, "rule_group_iterations_missed_total": true, "scrape_scrapes_total": true,
	"notifications_errors_total": true, "notifications_sent_total": true, "notifications_unaddressed_total": true,
	"node_omitted_deltas_total": true, "push_refused_total": true, "storage_downsampling_displaced_samples_total": true,
	"storage_unprocessed_series_total": true, "gossip_key_mismatches_total": true,
}

// read gathers the metrics again.
func (h *metricHistory) read(now time.Time, g prometheus.Gatherer) error {
	families, err := g.Gather()
	before := h.values
	h.values = make(map[seriesKey]float64, len(before))
	if h.increased == nil {
		h.increased, h.decreased = map[seriesKey]time.Time{}, map[seriesKey]time.Time{}
	}
	for _, family := range families {
		name := strings.TrimPrefix(family.GetName(), "barograph_")
		counter, ok := watchedMetrics[name]
		if !ok {
			continue
		}
		for _, m := range family.GetMetric() {
			at := seriesKey{name, labelValues(m)}
			h.values[at] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			if counter && h.values[at] > before[at] {
				h.increased[at] = now
			}
			if old, ok := before[at]; !counter && (!ok || h.values[at] < old) {
				h.decreased[at] = now
			}
		}
	}
	gone := func(at seriesKey, _ time.Time) bool { _, there := h.values[at]; return !there }
	maps.DeleteFunc(h.increased, gone)
	maps.DeleteFunc(h.decreased, gone)
	return err
}

func labelValues(m *dto.Metric) string {
	var values []string
	for _, l := range m.GetLabel() {
		values = append(values, l.GetValue())
	}
	return strings.Join(values, ",")
}

// on reports whether any of the named gauges is not 0. They have no labels.
func (h *metricHistory) on(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return h.value(name, "") != 0 })
}

// off returns the sorted labels of the series of a gauge that are 0.
func (h *metricHistory) off(name string) (labels []string) {
	for series, v := range h.series(name) {
		if v == 0 {
			labels = append(labels, series)
		}
	}
	slices.Sort(labels)
	return labels
}

// grew returns the sorted labels of the series of a counter that have increased since a time.
func (h *metricHistory) grew(name string, since time.Time) (labels []string) {
	mustWatch(name)
	for at, when := range h.increased {
		if at.name == name && when.After(since) {
			labels = append(labels, at.labels)
		}
	}
	slices.Sort(labels)
	return labels
}

// value returns the value of a series, or 0.
func (h *metricHistory) value(name, labels string) float64 {
	return h.values[seriesKey{mustWatch(name), labels}]
}

// lastIncrease returns when a series of a counter last increased, or the zero time.
func (h *metricHistory) lastIncrease(name, labels string) time.Time {
	return h.increased[seriesKey{mustWatch(name), labels}]
}

// lastDecrease returns when a series of a gauge last decreased, or the zero time.
func (h *metricHistory) lastDecrease(name, labels string) time.Time {
	return h.decreased[seriesKey{mustWatch(name), labels}]
}

// series returns the values of all series of a metric, by their labels.
func (h *metricHistory) series(name string) map[string]float64 {
	mustWatch(name)
	all := map[string]float64{}
	for key, v := range h.values {
		if key.name == name {
			all[key.labels] = v
		}
	}
	return all
}

// mustWatch returns the name of a metric. It panics if the metric is not gathered, since it would always read as absent.
func mustWatch(name string) string {
	if _, ok := watchedMetrics[name]; !ok {
		panic("problems: the metric " + name + " is not in watchedMetrics")
	}
	return name
}
