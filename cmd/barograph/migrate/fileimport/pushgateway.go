package fileimport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// maxGroupsFile is the largest response of a Pushgateway that can be imported.
const maxGroupsFile = 1 << 30

// groupsHead is how many bytes isGroups needs.
const groupsHead = 64

// groupsStart matches the start of the response of a Pushgateway's /api/v1/metrics. No exposition format begins like
// this.
var groupsStart = regexp.MustCompile(`^\s*\{\s*"(status|data)"\s*:`)

// isGroups reports whether a file that begins like this has the groups of a Pushgateway.
func isGroups(head []byte) bool {
	text, _ := io.ReadAll(textfile.NewReader(bytes.NewReader(head)))
	return groupsStart.Match(text)
}

// pushedFamily is a metric family in a Pushgateway's response.
type pushedFamily struct {
	Type    string         `json:"type"`
	Help    string         `json:"help"`
	Metrics []pushedMetric `json:"metrics"`
}

// pushedMetric is a metric of a pushedFamily. Its values are strings.
type pushedMetric struct {
	Labels    map[string]string `json:"labels"`
	Value     string            `json:"value"`
	Count     string            `json:"count"`
	Sum       string            `json:"sum"`
	Quantiles map[string]string `json:"quantiles"`
	Buckets   json.RawMessage   `json:"buckets"` // an object for a classic histogram, an array for a native one

	// Only Barograph adds these to a native histogram.
	Schema         *int32            `json:"schema"`
	ZeroThreshold  string            `json:"zero_threshold"`
	ClassicBuckets map[string]string `json:"classic_buckets"`
}

// savedGroup is a group of a Pushgateway's response.
type savedGroup struct {
	labels   map[string]string
	families []*dto.MetricFamily // without the group's labels
	// times has push_time_seconds and push_failure_time_seconds. Barograph takes them from the URL of the push; a
	// Pushgateway ignores them.
	times url.Values
}

// errPushedSince says that the server has a newer push of a group, and keeps it.
var errPushedSince = errors.New("the server has a newer push")

// importGroups pushes the groups of a Pushgateway to the server. It reports groups that fail, and continues with the
// others.
func importGroups(s cli.Streams, t *cli.Target, text []byte) error {
	if len(text) > maxGroupsFile {
		return fmt.Errorf("import: the file has more than %d bytes", maxGroupsFile)
	}
	text, err := textfile.Decode(text)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	var answer struct {
		Data []map[string]json.RawMessage `json:"data"`
	}
	if err := json.Unmarshal(text, &answer); errors.As(err, new(*json.UnmarshalTypeError)) {
		return errors.New("import: the file is the response of an API, but not that of a Pushgateway's /api/v1/metrics; " +
			"query results cannot be imported, so import the server's data directory or a snapshot")
	} else if err != nil {
		return fmt.Errorf("import: read a Pushgateway's groups: %w", err)
	}
	client, err := t.Client()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	pushed, newer, failed := 0, 0, 0
	var dropped int64
	for _, members := range answer.Data {
		g, err := groupOf(members)
		if err == nil {
			err = g.push(ctx, client, &dropped)
		}
		switch {
		case ctx.Err() != nil:
			return errors.New("import: interrupted; it is safe to run the import again")
		case err == nil:
			pushed++
		case errors.Is(err, errPushedSince):
			newer++
		case cli.IsDenied(err):
			return fmt.Errorf("import: %w", err)
		default:
			failed++
			fmt.Fprintf(s.Err, "barograph: group %v: %v\n", g.labels, err)
		}
	}
	fmt.Fprintf(s.Out, "pushed %d groups\n", pushed)
	migrate.PrintDropped(s.Out, dropped, "sample")
	if newer > 0 {
		fmt.Fprintf(s.Out, "skipped %d groups that have a newer push on the server\n", newer)
	}
	if failed > 0 {
		return fmt.Errorf("import: %d groups were not pushed", failed)
	}
	return nil
}

// push replaces the group on a server. It adds the number of samples that relabeling has dropped to dropped.
func (g savedGroup) push(ctx context.Context, client *apiclient.Client, dropped *int64) error {
	format := expfmt.NewFormat(expfmt.TypeProtoDelim)
	var body bytes.Buffer
	encoder := expfmt.NewEncoder(&body, format.WithEscapingScheme(model.NoEscaping))
	for _, f := range g.families {
		if err := encoder.Encode(f); err != nil {
			return err
		}
	}

	request := apiclient.Request{Method: http.MethodPut, Path: strings.Join(g.path(), "/"), Query: g.times, Body: &body, ContentType: string(format)}
	resp, err := client.Caller(apiclient.NoSamples, httpretry.Once()).Do(ctx, request, apiclient.Limits{})
	if resp == nil { // Otherwise the status is enough, even if the body could not be read.
		return err
	}
	*dropped += migrate.DroppedCount(resp.Header, intake.SamplesDroppedHeader)
	switch resp.StatusCode {
	case http.StatusOK, http.StatusAccepted:
		return nil
	case http.StatusConflict:
		return errPushedSince
	}
	return httpretry.WithStatus(fmt.Errorf("the server answered %s: %s", resp.Status, resp.Text()), resp.StatusCode, resp.Header)
}

// path returns the segments of the group's URL. All values are in base64, the only encoding that keeps any value intact:
// servers and proxies treat ".", "/", "+" and the empty string specially.
func (g savedGroup) path() []string {
	segments := []string{"metrics"}
	add := func(name string) {
		value := cmp.Or(base64.RawURLEncoding.EncodeToString([]byte(g.labels[name])), "=")
		if !model.LegacyValidation.IsValidLabelName(name) {
			name = model.EscapeName(name, model.ValueEncodingEscaping)
		}
		segments = append(segments, name+"@base64", value)
	}
	add(model.JobLabel)
	for _, name := range slices.Sorted(maps.Keys(g.labels)) {
		if name != model.JobLabel {
			add(name)
		}
	}
	return segments
}

// groupOf decodes the members of a group's JSON object.
func groupOf(members map[string]json.RawMessage) (savedGroup, error) {
	g := savedGroup{times: url.Values{}}
	if err := json.Unmarshal(members["labels"], &g.labels); err != nil || g.labels[model.JobLabel] == "" {
		return g, errors.New("the job label is missing")
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if name == "labels" || name == "last_push_successful" {
			continue
		}
		var f pushedFamily
		if err := json.Unmarshal(members[name], &f); err != nil {
			return g, fmt.Errorf("%s: %w", name, err)
		}
		if name == "push_time_seconds" || name == "push_failure_time_seconds" {
			for _, m := range f.Metrics { // There is one.
				g.times.Set(name, m.Value)
			}
			continue
		}
		family, err := f.family(name, g.labels)
		if err != nil {
			return g, fmt.Errorf("%s: %w", name, err)
		}
		g.families = append(g.families, family)
	}
	return g, nil
}

// family converts the metrics, and removes the labels of their group.
func (f *pushedFamily) family(name string, group map[string]string) (*dto.MetricFamily, error) {
	kind, ok := dto.MetricType_value[strings.ToUpper(f.Type)]
	if !ok {
		return nil, fmt.Errorf("unknown type %q", f.Type)
	}
	out := &dto.MetricFamily{Name: &name, Help: &f.Help, Type: dto.MetricType(kind).Enum()}
	var p numberParser
	for _, m := range f.Metrics {
		one := &dto.Metric{}
		for _, l := range slices.Sorted(maps.Keys(m.Labels)) {
			if _, ok := group[l]; !ok && m.Labels[l] != "" {
				one.Label = append(one.Label, &dto.LabelPair{Name: new(l), Value: new(m.Labels[l])})
			}
		}
		switch dto.MetricType(kind) {
		case dto.MetricType_COUNTER:
			one.Counter = &dto.Counter{Value: new(p.parse(m.Value))}
		case dto.MetricType_GAUGE:
			one.Gauge = &dto.Gauge{Value: new(p.parse(m.Value))}
		case dto.MetricType_UNTYPED:
			one.Untyped = &dto.Untyped{Value: new(p.parse(m.Value))}
		case dto.MetricType_SUMMARY:
			one.Summary = &dto.Summary{SampleCount: new(uint64(p.parse(m.Count))), SampleSum: new(p.parse(m.Sum))}
			for q, v := range m.Quantiles {
				one.Summary.Quantile = append(one.Summary.Quantile, &dto.Quantile{Quantile: new(p.parse(q)), Value: new(p.parse(v))})
			}
			slices.SortFunc(one.Summary.Quantile, func(a, b *dto.Quantile) int { return cmp.Compare(a.GetQuantile(), b.GetQuantile()) })
		case dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE_HISTOGRAM:
			var err error
			if one.Histogram, err = m.histogram(); err != nil {
				return nil, err
			}
		}
		out.Metric = append(out.Metric, one)
	}
	return out, p.err
}

// numberParser parses numbers, and keeps the first error.
type numberParser struct{ err error }

func (p *numberParser) parse(text string) float64 {
	v, err := strconv.ParseFloat(text, 64)
	if p.err == nil && err != nil {
		p.err = fmt.Errorf("%q is not a number", text)
	}
	return v
}

// histogram converts a classic or a native histogram, or one that is both.
func (m *pushedMetric) histogram() (*dto.Histogram, error) {
	var (
		p       numberParser
		classic = m.ClassicBuckets
		native  []nativeBucket
		err     error
	)
	isNative := bytes.HasPrefix(m.Buckets, []byte("["))
	switch {
	case isNative:
		err = json.Unmarshal(m.Buckets, &native)
	case m.Buckets != nil:
		err = json.Unmarshal(m.Buckets, &classic)
	}
	if err != nil {
		return nil, fmt.Errorf("read the buckets: %w", err)
	}
	count := p.parse(m.Count)
	h := &dto.Histogram{SampleSum: new(p.parse(m.Sum))}
	whole := isCount(count) && !slices.ContainsFunc(native, func(b nativeBucket) bool { return !isCount(b.count) })
	for _, text := range classic {
		whole = whole && isCount(p.parse(text))
	}
	if whole {
		h.SampleCount = new(uint64(count))
	} else {
		h.SampleCountFloat = &count
	}
	for bound, text := range classic {
		b, n := &dto.Bucket{UpperBound: new(p.parse(bound))}, p.parse(text)
		if whole {
			b.CumulativeCount = new(uint64(n))
		} else {
			b.CumulativeCountFloat = &n
		}
		h.Bucket = append(h.Bucket, b)
	}
	slices.SortFunc(h.Bucket, func(a, b *dto.Bucket) int { return cmp.Compare(a.GetUpperBound(), b.GetUpperBound()) })
	if m.ZeroThreshold != "" {
		h.ZeroThreshold = new(p.parse(m.ZeroThreshold))
	}
	if p.err != nil || !isNative {
		return h, p.err
	}
	h.Schema = m.Schema
	return h, addNativeBuckets(h, native)
}

// isCount reports whether an integer histogram can hold a number.
func isCount(v float64) bool { return v >= 0 && v < math.MaxInt64 && v == math.Trunc(v) }

// nativeBucket is a bucket of a native histogram. Its JSON is that of Prometheus' query API: a number that says which
// bounds are inclusive, and then the bounds and the count as strings.
type nativeBucket struct{ lower, upper, count float64 }

// UnmarshalJSON implements json.Unmarshaler.
func (b *nativeBucket) UnmarshalJSON(text []byte) error {
	var (
		inclusive           int
		lower, upper, count string
		p                   numberParser
	)
	if err := json.Unmarshal(text, &[]any{&inclusive, &lower, &upper, &count}); err != nil {
		return err
	}
	*b = nativeBucket{lower: p.parse(lower), upper: p.parse(upper), count: p.parse(count)}
	return p.err
}

// isZero reports whether this is the zero bucket, which is the only one that is symmetric.
func (b nativeBucket) isZero() bool { return b.lower == -b.upper }

// exponents returns the binary logarithms of the absolute values of the bounds, the one closer to zero first.
func (b nativeBucket) exponents() (inner, outer float64) {
	lower, upper := math.Log2(math.Abs(b.lower)), math.Log2(math.Abs(b.upper))
	return min(lower, upper), max(lower, upper)
}

// schemaOf derives the schema, which a Pushgateway does not show, from the width of the buckets. Without buckets it
// returns the highest, since only a change to a lower schema does not count as a counter reset.
func schemaOf(buckets []nativeBucket) int32 {
	schema := float64(histogram.ExponentialSchemaMax)
	for _, b := range buckets {
		if inner, outer := b.exponents(); !b.isZero() && !math.IsInf(inner, 0) && !math.IsInf(outer, 0) && outer > inner {
			schema = min(schema, math.Round(-math.Log2(outer-inner)))
		}
	}
	return int32(schema)
}

// index returns the index of the bucket in a schema.
func (b nativeBucket) index(schema int32) (int32, error) {
	inner, outer := b.exponents()
	index := math.Ldexp(outer, int(schema))
	if math.IsInf(outer, 1) { // The bucket for infinite observations follows the one with the largest float.
		index = math.Ldexp(inner, int(schema)) + 1
	}
	if off := math.Abs(index - math.Round(index)); math.IsNaN(off) || off > 1e-6 || b.lower >= b.upper || b.lower < 0 && b.upper > 0 {
		return 0, fmt.Errorf("the bucket from %s to %s is not one of schema %d",
			strconv.FormatFloat(b.lower, 'g', -1, 64), strconv.FormatFloat(b.upper, 'g', -1, 64), schema)
	}
	return int32(math.Round(index)), nil
}

// addNativeBuckets adds the buckets to h, as integers unless its count is a float.
func addNativeBuckets(h *dto.Histogram, buckets []nativeBucket) error {
	if h.Schema == nil {
		h.Schema = new(schemaOf(buckets))
	}
	if !histogram.IsExponentialSchema(h.GetSchema()) {
		return errors.New("the buckets are not those of an exponential schema")
	}
	var zero float64
	positive, negative := map[int32]float64{}, map[int32]float64{}
	for _, b := range buckets {
		if b.isZero() {
			zero, h.ZeroThreshold = b.count, &b.upper
			continue
		}
		index, err := b.index(h.GetSchema())
		if err != nil {
			return err
		}
		if b.upper > 0 {
			positive[index] += b.count
		} else {
			negative[index] += b.count
		}
	}
	var positiveCounts, negativeCounts []float64
	h.PositiveSpan, positiveCounts = spansOf(positive)
	h.NegativeSpan, negativeCounts = spansOf(negative)
	if len(positive)+len(negative) == 0 { // An empty span marks the histogram as native.
		h.PositiveSpan = []*dto.BucketSpan{{Offset: new(int32(0)), Length: new(uint32(0))}}
	}
	if h.SampleCountFloat != nil {
		h.ZeroCountFloat, h.PositiveCount, h.NegativeCount = &zero, positiveCounts, negativeCounts
	} else {
		h.ZeroCount, h.PositiveDelta, h.NegativeDelta = new(uint64(zero)), deltasOf(positiveCounts), deltasOf(negativeCounts)
	}
	return nil
}

// spansOf encodes counts by index as spans of consecutive indexes, and the counts in their order.
func spansOf(byIndex map[int32]float64) (spans []*dto.BucketSpan, counts []float64) {
	var next int32
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		if len(spans) == 0 || index != next {
			spans = append(spans, &dto.BucketSpan{Offset: new(index - next), Length: new(uint32(0))})
		}
		*spans[len(spans)-1].Length++
		counts, next = append(counts, byIndex[index]), index+1
	}
	return spans, counts
}

// deltasOf returns the difference of each count to the one before.
func deltasOf(counts []float64) (deltas []int64) {
	var previous int64
	for _, n := range counts {
		deltas, previous = append(deltas, int64(n)-previous), int64(n)
	}
	return deltas
}
