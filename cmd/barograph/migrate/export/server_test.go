package export

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// firstDay is the midnight at which the samples of the tests begin.
var firstDay = time.Date(2024, time.March, 1, 0, 0, 0, 0, time.UTC)

// store returns the chunks that it was given, which may be downsampled.
type store struct {
	queriertest.Mem
	series []chunk.Series
}

// add stores a series. With a width, it is downsampled.
func (s *store) add(t *testing.T, ls series.Labels, width time.Duration, samples []series.Sample) {
	t.Helper()
	var b chunk.Builder
	for _, sample := range samples {
		require.NoError(t, b.Append(sample))
	}
	chunks := b.Close(nil)
	if width > 0 {
		var err error
		chunks, err = chunk.Downsample(nil, chunks, width.Milliseconds())
		require.NoError(t, err)
	}
	added := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}
	i, _ := slices.BinarySearchFunc(s.series, added, chunk.CompareSeries)
	s.series = slices.Insert(s.series, i, added)
}

func (s *store) Select(_ context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	var found []chunk.Series
	for _, one := range s.series {
		one.Chunks = slices.DeleteFunc(slices.Clone(one.Chunks), func(c chunk.Chunk) bool { return c.MaxT < sel.Mint || c.MinT > sel.Maxt })
		if len(one.Chunks) > 0 && sel.Shards.Has(one.Fingerprint) && one.Labels.Matches(sel.Matchers) {
			found = append(found, one)
		}
	}
	return chunk.SetOf(found), nil
}

func (s *store) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	set, err := s.Select(ctx, sel)
	if err != nil || !set.Next() {
		return nil, err
	}
	return []string{"__name__"}, nil
}

// every returns samples at an interval from the first day on. The value is a function of the sample's number.
func every(interval, length time.Duration, value func(i int) float64) []series.Sample {
	samples := make([]series.Sample, length/interval)
	for i := range samples {
		samples[i] = series.Sample{T: firstDay.Add(time.Duration(i) * interval).UnixMilli(), V: value(i)}
	}
	return samples
}

// server is the API of a store. Its fields may be changed between runs.
type server struct {
	opts Options
	out  strings.Builder
	// user is the data of /api/v1/status/user.
	user string
	// intercept handles the requests for chunks if it is set.
	intercept func(w http.ResponseWriter, r *http.Request, next http.Handler)
	// lookupLacks is added to the responses with label names.
	lookupLacks coverage.Coverage
}

func serve(t *testing.T, data *store, days int) *server {
	t.Helper()
	engine, err := querier.New(data, querier.Options{})
	require.NoError(t, err)
	a, err := api.New(api.Options{Engine: engine})
	require.NoError(t, err)
	mux := http.NewServeMux()
	a.Register(mux.Handle, "")

	s := &server{user: "{}"}
	listener := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/api/v1/status/user":
			fmt.Fprintf(w, `{"status": "success", "data": %s}`, s.user)
		case r.URL.Path == api.ExportPath && s.intercept != nil:
			s.intercept(w, r, mux)
		case r.URL.Path == "/api/v1/labels":
			response := httptest.NewRecorder()
			r.Header.Del("Accept-Encoding")
			mux.ServeHTTP(response, r)
			s.lookupLacks.SetHeaders(w.Header())
			_, _ = response.Body.WriteTo(w)
		default:
			mux.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() {
		listener.Close()
		require.NoError(t, engine.Close())
	})
	address, err := url.Parse(listener.URL)
	require.NoError(t, err)
	s.opts = Options{
		Dir: t.TempDir(), URL: address, Client: listener.Client(), Out: &s.out, End: firstDay.AddDate(0, 0, days),
		Retry: backoff.Policy{Initial: time.Microsecond, Max: time.Microsecond},
	}
	return s
}

// blocksIn returns the paths of the blocks that have their final names.
func blocksIn(t *testing.T, dir string) (paths []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		if _, err := ulid.ParseStrict(e.Name()); err == nil {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// readBlocks has Prometheus read all blocks. A sample that is in two blocks is returned twice.
func readBlocks(t *testing.T, dir string) map[string][]series.Sample {
	t.Helper()
	all := map[string][]series.Sample{}
	for _, path := range blocksIn(t, dir) {
		block, err := tsdb.OpenBlock(nil, path, nil, nil)
		require.NoError(t, err)
		q, err := tsdb.NewBlockQuerier(block, block.MinTime(), block.MaxTime()-1)
		require.NoError(t, err)

		count := 0
		set := q.Select(t.Context(), true, nil, labels.MustNewMatcher(labels.MatchRegexp, "__name__", ".+"))
		for set.Next() {
			name := series.FromLabels(nil, set.At().Labels()).String()
			samples := samplesOf(t, set.At())
			all[name] = append(all[name], samples...)
			count += len(samples)
		}
		require.NoError(t, set.Err())
		require.EqualValues(t, count, block.Meta().Stats.NumSamples)
		require.NoError(t, q.Close())
		require.NoError(t, block.Close())
	}
	for _, samples := range all {
		slices.SortFunc(samples, func(a, b series.Sample) int { return int(a.T - b.T) })
	}
	return all
}

func samplesOf(t *testing.T, s promstorage.Series) (samples []series.Sample) {
	it := s.Iterator(nil)
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		sample := series.Sample{ST: it.AtST()}
		switch kind {
		case chunkenc.ValFloat:
			sample.T, sample.V = it.At()
		case chunkenc.ValHistogram:
			sample.T, sample.H = it.AtHistogram(nil)
		case chunkenc.ValFloatHistogram:
			sample.T, sample.FH = it.AtFloatHistogram(nil)
		}
		samples = append(samples, sample)
	}
	require.NoError(t, it.Err())
	return samples
}

// requireSamples compares samples bit for bit.
func requireSamples(t *testing.T, want, got []series.Sample, name string) {
	t.Helper()
	require.Len(t, got, len(want), name)
	for i := range want {
		same := want[i].T == got[i].T && math.Float64bits(want[i].V) == math.Float64bits(got[i].V) && series.CompareValues(want[i], got[i]) == 0
		require.True(t, same, "%s: want %+v, got %+v", name, want[i], got[i])
	}
}

func metric(name string) series.Labels { return series.FromStrings("__name__", name) }
