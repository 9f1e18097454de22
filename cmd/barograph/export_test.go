package main

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// servingWithoutOwnMetrics starts a node that has only the samples of the test. The settings continue its configuration file.
func servingWithoutOwnMetrics(t *testing.T, settings string, args ...string) *process {
	t.Helper()
	file := filepath.Join(t.TempDir(), "barograph.yml")
	require.NoError(t, os.WriteFile(file, []byte("barograph:\n  self_scrape: {enabled: false}\n"+settings), 0o600))
	return serving(t, t.TempDir(), append(args, "--config.file="+file)...)
}

// prometheusOn starts a real Prometheus on a directory of blocks.
func prometheusOn(t *testing.T, dir string) *process {
	t.Helper()
	addr := loopback.Address()
	p := &process{t: t, log: &syncBuffer{}, url: "http://" + addr, client: &http.Client{Transport: &http.Transport{}, Timeout: patience}}
	p.cmd = exec.Command(testenv.Program(t, "prometheus"), "--config.file="+os.DevNull, "--web.listen-address="+addr,
		"--storage.tsdb.path="+dir, "--storage.tsdb.retention.time=10y", "--enable-feature=native-histograms")
	p.cmd.Stderr = p.log
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
		p.client.CloseIdleConnections()
	})
	require.Eventually(t, func() bool { return p.get("/-/ready") != "" }, patience, 5*time.Millisecond, "%s", p.log)
	return p
}

// rawSamples returns all samples of a node in the encoding of remote read, which has the bits of each value.
func (p *process) rawSamples() []byte {
	p.t.Helper()
	all := &prompb.LabelMatcher{Type: prompb.LabelMatcher_RE, Name: "__name__", Value: ".+"}
	request, err := (&prompb.ReadRequest{Queries: []*prompb.Query{{EndTimestampMs: time.Now().UnixMilli(), Matchers: []*prompb.LabelMatcher{all}}}}).Marshal()
	require.NoError(p.t, err)
	resp, err := p.client.Post(p.url+"/api/v1/read", "application/x-protobuf", bytes.NewReader(snappy.Encode(nil, request)))
	require.NoError(p.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(p.t, err)
	require.Equal(p.t, http.StatusOK, resp.StatusCode, "%s", body)
	body, err = snappy.Decode(nil, body)
	require.NoError(p.t, err)
	return body
}

// mustExport runs an export, and returns its output.
func mustExport(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errOut := do(append([]string{"export"}, args...)...)
	require.Zero(t, code, errOut)
	return out
}

// requireSameAnswer compares the values of two instant queries, apart from rounding.
func requireSameAnswer(t *testing.T, want, got []string, query string) {
	t.Helper()
	require.Len(t, got, len(want), query)
	for i := range want {
		if want[i] == got[i] {
			continue
		}
		a, _ := strconv.ParseFloat(want[i], 64)
		b, _ := strconv.ParseFloat(got[i], 64)
		require.InEpsilon(t, a, b, 1e-12, query)
	}
}

// killExportAfterOneBlock runs an export as a process, and kills it while it waits for its second response.
func killExportAfterOneBlock(t *testing.T, node *process, dir string) (proxyURL string) {
	t.Helper()
	address, err := url.Parse(node.url)
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(address)
	forward.Transport = node.client.Transport

	var requests atomic.Int64
	waiting := make(chan struct{})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.ExportPath && requests.Add(1) == 2 {
			close(waiting)
			<-r.Context().Done()
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	cmd := exec.Command(binary(t), "export", "--url="+proxy.URL, dir)
	require.NoError(t, cmd.Start())
	select {
	case <-waiting:
	case <-time.After(patience):
		t.Error("the export has not asked for a second day")
	}
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	return proxy.URL
}

// An export that was killed and resumed has exactly the node's samples, for Prometheus and for barograph import.
func TestExportOfRawSamples(t *testing.T) {
	const length, resetEvery = 2 * time.Hour, 111
	from := daysAgo(2).Add(-time.Hour)
	stale := math.Float64frombits(value.StaleNaN)
	odd := []float64{math.Float64frombits(0x7ff8_0000_dead_beef), math.Copysign(0, -1), math.Inf(-1), math.SmallestNonzeroFloat64, stale}
	counter := func(i int) float64 { return 0.1 * float64(i%resetEvery) }
	histograms := func(name string, sample func(t, i int64) prompb.Histogram) prompb.TimeSeries {
		s := every15s(from, length, counter, "__name__", name)
		for i, float := range s.Samples {
			s.Histograms = append(s.Histograms, sample(float.Timestamp, int64(i%resetEvery)))
		}
		s.Samples = nil
		return s
	}
	ended := every15s(from, length/2, counter, "__name__", "orders_total", "shop", "closed")
	ended.Samples[len(ended.Samples)-1].Value = stale

	source := servingWithoutOwnMetrics(t, "global: {external_labels: {site: east}}\n")
	source.remoteWrite(
		ended,
		every15s(from, length, counter, "__name__", "orders_total", "shop", "open"),
		every15s(from, length, counter, "__name__", "took_bucket", "le", "1"),
		every15s(from, length, func(i int) float64 { return odd[i%len(odd)] }, "__name__", "odd"),
		histograms("integer", func(t, i int64) prompb.Histogram {
			return prompb.FromIntHistogram(t, tsdbutil.GenerateTestHistogram(i))
		}),
		histograms("float", func(t, i int64) prompb.Histogram {
			return prompb.FromFloatHistogram(t, tsdbutil.GenerateTestFloatHistogram(i))
		}),
		histograms("custom", func(t, i int64) prompb.Histogram {
			return prompb.FromIntHistogram(t, tsdbutil.GenerateTestCustomBucketsHistogram(i))
		}),
	)

	dir := filepath.Join(t.TempDir(), "blocks")
	proxy := killExportAfterOneBlock(t, source, dir)
	out := mustExport(t, "--url="+proxy, dir)
	require.Contains(t, out, "resuming at "+daysAgo(2).Format(time.RFC3339))
	require.Contains(t, out, "Blocks: 2, samples: 3120.")
	require.NotContains(t, mustExport(t, "--url="+proxy, dir), "wrote block")

	t.Run("import", func(t *testing.T) {
		// Remote read adds the external label, which the blocks must not have.
		restored := servingWithoutOwnMetrics(t, "global: {external_labels: {site: east}}\n")
		restored.mustImport("--keep-bounds", dir)
		require.True(t, bytes.Equal(source.rawSamples(), restored.rawSamples()), "the samples differ")
		require.Empty(t, restored.valuesAt(`orders_total{site="east"}`, daysAgo(2)))
	})

	t.Run("Prometheus", func(t *testing.T) {
		prometheus := prometheusOn(t, dir)
		for _, query := range []string{
			`sort(orders_total)`, `count(orders_total)`, `sum(rate(orders_total[10m]))`, `sum(resets(orders_total[1h]))`,
			`took_bucket{le="1"}`, `count_over_time(odd[1h])`, `last_over_time(odd[1m])`,
			`histogram_count(integer)`, `histogram_sum(float)`, `histogram_count(rate(integer[5m]))`,
		} {
			for _, at := range []time.Time{daysAgo(2).Add(-10 * time.Minute), daysAgo(2).Add(2 * time.Minute)} {
				want := source.valuesAt(query, at)
				require.NotEmpty(t, want, query)
				requireSameAnswer(t, want, prometheus.valuesAt(query, at), query)
			}
		}
	})
}

func TestExportOfDownsampledDays(t *testing.T) {
	const peakAt, resetEvery = 2168, 1213
	source := servingWithoutOwnMetrics(t, "", "--storage.retention=30d,5m:1y", "--web.enable-admin-api")
	source.remoteWrite(
		every15s(daysAgo(40), 48*time.Hour, func(i int) float64 { return map[bool]float64{false: float64(i * i % 21), true: 99}[i == peakAt] }, "__name__", "degrees"),
		every15s(daysAgo(40), 48*time.Hour, func(i int) float64 { return float64(i % resetEvery) }, "__name__", "orders_total"),
		every15s(daysAgo(40), 48*time.Hour, func(int) float64 { return 1 }, "__name__", "up"),
	)
	resp, err := source.client.Post(source.url+"/api/v1/admin/storage/downsample", "", nil)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Less(t, resp.StatusCode, http.StatusMultipleChoices)

	dir := t.TempDir()
	require.Contains(t, mustExport(t, "--url="+source.url, dir), "All floats before "+daysAgo(30).Format(time.DateOnly))
	prometheus, at := prometheusOn(t, dir), daysAgo(39).Add(6*time.Hour)
	require.Equal(t, []string{"99"}, prometheus.valuesAt("max_over_time(degrees:window_max[1d])", at))
	for ours, theirs := range map[string]string{
		"degrees":                    "degrees",
		"min_over_time(degrees[1d])": "min_over_time(degrees:window_min[1d])",
		"avg_over_time(degrees[1d])": "sum_over_time(degrees:window_sum[1d]) / sum_over_time(degrees:window_count[1d])",
		"count_over_time(up[1d])":    "sum_over_time(up:window_count[1d])",
		"resets(orders_total[1d])":   "resets(orders_total[1d])",
	} {
		want := source.valuesAt(ours, at)
		require.NotEmpty(t, want, ours)
		requireSameAnswer(t, want, prometheus.valuesAt(theirs, at), theirs)
	}

	// The two extrapolate from different samples to the ends of the range.
	const increase = "increase(orders_total[1d])"
	want, _ := strconv.ParseFloat(source.valuesAt(increase, at)[0], 64)
	got, _ := strconv.ParseFloat(prometheus.valuesAt(increase, at)[0], 64)
	require.InEpsilon(t, want, got, 0.001)
}

func TestExportFollowsTheScope(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	code, _, errOut := do("token", "new", "--file="+token)
	require.Zero(t, code, errOut)
	source := servingWithoutOwnMetrics(t, fmt.Sprintf(`  access:
    anonymous: {roles: [write]}
    users: [{name: shop, token_file: %q, roles: [read], scope: {labels: {team: shop}}}]
`, token))
	one := func(int) float64 { return 1 }
	source.remoteWrite(
		every15s(daysAgo(1), time.Minute, one, "__name__", "up", "team", "shop"),
		every15s(daysAgo(1), time.Hour, one, "__name__", "up", "team", "bank"),
	)

	dir := t.TempDir()
	code, _, errOut = do("export", "--url="+source.url, dir)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "status 401")

	require.Contains(t, mustExport(t, "--url="+source.url, "--token-file="+token, dir), "Blocks: 1, samples: 4.")
	require.Contains(t, mustExport(t, "--url="+source.url, "--token-file="+token, `--match={team="bank"}`, t.TempDir()), "No samples were exported.")
}
