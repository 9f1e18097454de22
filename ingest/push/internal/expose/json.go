package expose

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/series"
)

// apiFamily is a metric family in the JSON of a Pushgateway.
type apiFamily struct {
	Pushed  time.Time        `json:"time_stamp"`
	Type    string           `json:"type"`
	Help    string           `json:"help,omitempty"`
	Metrics []map[string]any `json:"metrics"`
}

// List is a JSON array of groups, as the API of a Pushgateway has them.
type List struct {
	spool  *Spool
	memory scratch
}

// NewList returns an empty List.
func NewList(take Take) *List { return &List{spool: NewSpool(take)} }

// AddGroup adds a group.
func (l *List) AddGroup(g *group.Snapshot) error {
	const copies = 8 // in the text, the parser, the maps and the JSON
	if err := l.memory.need(copies*snapshotBytes(g), l.spool.take); err != nil {
		return err
	}
	entry, err := describeGroup(g)
	if err != nil {
		return fmt.Errorf("describe %s: %w", g.Key, err)
	}
	text, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	return l.add(bytes.NewReader(text))
}

// AddPart adds the groups that another node has written.
func (l *List) AddPart(part *Spool) error {
	const brackets = 2
	r := bufio.NewReader(part.Reader())
	if first, _ := r.ReadByte(); first != '[' || part.size < brackets { // It is 0 after an error.
		return errPart
	}
	if part.size == brackets {
		return nil
	}
	return l.add(io.LimitReader(r, part.size-brackets))
}

func (l *List) add(elements io.Reader) error {
	if l.spool.size > 0 {
		elements = io.MultiReader(strings.NewReader(","), elements)
	}
	_, err := io.Copy(l.spool, elements)
	return err
}

// Reader returns a reader of the array. Nothing may be added afterwards.
func (l *List) Reader() io.Reader {
	return io.MultiReader(strings.NewReader("["), l.spool.Reader(), strings.NewReader("]"))
}

// parseGroup reads what a group exposes as a Pushgateway does, which puts the buckets of a histogram together.
func parseGroup(g *group.Snapshot) (map[string]*dto.MetricFamily, error) {
	x := NewText(func(int64) error { return nil }) // The caller has accounted for it.
	var text bytes.Buffer
	if err := errors.Join(x.addSeries(g, func(*group.Series) bool { return true }), x.Close(), x.Write(&text, false)); err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	return parser.TextToMetricFamilies(&text)
}

func describeGroup(g *group.Snapshot) (map[string]any, error) {
	parsed, err := parseGroup(g)
	if err != nil {
		return nil, err
	}
	families := map[string]*group.Family{}
	natives := map[string]*histogram.FloatHistogram{} // by metricKey
	for _, s := range g.Series {
		families[s.Family.Name] = s.Family
		if s.Histogram != nil {
			natives[metricKey(s.Family.Name, s.Pushed)] = s.Histogram
		}
	}

	entry := map[string]any{"labels": maps.Collect(g.Key.Labels), "last_push_successful": g.Failed <= g.Pushed}
	for name, f := range parsed {
		one := apiFamily{Pushed: time.UnixMilli(max(g.Pushed, g.Failed)).UTC(), Type: f.GetType().String(), Help: f.GetHelp()}
		if known := families[name]; known != nil {
			one.Pushed = time.UnixMilli(known.Pushed).UTC()
			if known.Type == dto.MetricType_GAUGE_HISTOGRAM { // The text has it as a histogram.
				one.Type = known.Type.String()
			}
		}
		for _, m := range f.GetMetric() {
			described := describeMetric(m)
			if m.Histogram != nil {
				if h := natives[metricKey(name, labelsOf(m))]; h != nil {
					describeNative(described, h)
				}
			}
			one.Metrics = append(one.Metrics, described)
		}
		entry[name] = one
	}
	return entry, nil
}

func describeMetric(m *dto.Metric) map[string]any {
	own := map[string]string{}
	for _, l := range m.GetLabel() {
		own[l.GetName()] = l.GetValue()
	}
	one := map[string]any{"labels": own}
	switch {
	case m.Summary != nil:
		quantiles := map[string]string{}
		for _, q := range m.GetSummary().GetQuantile() {
			quantiles[fmt.Sprint(q.GetQuantile())] = fmt.Sprint(q.GetValue())
		}
		one["quantiles"] = quantiles
		one["count"], one["sum"] = fmt.Sprint(m.GetSummary().GetSampleCount()), fmt.Sprint(m.GetSummary().GetSampleSum())
	case m.Histogram != nil:
		buckets := map[string]string{}
		for _, b := range m.GetHistogram().GetBucket() {
			buckets[fmt.Sprint(b.GetUpperBound())] = formatCount(b.GetCumulativeCount(), b.GetCumulativeCountFloat())
		}
		one["buckets"] = buckets
		one["count"] = formatCount(m.GetHistogram().GetSampleCount(), m.GetHistogram().GetSampleCountFloat())
		one["sum"] = fmt.Sprint(m.GetHistogram().GetSampleSum())
	default:
		one["value"] = fmt.Sprint(m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetUntyped().GetValue())
	}
	return one
}

// formatCount prints a count, which is either an integer or a float.
func formatCount(integer uint64, float float64) string {
	if float != 0 {
		return strconv.FormatFloat(float, 'f', -1, 64)
	}
	return strconv.FormatUint(integer, 10)
}

// labelsOf returns the labels of a metric, without the empty ones.
func labelsOf(m *dto.Metric) series.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, l := range m.GetLabel() {
		b.Set(l.GetName(), l.GetValue())
	}
	return series.FromLabels(nil, b.Labels())
}

// The first element of a native bucket's JSON says which of its bounds are inclusive, as in Prometheus' query API.
const (
	upperInclusive = 0
	lowerInclusive = 1
	bothInclusive  = 3
)

// describeNative replaces the classic buckets of a described histogram with the native ones that are not empty, as a
// Pushgateway shows them. It adds what a Pushgateway leaves out, so that an import loses nothing.
func describeNative(described map[string]any, h *histogram.FloatHistogram) {
	if h.UsesCustomBuckets() {
		return // It was pushed as a classic histogram.
	}
	if classic, _ := described["buckets"].(map[string]string); len(classic) > 1 { // +Inf is always there.
		described["classic_buckets"] = classic
	}
	buckets := [][4]any{}
	add := func(inclusive int, b histogram.Bucket[float64]) {
		if b.Count != 0 {
			buckets = append(buckets, [4]any{inclusive, fmt.Sprint(b.Lower), fmt.Sprint(b.Upper), formatCount(0, b.Count)})
		}
	}
	for it := h.NegativeBucketIterator(); it.Next(); {
		add(lowerInclusive, it.At())
	}
	slices.Reverse(buckets)
	add(bothInclusive, h.ZeroBucket())
	for it := h.PositiveBucketIterator(); it.Next(); {
		add(upperInclusive, it.At())
	}
	described["buckets"], described["schema"], described["zero_threshold"] = buckets, h.Schema, fmt.Sprint(h.ZeroThreshold)
}
