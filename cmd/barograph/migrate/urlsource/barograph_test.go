package urlsource

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

var lostSamples = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Always()})

// fakeBarograph adds the endpoints of Barograph to a fake. It downsamples after 30 days, and has the external label site="east".
type fakeBarograph struct {
	*fake
	t *testing.T
	// refusal is the text with which the chunk API responds with refusalStatus, unless that is 0.
	refusal       string
	refusalStatus int
	deniesConfig  bool
	lacks         coverage.Coverage
	warnings      []string
}

func (b *fakeBarograph) open(opts Options) *Source {
	server := httptest.NewServer(b)
	b.t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	require.NoError(b.t, err)

	opts.URL, opts.Client, opts.ReadChunks, opts.Policy = address, server.Client(), true, coverage.Import
	opts.Warn = func(text string) { b.warnings = append(b.warnings, text) }
	s, err := Open(b.t.Context(), opts)
	require.NoError(b.t, err)
	return s
}

func (b *fakeBarograph) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.lacks.SetHeaders(w.Header())
	switch path := r.URL.Path; {
	case path == "/api/v1/status/user":
		fmt.Fprint(w, `{"data": {"retention": {"rawSeconds": 2592000, "tiers": [{}]}}}`)
	case path == "/api/v1/status/config" && b.deniesConfig:
		w.WriteHeader(http.StatusForbidden)
	case path == "/api/v1/status/config":
		fmt.Fprint(w, `{"data": {"yaml": "global: {external_labels: {site: east}}"}}`)
	case path == api.ExportPath && b.refusalStatus != 0:
		http.Error(w, b.refusal, b.refusalStatus)
	case path == api.ExportPath:
		b.serveChunks(w, r.URL.Query())
	default:
		b.fake.ServeHTTP(w, r)
	}
}

func (b *fakeBarograph) serveChunks(w http.ResponseWriter, params url.Values) {
	millis := func(name string) int64 {
		t, err := time.Parse(time.RFC3339Nano, params.Get(name))
		assert.NoError(b.t, err)
		return t.UnixMilli()
	}
	shard, _ := strconv.ParseUint(params.Get("shard"), 10, 64)
	shards, _ := strconv.ParseUint(params.Get("shards"), 10, 64)
	var matchers labels.Selector
	if params.Has("match[]") {
		var err error
		matchers, err = parser.NewParser(parser.Options{}).ParseMetricSelector(params.Get("match[]"))
		assert.NoError(b.t, err)
	}

	var page []chunk.Series
	samples := 0
	found, _ := b.find(&prompb.Query{StartTimestampMs: millis("start"), EndTimestampMs: millis("end")})
	for _, one := range found {
		ls := series.FromLabels(nil, labelsOf(one.Labels))
		if uint64(ls.Fingerprint())>>48/(api.MaxExportShards/shards) != shard || !matchers.Matches(labelsOf(one.Labels)) {
			continue
		}
		chunks, err := chunk.FromSamples(samplesOf(one))
		assert.NoError(b.t, err)
		page, samples = append(page, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}), samples+len(one.Samples)
	}
	if samples > b.maxSamples {
		http.Error(w, "the series do not fit into one response", http.StatusUnprocessableEntity)
		return
	}

	var writer bundle.Writer
	for _, s := range slices.SortedFunc(slices.Values(page), chunk.CompareSeries) {
		assert.NoError(b.t, writer.Add(s))
	}
	body := writer.Finish(nil)
	w.Header().Set(api.ChecksumHeader, api.Checksum(body))
	_, _ = w.Write(body)
}

func TestChunksAreReadInPages(t *testing.T) {
	for name, maxSamples := range map[string]int{"one page": 1 << 30, "several shards": 300, "less than a series": 200} {
		t.Run(name, func(t *testing.T) {
			b := &fakeBarograph{fake: newFake(2, 1), t: t, lacks: lostSamples}
			b.maxSamples = maxSamples
			s := b.open(Options{})
			require.True(t, s.Coverage().Complete(), "probes do not count")

			b.requests.Store(0)
			b.requireAll(t, s)
			require.Zero(t, b.requests.Load(), "remote reads")
			require.Equal(t, lostSamples, s.Coverage())
			require.False(t, s.MissedWindows())
			require.Empty(t, b.warnings)

			for maxt, want := range map[int64]bool{oneDay.Mint - 1: false, oneDay.Maxt: true} {
				some, err := s.HasSamples(t.Context(), series.Span{Maxt: maxt})
				require.NoError(t, err)
				require.Equal(t, want, some)
			}
		})
	}
}

func TestRemoteReadReplacesChunks(t *testing.T) {
	isolated := coverage.Missing{Cause: coverage.Isolated}
	for name, c := range map[string]struct {
		source fakeBarograph
		opts   Options
		cause  coverage.Cause
	}{
		"earlier release":         {fakeBarograph{refusalStatus: http.StatusNotFound, lacks: lostSamples}, Options{}, coverage.Lost},
		"isolated node":           {fakeBarograph{refusalStatus: http.StatusServiceUnavailable, refusal: isolated.String()}, Options{}, coverage.Isolated},
		"unknown external labels": {fakeBarograph{deniesConfig: true, lacks: lostSamples}, Options{KeepExternalLabels: true}, coverage.Lost},
	} {
		t.Run(name, func(t *testing.T) {
			b := &c.source
			b.fake, b.t = newFake(2, 2), t
			s := b.open(c.opts)

			b.requireAll(t, s)
			require.True(t, s.Coverage().Has(c.cause))
			require.True(t, s.MissedWindows())
			require.Len(t, b.warnings, 1)
			require.Contains(t, b.warnings[0], "remote read leaves out deltas")
		})
	}
}

func TestOverloadedBarographIsNotReadByRemoteRead(t *testing.T) {
	b := &fakeBarograph{fake: newFake(1, 1), t: t}
	s := b.open(Options{})
	b.refusal, b.refusalStatus, s.retryTimeout = "the node is starting", http.StatusServiceUnavailable, time.Millisecond

	require.ErrorContains(t, s.Read(t.Context(), oneDay, discard), "the node is starting")
}

func TestChunksGetExternalLabelsAsByRemoteRead(t *testing.T) {
	inEast := [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchEqual, "site", "east")}}
	for name, c := range map[string]struct {
		opts         Options
		deniesConfig bool
		want         string
	}{
		"removed":              {Options{}, false, `{__name__="metric_0", pod="pod-0"}`},
		"kept":                 {Options{KeepExternalLabels: true}, false, `{__name__="metric_0", pod="pod-0", site="east"}`},
		"selected":             {Options{Selectors: inEast}, false, `{__name__="metric_0", pod="pod-0"}`},
		"without admin rights": {Options{}, true, `{__name__="metric_0", pod="pod-0"}`},
	} {
		t.Run(name, func(t *testing.T) {
			s := (&fakeBarograph{fake: newFake(1, 1), t: t, deniesConfig: c.deniesConfig}).open(c.opts)
			require.Contains(t, s.String(), chunkAPI)

			var got []string
			require.NoError(t, s.Read(t.Context(), oneDay, func(ls labels.Labels, _ []chunk.Chunk) error {
				got = append(got, ls.String())
				return nil
			}))
			require.Equal(t, c.want, strings.Join(got, " "))
		})
	}
}

func TestCoverageInTheTrailer(t *testing.T) {
	f := newFake(1, 1)
	f.respond = func(w http.ResponseWriter, body []byte) {
		coverage.Coverage{}.SetHeaders(w.Header())
		_, _ = w.Write(body)
		_ = http.NewResponseController(w).Flush()
		w.Header().Set(http.TrailerPrefix+coverage.Header, lostSamples.Summary())
	}

	s, err := f.open(t, Options{Policy: coverage.Import})
	require.NoError(t, err)
	f.requireAll(t, s)
	require.Equal(t, lostSamples, s.Coverage())

	s, err = f.open(t, Options{})
	require.NoError(t, err)
	require.ErrorAs(t, s.Read(t.Context(), oneDay, discard), new(*coverage.Error))
}
