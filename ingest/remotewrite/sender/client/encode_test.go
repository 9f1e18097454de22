package client

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

var staleNaN = math.Float64frombits(value.StaleNaN)

// offline returns a client for tests that send nothing. external has alternating names and values.
func offline(t testing.TB, keys string, external ...string) *Client {
	c := configOf(t, keys, "")
	c.ExternalLabels = labels.FromStrings(external...)
	client, err := New(c, Options{})
	require.NoError(t, err)
	return client
}

func decodeV1(t testing.TB, body []byte) (m prompb.WriteRequest) {
	b, err := snappy.Decode(nil, body)
	require.NoError(t, err)
	require.NoError(t, m.Unmarshal(b))
	return m
}

func sampleLine(ls labels.Labels, s Sample) string {
	text := strconv.FormatFloat(s.V, 'g', -1, 64)
	switch {
	case s.H != nil:
		text = fmt.Sprintf("%#v", *s.H)
	case s.FH != nil:
		text = fmt.Sprintf("%#v", *s.FH)
	}
	if s.isStale() {
		text = strings.Replace(text, "NaN", "stale", 1)
	}
	if s.ST != 0 {
		text += fmt.Sprint(" since ", s.ST)
	}
	return fmt.Sprintf("%s @%d %s", ls, s.T, text)
}

func exemplarLine(ls, own labels.Labels, t int64, v float64) string {
	return fmt.Sprintf("%s # %s @%d %v", ls, own, t, v)
}

func metadataLine(ls labels.Labels, kind, help, unit string) string {
	return fmt.Sprintf("%s is %s %q %q", ls, kind, help, unit)
}

// decode returns the contents of a request as Prometheus' types read them, in the order in which receivers apply them.
func decode(t testing.TB, c *Config, body []byte) (lines []string) {
	if c.v2() {
		return decodeV2(t, body)
	}
	var scratch labels.ScratchBuilder
	for _, ts := range decodeV1(t, body).Timeseries {
		for i := 1; i < len(ts.Labels); i++ {
			require.Less(t, ts.Labels[i-1].Name, ts.Labels[i].Name)
		}
		ls := ts.ToLabels(&scratch, nil)
		for _, s := range ts.Samples {
			lines = append(lines, sampleLine(ls, Sample{T: s.Timestamp, V: s.Value}))
		}
		for _, h := range ts.Histograms {
			s := Sample{T: h.Timestamp, H: h.ToIntHistogram()}
			if h.IsFloatHistogram() {
				s.FH = h.ToFloatHistogram()
			}
			lines = append(lines, sampleLine(ls, s))
		}
		for _, x := range ts.Exemplars {
			lines = append(lines, exemplarLine(ls, x.ToExemplar(&scratch, nil).Labels, x.Timestamp, x.Value))
		}
	}
	return lines
}

func decodeV2(t testing.TB, body []byte) (lines []string) {
	b, err := snappy.Decode(nil, body)
	require.NoError(t, err)
	var m writev2.Request
	require.NoError(t, m.Unmarshal(b))
	require.Empty(t, m.Symbols[0])
	seen := map[string]bool{}
	for _, s := range m.Symbols {
		require.False(t, seen[s], s)
		seen[s] = true
	}
	var scratch labels.ScratchBuilder
	for _, ts := range m.Timeseries {
		require.NotEqual(t, len(ts.Samples) == 0, len(ts.Histograms) == 0, "a series has either floats or histograms")
		for i := 2; i < len(ts.LabelsRefs); i += 2 {
			require.Less(t, m.Symbols[ts.LabelsRefs[i-2]], m.Symbols[ts.LabelsRefs[i]])
		}
		ls, err := ts.ToLabels(&scratch, m.Symbols)
		require.NoError(t, err)
		for _, s := range ts.Samples {
			lines = append(lines, sampleLine(ls, Sample{T: s.Timestamp, ST: s.StartTimestamp, V: s.Value}))
		}
		for _, h := range ts.Histograms {
			s := Sample{T: h.Timestamp, ST: h.StartTimestamp, H: h.ToIntHistogram()}
			if h.IsFloatHistogram() {
				s.FH = h.ToFloatHistogram()
			}
			lines = append(lines, sampleLine(ls, s))
		}
		for _, x := range ts.Exemplars {
			own, err := x.ToExemplar(&scratch, m.Symbols)
			require.NoError(t, err)
			lines = append(lines, exemplarLine(ls, own.Labels, x.Timestamp, x.Value))
		}
		if d := ts.Metadata; d.Type != writev2.Metadata_METRIC_TYPE_UNSPECIFIED {
			lines = append(lines, metadataLine(ls, d.Type.String(), m.Symbols[d.HelpRef], m.Symbols[d.UnitRef]))
		}
	}
	return lines
}

func exponential(r *rand.Rand) *histogram.Histogram {
	h := &histogram.Histogram{
		CounterResetHint: histogram.CounterResetHint(r.IntN(4)), Schema: r.Int32N(13) - 4,
		ZeroThreshold: r.Float64(), ZeroCount: r.Uint64N(3), Count: r.Uint64(), Sum: r.NormFloat64(),
		PositiveSpans: []histogram.Span{{Offset: -3, Length: 1}, {Offset: 200, Length: r.Uint32N(100)}},
		NegativeSpans: []histogram.Span{{Length: 1}}, NegativeBuckets: []int64{7},
	}
	for range 1 + h.PositiveSpans[1].Length {
		h.PositiveBuckets = append(h.PositiveBuckets, r.Int64N(1000)-500)
	}
	return h
}

// custom returns a histogram with one observation in each bucket.
func custom(bounds ...float64) *histogram.Histogram {
	n := len(bounds) + 1
	h := &histogram.Histogram{
		Schema: histogram.CustomBucketsSchema, CustomValues: bounds, Count: uint64(n), Sum: 9,
		PositiveSpans: []histogram.Span{{Length: uint32(n)}}, PositiveBuckets: make([]int64, n),
		NegativeSpans: []histogram.Span{},
	}
	h.PositiveBuckets[0] = 1
	return h
}

func randomSample(r *rand.Rand, t int64, v2 bool) Sample {
	s := Sample{T: t, ST: r.Int64N(2) * (t - 5)}
	switch kind := r.IntN(8); {
	case kind == 0:
		s.H = exponential(r)
	case kind == 1:
		s.FH = exponential(r).ToFloat(nil)
	case kind == 2 && v2:
		s.H = custom(0.5, 2)
	case kind == 3:
		s.H = exponential(r)
		s.H.Sum = staleNaN
	default:
		s.V = []float64{0, math.Copysign(0, -1), math.NaN(), staleNaN, math.Inf(1), r.NormFloat64()}[r.IntN(6)]
	}
	return s
}

func TestPrometheusDecodesRandomRuns(t *testing.T) {
	for _, protocol := range []string{"", useV2} {
		c := offline(t, protocol+"send_exemplars: true\nsend_native_histograms: true")
		r := rand.New(rand.NewPCG(1, 2))
		for range 50 {
			var runs []Run
			var want []string
			samples := 0
			for range 1 + r.IntN(8) {
				// The lengths of the values need one, two and three bytes.
				ls := labels.FromStrings("__name__", "m"+strconv.Itoa(r.IntN(3)), "A", strings.Repeat("é", r.IntN(2)),
					"long", strings.Repeat("x", []int{0, 1, 119, 128, 17000}[r.IntN(5)]), "job", "m1").WithoutEmpty()
				run := Run{Series: c.Prepare(series.FromLabels(nil, ls))}
				first := []int64{-2, 1_800_000_000_000}[r.IntN(2)]
				for i := range 1 + r.Int64N(6) {
					s := randomSample(r, first+i, c.config.v2())
					run.Samples = append(run.Samples, s)
					if !c.config.v2() {
						s.ST = 0
					}
					want = append(want, sampleLine(ls, s))
					samples++
				}
				for range r.IntN(3) {
					own := labels.FromStrings("trace_id", strings.Repeat("a", r.IntN(130))).WithoutEmpty()
					x := frame.Exemplar{T: first, V: r.Float64(), Labels: series.FromLabels(nil, own)}
					run.Exemplars = append(run.Exemplars, x)
					want = append(want, exemplarLine(ls, own, x.T, x.V))
				}
				runs = append(runs, run)
			}
			req := c.encoders.encodeRuns(c.config, slices.Values(runs))
			require.Equal(t, want, decode(t, c.config, req.body))
			require.Equal(t, []int{samples, samples, 0}, []int{req.samples, req.wireSamples, req.omitted})
		}
	}
}

func TestWhatIsLeftOut(t *testing.T) {
	trace := []frame.Exemplar{{V: 1, Labels: series.FromStrings("id", "x")}}
	samples := []Sample{{T: 1, H: exponential(rand.New(rand.NewPCG(1, 1)))}, {T: 2, H: custom(1)}, {T: 3, V: 7}}
	for keys, want := range map[string]struct{ omitted, lines int }{
		"{}":                            {2, 1},
		"send_exemplars: true":          {2, 3},
		"send_native_histograms: true":  {1, 2},
		"convert_nhcb_to_classic: true": {1, 9},
		useV2:                           {0, 3},
		useV2 + "send_exemplars: true":  {0, 4},
	} {
		c := offline(t, keys)
		req := c.encoders.encodeRuns(c.config, slices.Values([]Run{
			{Series: c.Prepare(series.FromStrings("__name__", "a")), Samples: samples, Exemplars: trace},
			{Series: c.Prepare(series.FromStrings("__name__", "b")), Exemplars: trace},
		}))
		require.Equal(t, []int{want.omitted, 3 - want.omitted}, []int{req.omitted, req.samples}, keys)
		require.Len(t, decode(t, c.config, req.body), want.lines, keys)
	}

	r := newReceiver(t, respond(http.StatusNoContent, ""))
	c := r.client(t, configOf(t, "{}", ""), Options{})
	res, err := c.Send(t.Context(), slices.Values([]Run{{Series: c.Prepare(series.FromStrings("__name__", "a")), Samples: samples[:2]}}))
	require.NoError(t, err)
	require.Equal(t, Result{Omitted: 2}, res)
	require.Empty(t, r.all())
}

func TestInlineMetadata(t *testing.T) {
	c := offline(t, useV2)
	for _, kind := range metricTypes[1:] {
		runs := threeSamples(c)
		runs[0].Metadata = &frame.Metadata{Type: string(kind), Help: "bad \xff byte", Unit: "seconds"}
		require.Contains(t, decode(t, c.config, c.encoders.encodeRuns(c.config, slices.Values(runs)).body),
			metadataLine(labels.FromStrings("__name__", "up"), writev2.FromMetadataType(kind).String(), "bad \uFFFD byte", "seconds"))
	}
}

func TestPrepare(t *testing.T) {
	external := []string{"A", "first", "empty", "", "job", "external", "site", "a", "zone", "last"}
	const merged = `{A="first", __name__="up", job="node", site="a", team="x", zone="last"}`
	for rules, want := range map[string]string{
		"[]": merged,
		"[{action: keep, source_labels: [site], regex: a}]":                                        merged,
		"[{action: drop, source_labels: [site], regex: a}]":                                        "",
		"[{action: labeldrop, regex: '.*'}]":                                                       "",
		"[{action: labelkeep, regex: 'job|site'}, {source_labels: [job], target_label: __name__}]": `{__name__="node", job="node", site="a"}`,
	} {
		c := offline(t, "write_relabel_configs: "+rules, external...)
		stored := series.FromStrings("__name__", "up", "job", "node", "team", "x")
		s := c.Prepare(stored)
		clear(stored)
		if want == "" {
			require.Nil(t, s, rules)
			continue
		}
		require.Equal(t, "up", s.Name())
		require.Equal(t, []string{want + " @1 0"}, decode(t, c.config, c.encoders.encodeRuns(c.config, slices.Values([]Run{{Series: s, Samples: []Sample{{T: 1}}}})).body))
	}
}

func TestConvertToClassic(t *testing.T) {
	for _, protocol := range []string{"", useV2} {
		r := newReceiver(t, respond(http.StatusNoContent, "", samplesWritten, "1000"))
		c := r.client(t, configOf(t, protocol+"convert_nhcb_to_classic: true\nsend_exemplars: true", ""), Options{})
		s := c.Prepare(series.FromStrings("__name__", "h", "z", "z"))
		short := strings.NewReplacer(`{__name__="h`, "", `", le="`, " ", `", z="z"}`, "")
		send := func(run Run) string {
			run.Series = s
			res, err := c.Send(t.Context(), slices.Values([]Run{run}))
			require.NoError(t, err)
			require.Equal(t, Result{Written: len(run.Samples)}, res)
			all := r.all()
			return short.Replace(strings.Join(decode(t, c.config, all[len(all)-1].body), "; "))
		}
		require.Equal(t, `_bucket 1.0 @1 1; _bucket 1.0 @2 1; _bucket +Inf @1 2; _bucket +Inf @2 2; _bucket +Inf # {id="x"} @2 1.5; `+
			`_count @1 2; _count @2 2; _sum @1 9; _sum @2 9`, send(Run{
			Samples:   []Sample{{T: 1, H: custom(1)}, {T: 2, FH: custom(1).ToFloat(nil)}},
			Exemplars: []frame.Exemplar{{V: 1.5, Labels: series.FromStrings("id", "x")}},
		}))
		require.Equal(t, "_bucket 1.0 @3 stale; _bucket 2.5 @3 1; _bucket +Inf @3 2; _count @3 2; _sum @3 9",
			send(Run{Samples: []Sample{{T: 3, H: custom(2.5)}}}), "the buckets change")
		require.Equal(t, "_bucket 2.5 @4 stale; _bucket +Inf @4 stale; _count @4 stale; _sum @4 stale",
			send(Run{Samples: []Sample{{T: 4, H: &histogram.Histogram{Sum: staleNaN}}}}), "the series ends")
		require.Equal(t, " @5 7; _bucket +Inf @6 1; _count @6 1; _sum @6 9; _bucket +Inf @7 stale; _count @7 stale; _sum @7 stale;  @7 8;  @8 stale",
			send(Run{Samples: []Sample{{T: 5, V: 7}, {T: 6, H: custom()}, {T: 7, V: 8}, {T: 8, V: staleNaN}}}), "the type changes")
	}
}

func TestBucketLabelIsSortedIn(t *testing.T) {
	c := offline(t, "{}")
	prepare := func(ss ...string) wireLabels { return c.Prepare(series.FromStrings(ss...)).labels }
	want := prepare("__name__", "h_bucket", "job", "j", "le", "1.0")
	require.Equal(t, want, prepare("__name__", "h", "job", "j").bucket(1))
	require.Equal(t, want, prepare("__name__", "h", "job", "j", "le", "old").bucket(1))
}

func BenchmarkEncode(b *testing.B) {
	for name, keys := range map[string]string{"1.0": "{}", "2.0": useV2} {
		c := offline(b, keys, "site", "frankfurt")
		runs := make([]Run, 2000)
		for i := range runs {
			ls := series.FromStrings("__name__", fmt.Sprint("node_metric_total_", i/20%50), "cpu", strconv.Itoa(i%20),
				"instance", fmt.Sprintf("host-%d.example.com:9100", i/1000), "job", "node", "mode", "idle")
			runs[i] = Run{Series: c.Prepare(ls), Samples: []Sample{{T: 1_800_000_000_000, V: float64(i * i)}}}
		}
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.encoders.encodeRuns(c.config, slices.Values(runs))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(runs)), "ns/sample")
		})
	}
}
