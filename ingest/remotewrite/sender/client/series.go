package client

import (
	"encoding/binary"
	"strings"
	"sync/atomic"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Series is a series with the labels that it has at the destination. It belongs to the Client that prepared it.
type Series struct {
	labels wireLabels
	name   string // part of labels, unless relabeling changed it
	// classic is the layout of the classic histogram that the series was last sent as; see classic.go.
	classic atomic.Pointer[layout]
}

// Name returns the metric name as it is stored, before relabeling.
func (s *Series) Name() string { return s.name }

// Sample is a float, unless H or FH is set.
type Sample struct {
	// T is the timestamp, and ST the start timestamp or 0. Only protocol 2.0 carries ST.
	T, ST int64
	V     float64
	H     *histogram.Histogram
	FH    *histogram.FloatHistogram
}

func (s *Sample) isHistogram() bool { return s.H != nil || s.FH != nil }

// Run has samples of one series, in ascending order of time.
type Run struct {
	Series  *Series
	Samples []Sample
	// Exemplars are sent if send_exemplars is set. Protocol 2.0 can't carry them without a sample.
	Exemplars []frame.Exemplar
	// Metadata may be nil. Only protocol 2.0 carries it.
	Metadata *frame.Metadata
}

// Prepare adds the external labels that a series lacks, and then applies write_relabel_configs. It returns nil if the series
// is dropped. The result does not refer to stored.
func (c *Client) Prepare(stored series.Labels) *Series {
	var buf [512]byte
	b := buf[:0]
	if rules := c.config.entry.WriteRelabelConfigs; len(rules) > 0 {
		b = c.appendRelabeled(b, stored, rules)
	} else {
		b = appendMerged(b, stored, c.external)
	}
	if len(b) == 0 {
		return nil
	}
	s := &Series{labels: wireLabels(b)}
	s.name = s.labels.name()
	if name := stored.Get(model.MetricNameLabel); string(name) != s.name {
		s.name = string(name)
	}
	return s
}

// appendMerged appends the stored labels and the other external ones, in order.
func appendMerged(b []byte, stored series.Labels, external []labels.Label) []byte {
	for name, value := range stored.All() {
		for ; len(external) > 0 && external[0].Name <= string(name); external = external[1:] {
			if external[0].Name != string(name) {
				b = appendLabel(b, external[0].Name, external[0].Value)
			}
		}
		b = appendLabel(b, name, value)
	}
	for _, l := range external {
		b = appendLabel(b, l.Name, l.Value)
	}
	return b
}

// appendRelabeled appends nothing if the rules drop the series.
func (c *Client) appendRelabeled(b []byte, stored series.Labels, rules []*relabel.Config) []byte {
	scratch := labels.NewScratchBuilder(16)
	lb := labels.NewBuilder(stored.Labels(&scratch))
	for _, l := range c.external {
		if lb.Get(l.Name) == "" {
			lb.Set(l.Name, l.Value)
		}
	}
	if relabel.ProcessBuilder(lb, rules...) {
		lb.Labels().Range(func(l labels.Label) { b = appendLabel(b, l.Name, l.Value) })
	}
	return b
}

// wireLabels are sorted labels, encoded as the repeated field 1 of a TimeSeries or an Exemplar of protocol 1.0.
type wireLabels string

func appendLabel[S ~string | ~[]byte](b []byte, name, value S) []byte {
	b = append(b, 1<<3|bytesType)
	b = binary.AppendUvarint(b, uint64(fieldSize(len(name))+fieldSize(len(value))))
	return appendBytes(appendBytes(b, 1, name), 2, value)
}

// cut returns the first label and the others. l must not be empty.
func (l wireLabels) cut() (name, value string, rest wireLabels) {
	label, others := cutField(string(l))
	name, label = cutField(label)
	value, _ = cutField(label)
	return name, value, wireLabels(others)
}

// name returns the metric name.
func (l wireLabels) name() string {
	for l != "" {
		var name, value string
		if name, value, l = l.cut(); name == model.MetricNameLabel {
			return value
		}
	}
	return ""
}

// derive returns the labels with a suffix on the metric name. Unless le is empty, it becomes the bucket label.
func (l wireLabels) derive(suffix, le string) wireLabels {
	var buf [512]byte
	b := buf[:0]
	for l != "" {
		var name, value string
		name, value, l = l.cut()
		if order := strings.Compare(name, model.BucketLabel); le != "" && order >= 0 {
			b, le = appendLabel(b, model.BucketLabel, le), ""
			if order == 0 {
				continue
			}
		}
		if name == model.MetricNameLabel {
			value += suffix
		}
		b = appendLabel(b, name, value)
	}
	if le != "" {
		b = appendLabel(b, model.BucketLabel, le)
	}
	return wireLabels(b)
}
