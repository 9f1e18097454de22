package urlsource

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const minute = int64(time.Minute / time.Millisecond)

// oneDay is the time in which each series of a fake has a sample every five minutes.
var oneDay = series.Span{Mint: 100 * maxWindow, Maxt: 101*maxWindow - 1}

// fake is a server with remote read and the label API.
type fake struct {
	series []labels.Labels
	// samplesOnly makes it respond as Cortex does.
	samplesOnly           bool
	maxSeries, maxSamples int
	// maxBytes, if set, is the size above which it responds with 413, as the query-frontend of Mimir does.
	maxBytes int
	// respond may send a response of remote read in another way.
	respond  func(w http.ResponseWriter, body []byte)
	requests atomic.Int64
}

func newFake(metrics, instances int) *fake {
	f := &fake{maxSeries: 1 << 30, maxSamples: 1 << 30}
	for m := range metrics {
		for i := range instances {
			f.series = append(f.series, labels.FromStrings(nameLabel, fmt.Sprint("metric_", m), "pod", fmt.Sprint("pod-", i)))
		}
	}
	return f
}

func (f *fake) open(t *testing.T, opts Options) (*Source, error) {
	t.Helper()
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	require.NoError(t, err)
	opts.URL, opts.Client = address, server.Client()
	return Open(t.Context(), opts)
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, listsValues := strings.CutPrefix(strings.TrimSuffix(r.URL.Path, "/values"), "/api/v1/label/")
	listed := map[string]bool{}
	switch {
	case r.URL.Path == readPath:
		f.serveRead(w, r)
		return
	case r.URL.Path == "/api/v1/labels":
		listed["pod"] = true
	case listsValues:
		for _, ls := range f.series {
			listed[ls.Get(name)] = true
		}
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"data": slices.Collect(maps.Keys(listed))})
}

func (f *fake) serveRead(w http.ResponseWriter, r *http.Request) {
	f.requests.Add(1)
	compressed, _ := io.ReadAll(r.Body)
	encoded, _ := snappy.Decode(nil, compressed)
	var request prompb.ReadRequest
	if err := request.Unmarshal(encoded); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	found, samples := f.find(request.Queries[0])
	switch {
	case len(found) > f.maxSeries:
		http.Error(w, "the query exceeded the maximum number of series", http.StatusUnprocessableEntity)
		return
	case samples > f.maxSamples:
		http.Error(w, "exceeded sample limit", http.StatusBadRequest)
		return
	}

	var body []byte
	if f.samplesOnly {
		w.Header().Set("Content-Type", "application/x-protobuf")
		encoded, _ = (&prompb.ReadResponse{Results: []*prompb.QueryResult{{Timeseries: found}}}).Marshal()
		body = snappy.Encode(nil, encoded)
	} else {
		w.Header().Set("Content-Type", "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse")
		body = framesOf(found)
	}
	if f.maxBytes > 0 && len(body) > f.maxBytes {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		return
	}
	if f.respond != nil && len(found) > 0 {
		f.respond(w, body)
		return
	}
	_, _ = w.Write(body)
}

func (f *fake) find(q *prompb.Query) (found []*prompb.TimeSeries, samples int) {
	var matchers []*labels.Matcher
	for _, m := range q.Matchers {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchType(m.Type), m.Name, m.Value))
	}
	for _, ls := range f.series {
		if !labels.Selector(matchers).Matches(ls) {
			continue
		}
		one := &prompb.TimeSeries{Labels: prompb.FromLabels(ls, nil)}
		for t := oneDay.Mint; t <= oneDay.Maxt; t += 5 * minute {
			if q.StartTimestampMs <= t && t <= q.EndTimestampMs {
				one.Samples = append(one.Samples, prompb.Sample{Timestamp: t, Value: float64(t / minute)})
			}
		}
		if len(one.Samples) > 0 {
			found, samples = append(found, one), samples+len(one.Samples)
		}
	}
	return found, samples
}

// framesOf encodes each series as one frame with one chunk.
func framesOf(all []*prompb.TimeSeries) (frames []byte) {
	for _, one := range all {
		c := chunkenc.NewXORChunk()
		appender, _ := c.Appender()
		for _, s := range one.Samples {
			appender.Append(0, s.Timestamp, s.Value)
		}
		message, _ := (&prompb.ChunkedReadResponse{ChunkedSeries: []*prompb.ChunkedSeries{{Labels: one.Labels, Chunks: []prompb.Chunk{{
			MinTimeMs: one.Samples[0].Timestamp, MaxTimeMs: one.Samples[len(one.Samples)-1].Timestamp, Type: prompb.Chunk_XOR, Data: c.Bytes(),
		}}}}}).Marshal()
		frames = appendFrame(frames, message)
	}
	return frames
}

func appendFrame(dst, message []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(message)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(message, castagnoli))
	return append(dst, message...)
}

// requireAll checks that a source yields exactly the samples of the fake.
func (f *fake) requireAll(t *testing.T, s *Source) {
	t.Helper()
	got := map[string]map[int64]float64{}
	require.NoError(t, s.Read(t.Context(), oneDay, func(ls labels.Labels, chunks []chunk.Chunk) error {
		if got[ls.String()] == nil {
			got[ls.String()] = map[int64]float64{}
		}
		it := chunk.NewIterator(chunks)
		for it.Next() != chunkenc.ValNone {
			at, v := it.At()
			got[ls.String()][at] = v
		}
		return it.Err()
	}))

	want := map[int64]float64{}
	for at := oneDay.Mint; at <= oneDay.Maxt; at += 5 * minute {
		want[at] = float64(at / minute)
	}
	require.Len(t, got, len(f.series))
	for _, ls := range f.series {
		require.Equal(t, want, got[ls.String()], ls.String())
	}
}
