package push

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/envelope"
	"github.com/barograph-db/barograph/storage/series"
)

// apiFamily is a metric family in the JSON of a Pushgateway.
type apiFamily struct {
	Pushed  time.Time        `json:"time_stamp"`
	Type    string           `json:"type"`
	Help    string           `json:"help,omitempty"`
	Metrics []map[string]any `json:"metrics"`
}

// API answers GET /api/v1/metrics of the push port.
func (g *Gateway) API(w http.ResponseWriter, r *http.Request) {
	ctx, release := g.accounted(r.Context())
	defer release()
	parts, err := g.parts(ctx, true)
	if err != nil {
		http.Error(w, err.Error(), g.statusOf(err))
		return
	}
	hurry(w)
	all := []json.RawMessage{}
	for _, part := range parts {
		var some []json.RawMessage
		if err := json.Unmarshal(part, &some); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		all = append(all, some...)
	}
	respond(w, all)
}

// described is a list of the node's groups as JSON.
func (g *Gateway) described(ctx context.Context) ([]byte, error) {
	list := []json.RawMessage{} // The maps of a group take many times as much.
	var bad error
	err := g.all(ctx, func(one *group) {
		entry, err := describeGroup(one)
		text, failed := json.Marshal(entry)
		list, bad = append(list, text), cmp.Or(bad, err, failed)
	})
	if err = errors.Join(err, bad); err != nil {
		return nil, err
	}
	return json.Marshal(list)
}

// respond answers with data as the API of a Pushgateway does.
func respond(w http.ResponseWriter, data any, warnings ...string) {
	envelope.Write(w, http.StatusOK, envelope.Sorted(envelope.Success(data, warnings...)))
}

// describeGroup reads what a group exposes as a Pushgateway does, which puts the buckets of a histogram together.
func describeGroup(g *group) (map[string]any, error) {
	x := exposed{families: map[string]kind{}}
	x.add(g)
	var text bytes.Buffer
	if err := x.write(&text, false); err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(&text)
	if err != nil {
		return nil, fmt.Errorf("describe %s: %w", g.key, err)
	}
	own := map[string]string{}
	for name, value := range g.key.Labels {
		own[name] = value
	}
	entry := map[string]any{"labels": own, "last_push_successful": g.failed <= g.pushed}
	natives := map[string]*native{} // by metricKey
	for _, m := range g.members {
		if m.native != nil && m.shown() {
			natives[metricKey(m.family.name(), m.pushed.Labels)] = m.native
		}
	}
	for name, f := range families {
		pushed := max(g.pushed, g.failed)
		if known := g.families[name]; known != nil && known.last != nil {
			pushed = known.last.t
		}
		one := apiFamily{Pushed: time.UnixMilli(pushed).UTC(), Type: f.GetType().String(), Help: f.GetHelp()}
		if typ := x.families[name].typ; typ == dto.MetricType_GAUGE_HISTOGRAM { // The text has it as a histogram.
			one.Type = typ.String()
		}
		for _, m := range f.GetMetric() {
			described := describeMetric(m)
			if m.Histogram != nil {
				if n := natives[metricKey(name, labelsOf(m))]; n != nil {
					describeNative(described, n.float())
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
