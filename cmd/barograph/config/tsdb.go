package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

const tsdbRetentionKey = "storage.tsdb.retention"

// PrometheusRetention has Prometheus' flags for the retention.
type PrometheusRetention struct {
	Times   RetentionTimes
	hasTime bool
	size    writtenSize
}

// SetTime reads the value of --storage.tsdb.retention.time.
func (p *PrometheusRetention) SetTime(s string) error {
	p.hasTime = true
	return p.Times.Set(s)
}

// SetSize reads the value of --storage.tsdb.retention.size.
func (p *PrometheusRetention) SetSize(s string) (err error) {
	p.size, err = parsePrometheusSize(s)
	return err
}

// tsdbSection is what a node takes from the section storage, where Prometheus 3.11 and later have their retention.
type tsdbSection struct {
	given            bool // storage.tsdb.retention is not missing or null.
	time             Duration
	size, percentage writtenSize

	// malformed is the first error. The valid keys beside it apply. Release 0.3.0 has loaded such files, so they must still load.
	malformed string
	// refusedBy040 is set if release 0.4.0 has refused the file, and so has not applied its retention.
	refusedBy040 bool
	// unused are the keys that have no effect.
	unused []string
}

// prometheusStorageKeys are the other keys that Prometheus has in the section.
var prometheusStorageKeys = []string{
	"storage.exemplars", "storage.tsdb.out_of_order_time_window", "storage.tsdb.stale_series_compaction_threshold", "storage.tsdb.chunk_encoding",
}

// effectiveTime returns the time that the section sets, or 0. In Prometheus, a retention without a time has no limit on time.
func (t *tsdbSection) effectiveTime() Duration {
	if t.given && t.malformed == "" {
		return cmp.Or(t.time, UnlimitedRetention)
	}
	return t.time
}

// read reads the value of a key, and all keys below it.
func (t *tsdbSection) read(key string, n *yaml.Node) {
	n = resolve(n)
	if n.ShortTag() == "!!null" {
		return
	}

	var err error
	switch key {
	case "storage", "storage.tsdb", tsdbRetentionKey:
		t.given = t.given || key == tsdbRetentionKey
		err = t.readMapping(key, n)
	case tsdbRetentionKey + ".time":
		err = t.time.Set(n.Value)
	case tsdbRetentionKey + ".size":
		t.size, err = parsePrometheusSize(n.Value)
		t.refusedBy040 = t.refusedBy040 || t.size.refusedBy040()
	case tsdbRetentionKey + ".percentage":
		t.percentage, err = parsePercentage(n.Value)
	default:
		t.unused = append(t.unused, key)
	}
	if err == nil {
		return
	}

	t.malformed = cmp.Or(t.malformed, fmt.Sprintf("line %d: %s: %s", n.Line, key, err))
	if key != tsdbRetentionKey+".percentage" { // Release 0.4.0 does not read it.
		t.refusedBy040 = true
	}
}

func (t *tsdbSection) readMapping(key string, n *yaml.Node) error {
	var values map[string]yaml.Node
	if n.Decode(&values) != nil {
		return errors.New("it must be a mapping (key: value) that has each key once")
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		t.read(key+"."+name, new(values[name]))
	}
	return nil
}

func (t *tsdbSection) warnings() (all []string) {
	if t.malformed != "" {
		all = append(all, t.malformed+"; the value is ignored")
	}
	for _, key := range t.unused {
		if !slices.Contains(prometheusStorageKeys, key) {
			all = append(all, key+" is not a key that Prometheus has; check its spelling")
		}
	}
	return all
}
