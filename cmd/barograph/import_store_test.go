package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// readOnly makes a folder and everything in it read-only, and returns its content.
func readOnly(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if t.Cleanup(func() { _ = os.Chmod(path, info.Mode()|0o700) }); d.IsDir() {
			all[path] = fmt.Sprint(info.ModTime())
			return os.Chmod(path, 0o500)
		}
		text, err := os.ReadFile(path)
		all[path] = fmt.Sprint(info.ModTime(), string(text))
		return errors.Join(err, os.Chmod(path, 0o400))
	}))
	return all
}

// All samples of a node are sent to another one, in several requests if necessary. Rejected samples are reported.
func TestImportDataDirectory(t *testing.T) {
	testenv.NoRace(t)
	dir := t.TempDir()
	from := serving(t, dir)
	now := time.Now().UnixMilli()
	sent := []prompb.TimeSeries{
		{Labels: []prompb.Label{{Name: "__name__", Value: "long"}}, Samples: make([]prompb.Sample, migrate.MaxSamplesSent+10)},
		{Labels: []prompb.Label{{Name: "__name__", Value: "some"}, {Name: "a", Value: "b"}}, Samples: []prompb.Sample{{Timestamp: now, Value: 7}}},
		{Labels: []prompb.Label{{Name: "__name__", Value: "h"}}, Histograms: []prompb.Histogram{
			prompb.FromIntHistogram(now, tsdbutil.GenerateTestHistogram(3)),
			prompb.FromFloatHistogram(now+1, tsdbutil.GenerateTestFloatHistogram(4)),
		}},
	}
	for i := range sent[0].Samples {
		sent[0].Samples[i] = prompb.Sample{Timestamp: now - int64(i)*100, Value: float64(i)}
	}
	node := from.destination()
	require.NoError(t, node.Write(t.Context(), sent))
	symbols := writev2.NewSymbolTable()
	require.NoError(t, node.Send(t.Context(), &writev2.Request{
		Timeseries: []writev2.TimeSeries{{
			LabelsRefs: symbols.SymbolizeLabels(labels.FromStrings("__name__", "started_total"), nil),
			Samples:    []writev2.Sample{{StartTimestamp: now - 5000, Timestamp: now, Value: 3}},
			Exemplars:  []writev2.Exemplar{{LabelsRefs: symbols.SymbolizeLabels(labels.FromStrings("trace", "abc"), nil), Value: 2, Timestamp: now}},
			Metadata:   writev2.Metadata{Type: writev2.Metadata_METRIC_TYPE_COUNTER, HelpRef: symbols.Symbolize("What has started.")},
		}},
		Symbols: symbols.Symbols(),
	}))
	queries := []string{"count_over_time(long[1d])", "sum_over_time(long[1d])", "some", "count_over_time(h[1d])", "sum_over_time(h[1d])"}
	ask := func(p *process) (answers []string) {
		for _, q := range queries {
			code, out, errOut := do("query", "instant", "--url="+p.url, "--format=json", "--time="+time.UnixMilli(now+1).UTC().Format(time.RFC3339Nano), q)
			require.Zero(t, code, errOut)
			require.Contains(t, out, "metric", q)
			answers = append(answers, out)
		}
		node := p.destination()
		client, err := node.Client.Prometheus()
		require.NoError(t, err)
		metadata, err := v1.NewAPI(client).Metadata(t.Context(), "started_total", "")
		require.NoError(t, err)
		require.Len(t, metadata["started_total"], 1)
		exemplars, err := v1.NewAPI(client).QueryExemplars(t.Context(), "started_total", time.UnixMilli(now-1), time.UnixMilli(now+1))
		require.NoError(t, err)
		require.Len(t, exemplars, 1)
		return append(answers, fmt.Sprint(metadata, exemplars))
	}
	had := ask(from)

	restored := t.TempDir()
	to := serving(t, restored)
	code, _, errOut := do("import", "--url="+to.url, dir)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "in use by another process")
	from.signal(syscall.SIGTERM)
	require.Zero(t, from.exit())
	before := readOnly(t, dir)
	code, out, errOut := do("import", "--url="+to.url, dir)
	require.Zero(t, code, errOut)
	require.Regexp(t, `sent \d{5} samples`, out)
	require.Equal(t, had, ask(to))
	code, _, errOut = do("import", "--url="+to.url, dir)
	require.Zero(t, code, errOut, "it may be sent again")
	require.Equal(t, before, readOnly(t, dir), "the data directory is not changed")

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	code, _, errOut = do("import", "--url="+other.URL, dir)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "does not accept chunks")
	code, _, errOut = do("import", "--url="+to.url, t.TempDir())
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "is not a data directory")

	to.signal(syscall.SIGTERM)
	require.Zero(t, to.exit())
	db, err := storage.Open(restored, storage.Options{})
	require.NoError(t, err)
	defer db.Close()
	set, err := db.Select(t.Context(), series.Selector{
		Mint: now, Maxt: now, Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "started_total")},
	})
	require.NoError(t, err)
	defer set.Close()
	require.True(t, set.Next())
	it := chunk.NewIterator(set.At().Chunks)
	require.Equal(t, chunkenc.ValFloat, it.Next())
	require.Equal(t, series.Sample{ST: now - 5000, T: now, V: 3}, it.Sample())
}
