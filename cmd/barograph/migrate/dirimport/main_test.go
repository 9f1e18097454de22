//go:build !race

package dirimport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	minute = int64(60_000)
	hour   = 60 * minute
)

// march returns midnight of a day in March 2024.
func march(day int) int64 { return time.Date(2024, 3, day, 0, 0, 0, 0, time.UTC).UnixMilli() }

// samples are values by series and time.
type samples map[string]map[int64]float64

func (s samples) put(ls series.Labels, t int64, v float64) {
	if s[ls.String()] == nil {
		s[ls.String()] = map[int64]float64{}
	}
	s[ls.String()][t] = v
}

// fakeServer records what an import sends.
type fakeServer struct {
	t        *testing.T
	target   bulk.Target
	foreign  bool                              // It is not a Barograph.
	receive  func([]chunk.Series) (status int) // may be nil; 0 accepts the bundle
	bounds   map[string][]string               // by selector
	bundles  [][]chunk.Series
	writes   []*writev2.Request
	catalogs []*catalog.Catalog
	added    catalog.Added
	output   bytes.Buffer // of the last import
	mu       sync.Mutex
}

func newFakeServer(t *testing.T) *fakeServer {
	return &fakeServer{t: t, target: bulk.Target{Newest: math.MaxInt64, Retention: "100y"}}
}

func (f *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	var response any
	switch {
	case f.foreign:
		http.NotFound(w, r)
		return
	case r.URL.Path == catalog.Path:
		cat, err := catalog.Decode(body)
		assert.NoError(f.t, err)
		if f.catalogs, response = append(f.catalogs, cat), f.added; len(cat.RuleGroups) == 0 {
			response = catalog.Added{}
		}
	case r.Method == http.MethodGet:
		response = map[string]any{"data": f.target}
	default:
		all, err := bundle.Decode(body, nil)
		assert.NoError(f.t, err)
		assert.Empty(f.t, f.catalogs, "catalogs come after the samples")
		if f.receive != nil {
			if status := f.receive(all); status != 0 {
				http.Error(w, "no", status)
				return
			}
		}
		var result bulk.Result
		for _, s := range all {
			for _, c := range s.Chunks {
				result.Samples += int64(c.Samples)
			}
		}
		f.bundles, response = append(f.bundles, all), map[string]any{"data": result}
	}
	assert.NoError(f.t, json.NewEncoder(w).Encode(response))
}

func (f *fakeServer) run(opts Options, paths ...string) error {
	return f.runContext(f.t.Context(), opts, paths...)
}

func (f *fakeServer) runContext(ctx context.Context, opts Options, paths ...string) error {
	server := httptest.NewServer(f)
	defer server.Close()
	base, err := url.Parse(server.URL)
	require.NoError(f.t, err)
	f.output.Reset()
	opts.Paths, opts.Out, opts.Err = paths, &f.output, &f.output
	opts.Server = Server{
		URL: base, Client: server.Client(),
		Write: func(_ context.Context, request migrate.WriteRequest) error {
			body, err := request.Marshal()
			require.NoError(f.t, err)
			f.writes = append(f.writes, &writev2.Request{})
			return f.writes[len(f.writes)-1].Unmarshal(body)
		},
		LabelValues: func(_ context.Context, _, selector string) ([]string, error) { return f.bounds[selector], nil },
	}
	return Run(ctx, opts)
}

// received returns the samples of all bundles. It fails if chunks overlap, or a series came twice for the same day.
func (f *fakeServer) received() samples {
	got := samples{}
	days := map[string]map[series.Span]bool{}
	for _, all := range f.bundles {
		for _, s := range all {
			require.False(f.t, chunk.AnyOverlap(s.Chunks), "%s", s.Labels)
			name, day := s.Labels.String(), dayOf(s.Chunks[0].MinT)
			if days[name] == nil {
				days[name] = map[series.Span]bool{}
			}
			require.False(f.t, days[name][day], "%s came twice", name)
			days[name][day] = true
			it := chunk.NewIterator(s.Chunks)
			for it.Next() != chunkenc.ValNone {
				t, v := it.At()
				got.put(s.Labels, t, v)
			}
			require.NoError(f.t, it.Err())
		}
	}
	return got
}

// spans returns the time range of each bundle.
func (f *fakeServer) spans() (spans []series.Span) {
	for _, all := range f.bundles {
		var extents []extent
		for _, s := range all {
			extents = append(extents, extent{Mint: s.Chunks[0].MinT, Maxt: s.Chunks[len(s.Chunks)-1].MaxT})
		}
		spans = append(spans, total(extents).Span)
	}
	return spans
}

// steady is a series with a sample at regular intervals, by default every ten minutes.
type steady struct {
	labels            []string
	from, until, step int64
}

func (s steady) each(visit func(t int64, v float64)) {
	for t := s.from; t < s.until; t += cmp.Or(s.step, 10*minute) {
		visit(t, float64(t/minute%1009))
	}
}

func samplesOf(all ...steady) samples {
	want := samples{}
	for _, s := range all {
		ls := series.FromStrings(s.labels...)
		s.each(func(t int64, v float64) { want.put(ls, t, v) })
	}
	return want
}

func named(metric string, more ...string) []string {
	return append([]string{"__name__", metric}, more...)
}

// writeBlock has Prometheus write a block, and returns its path.
func writeBlock(t *testing.T, dir string, all ...steady) string {
	t.Helper()
	w, err := tsdb.NewBlockWriter(promslog.NewNopLogger(), dir, 1000*hour)
	require.NoError(t, err)
	app := w.Appender(t.Context())
	for _, s := range all {
		s.each(func(at int64, v float64) {
			_, err := app.Append(0, labels.FromStrings(s.labels...), at, v)
			require.NoError(t, err)
		})
	}
	require.NoError(t, app.Commit())
	id, err := w.Flush(t.Context())
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return filepath.Join(dir, id.String())
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, change(b), 0o600))
}

// addThanos adds a section to the meta.json of a block.
func addThanos(t *testing.T, block, section string) {
	t.Helper()
	edit(t, filepath.Join(block, "meta.json"), func(b []byte) []byte { return append([]byte(`{"thanos": `+section+`,`), b[1:]...) })
}
