package api_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/series"
)

// These tests compare the bytes of large responses with those that Prometheus' encoders make of the same series.

// oddSeries is a series as Prometheus has it.
type oddSeries struct {
	labels  labels.Labels
	samples []series.Sample
}

var (
	oddNames  = []string{"a", "Upper", "job", "instance", "zone", "with.dot", "with:colon", "9digit", "üb", `quo"te`, "under_score"}
	oddValues = []string{"a", "ab", "b", "a\"b\\c\nd", "<é>&\t", strings.Repeat("x", 127), strings.Repeat("x", 128), strings.Repeat("long\\", 60)}
	oddFloats = []float64{0, math.Copysign(0, -1), 1, -1, 0.1, 123456789, 1e21, 1e-7, math.MaxFloat64, math.Inf(1), math.Inf(-1), math.NaN()}
	// oddExternalLabels lie before, between and after the names of the series, and collide with some of them.
	oddExternalLabels = []labels.Labels{labels.EmptyLabels(), labels.FromStrings("AA", "1", "instance", "ours", "k.k", "2", "zone", "3", "ÿ", "4")}
)

// oddStore returns a store with random series, and the series in the order of their labels. Each has three samples up to end.
func oddStore(t *testing.T, end int64, withHistograms bool) (*memory, []oddSeries) {
	rng := rand.New(rand.NewPCG(1, 2))
	var all []oddSeries
	for range 600 {
		b := labels.NewBuilder(labels.FromStrings("__name__", oddNames[rng.IntN(len(oddNames))]))
		for range rng.IntN(5) {
			b.Set(oddNames[rng.IntN(len(oddNames))], oddValues[rng.IntN(len(oddValues))])
		}

		s := oddSeries{labels: b.Labels()}
		for at := end - 2000; at <= end; at += 1000 {
			switch kind := rng.IntN(8); {
			case withHistograms && kind == 0:
				s.samples = append(s.samples, series.Sample{T: at, H: exponential()})
			case withHistograms && kind == 1:
				s.samples = append(s.samples, series.Sample{T: at, FH: custom()})
			default:
				s.samples = append(s.samples, series.Sample{T: at, V: oddFloats[rng.IntN(len(oddFloats))]})
			}
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b oddSeries) int { return labels.Compare(a.labels, b.labels) })
	all = slices.CompactFunc(all, func(a, b oddSeries) bool { return labels.Equal(a.labels, b.labels) })

	store := &memory{}
	for _, s := range all {
		store.add(t, s.labels, s.samples...)
	}
	return store, all
}

func serveWithExternalLabels(t *testing.T, store *memory, external labels.Labels) *server {
	return serve(t, store, func(o *api.Options) { o.ExternalLabels = func() labels.Labels { return external } })
}

func withExternalLabels(ls, external labels.Labels) []prompb.Label {
	b := labels.NewBuilder(external)
	ls.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return prompb.FromLabels(b.Labels(), nil)
}

var anyName = &prompb.LabelMatcher{Type: prompb.LabelMatcher_RE, Name: "__name__", Value: ".+"}

func TestFederationEqualsExpfmt(t *testing.T) {
	store, all := oddStore(t, time.Now().Add(-time.Second).UnixMilli(), false)
	slices.SortStableFunc(all, func(a, b oddSeries) int { return cmp.Compare(a.labels.Get("__name__"), b.labels.Get("__name__")) })

	for _, external := range oddExternalLabels {
		var families []*dto.MetricFamily
		for _, s := range all {
			name := s.labels.Get("__name__")
			if len(families) == 0 || families[len(families)-1].GetName() != name {
				families = append(families, &dto.MetricFamily{Name: &name, Type: dto.MetricType_UNTYPED.Enum()})
			}

			last := s.samples[len(s.samples)-1]
			m := &dto.Metric{TimestampMs: &last.T, Untyped: &dto.Untyped{Value: &last.V}}
			add := func(l labels.Label) { m.Label = append(m.Label, &dto.LabelPair{Name: &l.Name, Value: &l.Value}) }
			s.labels.DropReserved(func(name string) bool { return name == "__name__" }).Range(add)
			external.Range(func(l labels.Label) {
				if !s.labels.Has(l.Name) {
					add(l)
				}
			})
			if !s.labels.Has("instance") && !external.Has("instance") {
				add(labels.Label{Name: "instance"})
			}
			families[len(families)-1].Metric = append(families[len(families)-1].Metric, m)
		}

		server := serveWithExternalLabels(t, store, external)
		for _, format := range []string{"text/plain;version=0.0.4", "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"} {
			for _, escaping := range []string{"allow-utf-8", "underscores", "dots", "values"} {
				req, err := http.NewRequest(http.MethodGet, server.URL+"/federate?match[]="+q(`{__name__=~".+"}`), nil)
				require.NoError(t, err)
				req.Header.Set("Accept", format+";escaping="+escaping)
				resp := server.do(t, req)
				require.Contains(t, resp.Header.Get("Content-Type"), "escaping="+escaping)

				var want bytes.Buffer
				encoder := expfmt.NewEncoder(&want, expfmt.Format(resp.Header.Get("Content-Type")))
				for _, family := range families {
					require.NoError(t, encoder.Encode(family))
				}
				require.Equal(t, want.String(), resp.body, "%s, %s", format, escaping)
			}
		}
	}
}

// Lines of floats and the messages of histograms alternate within one name.
func TestFederationKeepsTheOrderOfTypes(t *testing.T) {
	store, now := &memory{}, time.Now().Add(-time.Second).UnixMilli()
	for i, sample := range []series.Sample{{V: 1}, {H: exponential()}, {V: 2}, {FH: custom()}, {V: 3}} {
		sample.T = now
		store.add(t, labels.FromStrings("__name__", "m", "instance", fmt.Sprint(i)), sample)
	}

	var starts []string
	for line := range strings.Lines(serve(t, store, nil).get(t, "/federate?match[]=m").body) {
		if !strings.HasPrefix(line, "m_bucket") {
			start, _, _ := strings.Cut(strings.TrimSpace(line), "} ")
			starts = append(starts, start)
		}
	}
	require.Equal(t, []string{
		"# TYPE m untyped", `m{instance="0"`, `m{instance="2"`,
		"# TYPE m histogram", `m_sum{instance="3"`, `m_count{instance="3"`,
		"# TYPE m untyped", `m{instance="4"`,
	}, starts)
}

func TestReadSamplesEqualPrompb(t *testing.T) {
	const end = 1000 // The times are negative, zero and positive.
	store, all := oddStore(t, end, true)
	for _, external := range oddExternalLabels {
		result := &prompb.QueryResult{}
		for _, s := range all {
			message := &prompb.TimeSeries{Labels: withExternalLabels(s.labels, external)}
			for _, sample := range s.samples {
				switch {
				case sample.H != nil:
					message.Histograms = append(message.Histograms, prompb.FromIntHistogram(sample.T, sample.H))
				case sample.FH != nil:
					message.Histograms = append(message.Histograms, prompb.FromFloatHistogram(sample.T, sample.FH))
				default:
					message.Samples = append(message.Samples, prompb.Sample{Timestamp: sample.T, Value: sample.V})
				}
			}

			// A histogram that follows another in a chunk is known to be no reset.
			for i := 1; i < len(s.samples); i++ {
				if kind := s.samples[i].Kind(); kind != series.Float && kind == s.samples[i-1].Kind() {
					at := slices.IndexFunc(message.Histograms, func(h prompb.Histogram) bool { return h.Timestamp == s.samples[i].T })
					message.Histograms[at].ResetHint = prompb.Histogram_NO
				}
			}
			result.Timeseries = append(result.Timeseries, message)
		}
		want, err := (&prompb.ReadResponse{Results: []*prompb.QueryResult{result, {}, result}}).Marshal()
		require.NoError(t, err)

		everything := readQuery(end-2000, end, anyName)
		resp := serveWithExternalLabels(t, store, external).read(t, &prompb.ReadRequest{
			Queries: []*prompb.Query{everything, readQuery(0, end, equal("__name__", "none")), everything},
		})
		got, err := snappy.Decode(nil, []byte(resp.body))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
	}
}

func TestReadChunksEqualPrompb(t *testing.T) {
	const end = 1000
	store, all := oddStore(t, end, false)
	for _, external := range oddExternalLabels {
		var want []byte
		for index := range int64(2) {
			for _, s := range all {
				c := chunkenc.NewXORChunk()
				appender, err := c.Appender()
				require.NoError(t, err)
				for _, sample := range s.samples {
					appender.Append(0, sample.T, sample.V)
				}

				message, err := (&prompb.ChunkedReadResponse{QueryIndex: index, ChunkedSeries: []*prompb.ChunkedSeries{{
					Labels: withExternalLabels(s.labels, external),
					Chunks: []prompb.Chunk{{MinTimeMs: end - 2000, MaxTimeMs: end, Type: prompb.Chunk_XOR, Data: c.Bytes()}},
				}}}).Marshal()
				require.NoError(t, err)
				want = binary.AppendUvarint(want, uint64(len(message)))
				want = binary.BigEndian.AppendUint32(want, crc32.Checksum(message, crc32.MakeTable(crc32.Castagnoli)))
				want = append(want, message...)
			}
		}

		everything := readQuery(end-2000, end, anyName)
		resp := serveWithExternalLabels(t, store, external).read(t, &prompb.ReadRequest{
			AcceptedResponseTypes: streamed, Queries: []*prompb.Query{everything, everything},
		})
		require.True(t, string(want) == resp.body)
	}
}

func TestListOfSeriesEqualsLabelsJSON(t *testing.T) {
	store, all := oddStore(t, 1000, false)
	var sorted []labels.Labels
	for _, s := range all {
		sorted = append(sorted, s.labels)
	}
	want, err := json.Marshal(sorted)
	require.NoError(t, err)

	resp := serve(t, store, nil).get(t, "/api/v1/series?start=0&end=1&match[]="+q(`{__name__=~".+"}`)+"&match[]=a")
	require.Equal(t, `{"status":"success","data":`+string(want)+`}`, resp.body)
}

// With a limit, the result of an instant query is a promql.Vector.
func TestTableEqualsVector(t *testing.T) {
	store, all := oddStore(t, 1000, true)
	server, path := serve(t, store, nil), "/api/v1/query?time=1&query="+q(`{__name__=~".+"}`)
	table := server.get(t, path).body
	require.Equal(t, len(all), strings.Count(table, `{"metric":`))
	require.Equal(t, server.get(t, path+"&limit=10000").body, table)
}

// Barograph reads a raw range itself, unless its engine leaves everything to Prometheus'.
func TestRawRangeEqualsPromQL(t *testing.T) {
	store, _ := oddStore(t, 10_000, true)
	stale := math.Float64frombits(value.StaleNaN)
	store.add(t, labels.FromStrings("__name__", "ended"), floats(8000, 1000, 1, stale, stale)...)
	store.add(t, labels.FromStrings("__name__", "ended", "kind", "histogram"),
		series.Sample{T: 8000, H: exponential()}, series.Sample{T: 9000, H: &histogram.Histogram{Sum: stale}})
	store.add(t, labels.FromStrings("__name__", "a", series.TemporalityLabel, series.Delta), floats(8000, 1000, 1, 2, 3)...)

	timings := regexp.MustCompile(`"timings":{[^}]*}`)
	for _, maxSamples := range []int{0, 300} {
		own := serveLimited(t, store, querier.Options{MaxSamples: maxSamples}, nil)
		plain := serveLimited(t, store, querier.Options{MaxSamples: maxSamples, Plain: true}, nil)
		for _, query := range []string{
			`{__name__=~".+"}[1m]`, `{__name__=~".+"}[2s]`, `{__name__=~".+"}[2001ms]`, `(a[1m])`, `a[1s] offset 1s`, `a[5s] @ 9`,
			`a[5s] @ 8 offset -1s`, `a[1m] @ end()`, `ended[1m]`, `ended[2s]`, `none[1m]`,
		} {
			path := "/api/v1/query?time=10&stats=true&query=" + q(query)
			want, got := plain.get(t, path), own.get(t, path)
			require.Equal(t, want.StatusCode, got.StatusCode, query)
			require.Equal(t, timings.ReplaceAllString(want.body, ""), timings.ReplaceAllString(got.body, ""), query)
		}
	}
}
