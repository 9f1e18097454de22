package kube

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// maxTargetSeries is the size at which a target is split into shards, as kube-state-metrics is in a large cluster.
const maxTargetSeries = 5000

// Target is an exporter that can be scraped. Its series never change.
type Target struct {
	// Labels are those that all of its series share. The scraper has to add them.
	Labels map[string]string

	lines []line
}

// line is a series in the text format.
type line struct {
	*series
	ownLabels string // in braces
}

// Targets returns exporters for the series that are active at the end, except for "up", which a scraper adds itself.
func (c *Cluster) Targets() []*Target {
	var targets []*Target
	for _, exposed := range c.seriesByEndpoint() {
		shards := slices.Collect(slices.Chunk(exposed, maxTargetSeries))
		for i, shard := range shards {
			t := newTarget(shard)
			if len(shards) > 1 {
				t.Labels["shard"] = strconv.Itoa(i)
			}
			targets = append(targets, t)
		}
	}
	return targets
}

func (c *Cluster) seriesByEndpoint() [][]*series {
	type endpoint struct{ job, instance, path string }
	var groups [][]*series
	index := map[endpoint]int{}
	for i := range c.series {
		s := &c.series[i]
		if s.end != scrapeAt(c.End) || s.name == "up" {
			continue
		}

		labels := decodeLabels(s.labels)
		key := endpoint{labels["job"], labels["instance"], labels["metrics_path"]}
		if _, known := index[key]; !known {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], s)
	}
	return groups
}

func newTarget(exposed []*series) *Target {
	t := &Target{Labels: decodeLabels(exposed[0].labels)}

	// Many series differ only in their names.
	labelSets := map[string]map[string]string{}
	for _, s := range exposed {
		if labelSets[string(s.labels)] == nil {
			labels := decodeLabels(s.labels)
			labelSets[string(s.labels)] = labels
			maps.DeleteFunc(t.Labels, func(name, value string) bool { return labels[name] != value })
		}
	}
	texts := map[string]string{}
	for encoded, labels := range labelSets {
		texts[encoded] = t.formatOwnLabels(labels)
	}

	// An exporter lists the series of a metric together.
	for _, s := range exposed {
		t.lines = append(t.lines, line{s, texts[string(s.labels)]})
	}
	slices.SortStableFunc(t.lines, func(a, b line) int { return cmp.Compare(a.name, b.name) })
	return t
}

func (t *Target) formatOwnLabels(labels map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if _, shared := t.Labels[name]; !shared {
			pairs = append(pairs, name+"="+strconv.Quote(labels[name]))
		}
	}
	return "{" + strings.Join(pairs, ",") + "}"
}

// decodeLabels reverses appendLabel.
func decodeLabels(encoded []byte) map[string]string {
	const tagBytes = 1
	labels := map[string]string{}
	for len(encoded) > 0 {
		label, labelBytes := protowire.ConsumeBytes(encoded[tagBytes:])
		name, nameBytes := protowire.ConsumeString(label[tagBytes:])
		labels[name], _ = protowire.ConsumeString(label[tagBytes+nameBytes+tagBytes:])
		encoded = encoded[tagBytes+labelBytes:]
	}
	return labels
}

// Series returns the number of series that the target exposes.
func (t *Target) Series() int { return len(t.lines) }

// Scrape identifies the samples of one scrape.
type Scrape struct {
	Number int64 // Counters grow with it.
	Time   time.Time
	MaxAge time.Duration // of the samples that have timestamps of their own
}

// AppendText appends the samples of a scrape in Prometheus' text format.
func (t *Target) AppendText(dst []byte, s Scrape) []byte {
	for _, l := range t.lines {
		dst = append(dst, l.name...)
		dst = append(dst, l.ownLabels...)
		dst = strconv.AppendFloat(append(dst, ' '), l.value(l.seed, s.Number), 'g', -1, 64)
		if l.clock != 0 {
			age := time.Duration(uniform(l.clock, s.Number) * float64(s.MaxAge))
			dst = strconv.AppendInt(append(dst, ' '), s.Time.Add(-age).UnixMilli(), 10)
		}
		dst = append(dst, '\n')
	}
	return dst
}
