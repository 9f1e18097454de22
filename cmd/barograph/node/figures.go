package node

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// figures are the node's own metrics of errors: the values of gauges, and the times at which counters last rose.
type figures struct {
	values map[figure]float64
	rose   map[figure]time.Time
}

// figure identifies a series by the name of its metric and the values of its labels.
type figure struct{ name, labels string }

// telling lists the metrics that figures reads, without "barograph_". The value is true for counters.
var telling = map[string]bool{
	"storage_full": false, "wal_full": false, "wal_failed": false, "outbox_full": false,
	"storage_waiting": false, "outbox_waiting": false, "consensus_waiting": false,
	"repair_last_pass_seconds": false, "trust_certificate_expiry_timestamp_seconds": false, "regions_up": false,

	"storage_corruptions_total": true, "block_corruptions_total": true, "wal_corruptions_total": true, "storage_background_failures_total": true,
	"outbox_given_up_bytes_total": true, "limit_refused_total": true, "ingest_rejected_samples_total": true, "querier_limit_hits_total": true,
	"http_connections_refused_total": true, "rule_group_iterations_missed_total": true, "scrape_scrapes_total": true,
	"notifications_errors_total": true, "notifications_sent_total": true, "notifications_unaddressed_total": true,
}

// read updates the figures from the metrics.
func (f *figures) read(now time.Time, g prometheus.Gatherer) error {
	families, err := g.Gather()
	before := f.values
	f.values = make(map[figure]float64, len(before))
	if f.rose == nil {
		f.rose = map[figure]time.Time{}
	}
	for _, family := range families {
		name := strings.TrimPrefix(family.GetName(), "barograph_")
		counter, ok := telling[name]
		if !ok {
			continue
		}
		for _, m := range family.GetMetric() {
			at := figure{name, labelValues(m)}
			f.values[at] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			if counter && f.values[at] > before[at] {
				f.rose[at] = now
			}
		}
	}
	maps.DeleteFunc(f.rose, func(at figure, _ time.Time) bool { _, there := f.values[at]; return !there })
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
func (f *figures) on(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return f.values[figure{name: name}] != 0 })
}

// off returns the sorted labels of the series of a gauge that are 0.
func (f *figures) off(name string) (labels []string) {
	for at, v := range f.values {
		if at.name == name && v == 0 {
			labels = append(labels, at.labels)
		}
	}
	slices.Sort(labels)
	return labels
}

// grew returns the sorted labels of the series of a counter that have risen since a time.
func (f *figures) grew(name string, since time.Time) (labels []string) {
	for at, when := range f.rose {
		if at.name == name && when.After(since) {
			labels = append(labels, at.labels)
		}
	}
	slices.Sort(labels)
	return labels
}
