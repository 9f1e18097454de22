//go:build !race

package e2e

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/compare"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	comparedInterval = 15 * time.Second
	comparedRules    = `
groups:
- name: compared
  rules:
  - {record: a, expr: 'sum(rate(requests_total[5m]))'}
  - {record: b, expr: 'increase(requests_total[10m])'}
  - {record: c, expr: 'max_over_time(temperature[10m])'}
  - {record: d, expr: 'quantile_over_time(0.5, temperature[10m])'}
  - {record: e, expr: 'histogram_quantile(0.9, sum by (le) (rate(latency_bucket[5m])))'}
  - {record: f, expr: 'latency_bucket{le="1"}'}
  - {record: g, expr: 'count(up)'}
  - {record: h, expr: 'scalar(sum(temperature))'}
  - {record: i, expr: 'topk(1, up)'}
  - {record: j, expr: 'sizes'}
  - {alert: Down, expr: 'absent(up{instance="ended"})'}
`
	comparedDashboard = `{"panels": [{"title": "Requests", "targets": [{"expr": "rate(requests_total{instance=~\"$instance\"}[$__rate_interval])"}]}]}`
	oddValue          = "a \"b\" \\ \n é"
)

// comparedServers is a source and a node. Their history lasts four hours around a midnight, and is old enough to be downsampled.
type comparedServers struct {
	t            *testing.T
	dir          string
	source, node string
	victoria     bool
	start, end   time.Time
}

func startCompared(t *testing.T, program string, sourceArgs ...string) *comparedServers {
	path := testenv.Program(t, program)
	midnight := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -5)
	s := &comparedServers{
		t: t, source: loopback.Address(), node: loopback.Address(), victoria: program == "victoria-metrics",
		start: midnight.Add(-2 * time.Hour), end: midnight.Add(2 * time.Hour),
		dir: writeFiles(t, map[string]string{
			"prometheus.yml": "global: {external_labels: {region: eu}}\nstorage: {tsdb: {out_of_order_time_window: 10d}}\n",
			"rules.yml":      comparedRules, "dashboard.json": comparedDashboard,
		}),
	}

	args := []string{
		"--config.file=" + s.file("prometheus.yml"), "--storage.tsdb.path=" + s.file("source"), "--web.listen-address=" + s.source,
		"--web.enable-remote-write-receiver", "--enable-feature=native-histograms",
	}
	ready := "/-/ready"
	if s.victoria {
		args, ready = []string{"-storageDataPath=" + s.file("source"), "-httpListenAddr=" + s.source}, "/health"
	}
	launch(t, "http://"+s.source+ready, s.file("source.log"), path, append(args, sourceArgs...)...)
	barograph(t, s.file("node"), s.node, "--storage.retention=1d,5m:1y", "--web.enable-admin-api")
	return s
}

func (s *comparedServers) file(name string) string { return filepath.Join(s.dir, name) }

// series returns a series with a sample at each interval of the history.
func (s *comparedServers) series(valueAt func(i int) float64, metric string, more ...string) prompb.TimeSeries {
	ts := prompb.TimeSeries{Labels: prompb.FromLabels(labels.FromStrings(append([]string{"__name__", metric}, more...)...), nil)}
	for at := s.start; !at.After(s.end); at = at.Add(comparedInterval) {
		ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: at.UnixMilli(), Value: valueAt(len(ts.Samples))})
	}
	return ts
}

func alwaysOne(int) float64      { return 1 }
func noisyGauge(i int) float64   { return 20 + math.Sin(float64(i*i)) }
func noisyCounter(i int) float64 { return 10*float64(i) + noisyGauge(i) }

// history returns the usual series, with one spelling of a bucket bound.
func (s *comparedServers) history(bound string) []prompb.TimeSeries {
	ended := s.series(alwaysOne, "up", "instance", "ended")
	ended.Samples = ended.Samples[:len(ended.Samples)/3]
	ended.Samples[len(ended.Samples)-1].Value = math.Float64frombits(value.StaleNaN)
	all := []prompb.TimeSeries{
		ended,
		s.series(alwaysOne, "up", "instance", "a"),
		s.series(alwaysOne, "up", "instance", "b"),
		s.series(noisyCounter, "requests_total", "instance", "a"),
		s.series(noisyCounter, "requests_total", "instance", "b"),
		s.series(noisyGauge, "temperature", "room", oddValue),
		s.series(noisyCounter, "latency_bucket", "le", bound),
		s.series(func(i int) float64 { return 2 * noisyCounter(i) }, "latency_bucket", "le", "+Inf"),
	}
	if s.victoria {
		return append(all, s.series(noisyGauge, `odd "name".é`))
	}

	native := s.series(noisyCounter, "sizes")
	for i, p := range native.Samples {
		native.Histograms = append(native.Histograms, prompb.FromIntHistogram(p.Timestamp, &histogram.Histogram{
			Count: uint64(i + 1), Sum: p.Value, PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []int64{int64(i + 1)},
		}))
	}
	native.Samples = nil
	return append(all, native)
}

// write stores series in a server, and waits until queries see them.
func (s *comparedServers) write(addr string, all ...prompb.TimeSeries) {
	taken, _ := remoteWrite(addr, encodeWrite(&prompb.WriteRequest{Timeseries: all}))
	require.True(s.t, taken)
	if addr == s.source && s.victoria {
		postTo(s.t, addr, "/internal/force_flush")
	}
}

func (s *comparedServers) delete(selector string, from, to time.Time) {
	params := url.Values{"match[]": {selector}, "start": {from.Format(time.RFC3339)}, "end": {to.Format(time.RFC3339)}}
	postTo(s.t, s.node, "/api/v1/admin/tsdb/delete_series?"+params.Encode())
}

// comparedReport is the output of the command.
type comparedReport struct {
	Findings []compare.Finding
	Summary  compare.Summary
	text     string
}

// run runs the command, and checks its exit status.
func (s *comparedServers) run(status int, args ...string) (report comparedReport) {
	s.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(binary, append([]string{"compare", "--format=json", "--url=http://" + s.node, "http://" + s.source}, args...)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	_ = cmd.Run()
	report.text = stdout.String() + stderr.String()
	require.Equal(s.t, status, cmd.ProcessState.ExitCode(), report.text)
	require.NoError(s.t, json.Unmarshal(stdout.Bytes(), &report), report.text)
	require.Zero(s.t, report.Summary.Unchecked, report.text)
	return report
}

// between returns the flags for a time range, followed by more.
func (s *comparedServers) between(start, end time.Time, more ...string) []string {
	return append([]string{"--start=" + start.Format(time.RFC3339Nano), "--end=" + end.Format(time.RFC3339Nano)}, more...)
}

// everything returns the flags for the whole history, with rules and a dashboard.
func (s *comparedServers) everything() []string {
	return s.between(s.start, s.end, "--rules="+s.file("rules.yml"), "--dashboard="+s.file("dashboard.json"), "--points=5")
}

func (r comparedReport) requireReasons(t *testing.T, reasons ...compare.Reason) {
	t.Helper()
	for _, reason := range reasons {
		require.True(t, slices.ContainsFunc(r.Findings, func(f compare.Finding) bool { return f.Reason == reason }), "no %s in %s", reason, r.text)
	}
}

// unexplained returns the sorted metrics and queries that have unexplained differences.
func (r comparedReport) unexplained() (all []string) {
	for _, f := range r.Findings {
		if f.Status == compare.Unexplained {
			all = append(all, f.Metric+f.Query)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func eachSource(t *testing.T, test func(t *testing.T, program string)) {
	t.Parallel()
	for _, program := range []string{"prometheus", "victoria-metrics"} {
		t.Run(program, func(t *testing.T) {
			beside(t)
			test(t, program)
		})
	}
}

func TestCompareExplainsExpectedDifferences(t *testing.T) {
	testenv.Long(t)
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		source, node := s.history("1"), s.history("1.0")
		want := []compare.Reason{compare.BoundSpelling}
		if s.victoria {
			source = append(source, s.series(noisyGauge, "twice"), s.series(noisyGauge, "twice"))
			node = append(node, s.series(noisyGauge, "twice"))
			want = append(want, compare.DuplicateTimestamps, compare.MetricsQL, compare.Rounding)
		} else {
			source = append(source, s.series(noisyGauge, "sent"))
			node = append(node, s.series(noisyGauge, "sent", "region", "eu"))
			want = append(want, compare.ExternalLabels, compare.RangeBoundary)
		}
		s.write(s.source, source...)
		s.write(s.node, node...)
		insideWindows := s.between(s.start.Add(1234567*time.Millisecond), s.end.Add(-77*time.Second), "--rules="+s.file("rules.yml"), "--points=3")

		s.run(0, s.everything()...).requireReasons(t, want...)
		s.run(0, insideWindows...)
		whole := s.run(0)
		require.Equal(t, s.run(0, s.between(s.start, s.end)...).Summary.Source.Samples, whole.Summary.Source.Samples, "the default range")

		postTo(t, s.node, "/api/v1/admin/storage/downsample")
		s.run(0, s.everything()...).requireReasons(t, compare.Downsampled)
		s.run(0, insideWindows...).requireReasons(t, compare.Downsampled)
	})
}

func TestCompareFindsMissingData(t *testing.T) {
	testenv.Long(t)
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		source := s.history("1")
		if s.victoria { // Duplicates must not explain what is missing.
			source = append(source, s.series(noisyCounter, "requests_total", "instance", "a"))
		}
		s.write(s.source, source...)
		s.write(s.node, s.history("1.0")...)

		s.delete(`latency_bucket{le="1.0"}`, s.start, s.end)
		require.Equal(t, []string{"latency_bucket"}, s.run(1, s.between(s.start, s.end)...).unexplained(), "a deleted series")

		lastHour := s.end.Add(-time.Hour + time.Second)
		s.delete(`{__name__=~"requests_total|sizes",instance!="b"}`, lastHour, s.end)
		oneSample := s.start.Add(time.Hour + time.Minute)
		s.delete(`temperature`, oneSample, oneSample)
		check := func() {
			report := s.run(1, s.everything()...)
			require.Subset(t, report.unexplained(), []string{"latency_bucket", "requests_total", "temperature", "sum(rate(requests_total[5m]))"})
			require.NotContains(t, report.unexplained(), "up")
			require.Equal(t, !s.victoria, slices.Contains(report.unexplained(), "sizes"))
			require.Contains(t, report.text, "Barograph lacks 240 samples from "+s.end.Add(-time.Hour+comparedInterval).Format(time.RFC3339))
			require.Contains(t, report.text, "Barograph lacks 1 sample")
			s.run(1, s.between(oneSample.Add(-time.Second), s.end.Add(-90*time.Minute), "--match=temperature")...)
		}
		check()
		postTo(t, s.node, "/api/v1/admin/storage/downsample")
		check()
	})
}

func TestCompareIsNotFooledByEqualTotals(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "prometheus")
	withNaN := func(v float64) prompb.TimeSeries {
		return s.series(func(i int) float64 { return []float64{math.NaN(), v}[min(i%100, 1)] }, "with_nan")
	}
	large := func(offset float64) prompb.TimeSeries {
		ts := s.series(func(int) float64 { return 1.8e9 }, "large")
		ts.Samples[7].Value += offset
		return ts
	}
	// The source's external label is region="eu".
	s.write(s.source, withNaN(1), large(0), s.series(alwaysOne, "twins"), s.series(noisyGauge, "twins", "region", "eu"))
	s.write(s.node, withNaN(999), large(150), s.series(alwaysOne, "twins"))
	require.Equal(t, []string{"large", "twins", "with_nan"}, s.run(1, s.between(s.start, s.end)...).unexplained())

	for want, urls := range map[string][2]string{"is not a Barograph node": {s.source, s.node}, "the same server": {s.node, s.node}} {
		out, err := exec.Command(binary, "compare", "--url=http://"+urls[0], "http://"+urls[1]).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), want)
	}
}

func TestCompareSeriesThatBeginsAtMidnight(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "victoria-metrics")
	whole := s.between(s.start, s.end)
	s.start = s.end.Add(-2 * time.Hour)
	s.write(s.source, s.series(noisyGauge, "backfilled"))
	s.write(s.node, s.series(noisyGauge, "backfilled"))
	s.run(0, whole...)

	s.delete("backfilled", s.start, s.start)
	require.Equal(t, []string{"backfilled"}, s.run(1, whole...).unexplained())
}

func TestCompareWithDeduplication(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "victoria-metrics", fmt.Sprint("-dedup.minScrapeInterval=", comparedInterval))
	replica := s.series(noisyGauge, "paired")
	for i := range replica.Samples {
		replica.Samples[i].Timestamp -= 2000
	}
	s.write(s.source, s.series(noisyGauge, "paired"))
	s.write(s.source, replica)
	s.write(s.node, s.series(noisyGauge, "paired"))
	s.run(0, s.between(s.start, s.end.Add(-time.Second))...).requireReasons(t, compare.Deduplicated)

	last := s.end.Add(-comparedInterval)
	s.delete("paired", last, last)
	require.Equal(t, []string{"paired"}, s.run(1, s.between(s.start, last)...).unexplained())
}

func TestCompareFindsOutOfOrderSamples(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "prometheus")
	late, current := s.series(noisyGauge, "late"), s.series(noisyGauge, "late")
	current.Samples = []prompb.Sample{{Timestamp: time.Now().Add(-time.Hour).UnixMilli(), Value: 1}}
	s.write(s.source, current)
	s.write(s.source, late)
	s.write(s.node, current)
	require.Equal(t, []string{"late"}, s.run(1, s.between(s.start, time.Now())...).unexplained())
}

// The samples are newer than VictoriaMetrics' latency offset, and the node stores its own metrics at the same time.
func TestCompareRecentSeconds(t *testing.T) {
	testenv.Long(t)
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		eventually(t, time.Minute, "the node stores its own metrics", func() bool { return len(now(t, newAPI(t, s.node), "up")) > 0 })
		end := time.Now()
		s.start, s.end = end.Add(-15*time.Minute), end // The history fills the ranges of the rules.
		s.write(s.source, s.history("1")...)
		s.write(s.node, s.history("1")...)
		s.start = end.Add(-4 * comparedInterval)
		s.run(0, s.everything()...).requireReasons(t, compare.OwnMetrics)
		s.run(0, s.between(end, end, "--rules="+s.file("rules.yml"))...) // The queries read own metrics from before the start.

		s.delete(`up{instance="a"}`, s.start.Add(-time.Second), s.end.Add(time.Second))
		require.Equal(t, []string{"up"}, s.run(1, s.between(end.Add(-3*time.Second), end)...).unexplained())
	})
}

func TestCompareRelabelledImport(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "prometheus")
	s.write(s.source,
		s.series(noisyGauge, "temperature", "replica", "0", "site", "old"),
		s.series(noisyGauge, "temperature", "replica", "1", "site", "old"),
		s.series(noisyGauge, "not_imported"))
	s.write(s.node, s.series(noisyGauge, "temperature", "site", "east"), s.series(noisyCounter, "temperature", "site", "west"))

	flags := append(s.everything(), `--match=temperature{site="old"}`, "--match=up")
	s.run(1, flags...)
	s.run(0, append(flags, "--label=site=east", "--drop-label=replica")...).requireReasons(t, compare.MergedSeries)
	s.run(1, append(flags, "--label=site=west", "--drop-label=replica")...)
}

func TestComparePartialImport(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "prometheus")
	s.write(s.source, s.series(noisyCounter, "requests_total"))
	imported := s.series(noisyCounter, "requests_total")
	const skipped = 7 // The import begins in the middle of a window.
	imported.Samples = imported.Samples[skipped:]
	s.write(s.node, imported)

	start := s.start.Add(skipped * comparedInterval)
	s.run(0, s.between(start, start.Add(time.Minute), "--rules="+s.file("rules.yml"))...).requireReasons(t, compare.OutsideRange)
	postTo(t, s.node, "/api/v1/admin/storage/downsample")
	s.run(0, s.between(start, s.end.Add(-time.Minute))...).requireReasons(t, compare.Downsampled)
	s.run(1, s.between(start.Add(-comparedInterval), s.end)...)
}

// Prometheus refuses a day of a single series here, and VictoriaMetrics more than a few series.
func TestCompareDividesLargeQueries(t *testing.T) {
	testenv.Long(t)
	const instances = 16
	limits := map[string]string{"prometheus": "--query.max-samples=200", "victoria-metrics": "-search.maxUniqueTimeseries=10"}
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program, limits[program])
		all := []prompb.TimeSeries{s.series(noisyCounter, "requests_total"), s.series(noisyCounter, "requests_total", "instance", oddValue)}
		for i := range instances {
			all = append(all, s.series(noisyCounter, "requests_total", "instance", fmt.Sprint("host-", i)))
		}
		s.write(s.source, all...)
		s.write(s.node, all...)

		flags := s.between(s.start, s.end, "--dashboard="+s.file("dashboard.json"), "--points=1")
		want := compare.Count{Series: int64(len(all)), Samples: int64(len(all) * len(all[0].Samples))}
		require.Equal(t, want, s.run(0, flags...).Summary.Source)

		s.delete(`{instance="host-7"}`, s.start, s.end)
		report := s.run(1, flags...)
		require.Equal(t, []string{"rate(requests_total[5m])", "requests_total"}, report.unexplained())
		require.Contains(t, report.text, "host-7")
	})
}

var comparedSeries = flag.Int("compare.series", 1_000_000, "number of series in BenchmarkCompareMemory")

// BenchmarkCompareMemory reports the peak memory of the command at a million series, for one day and for ten. Twelve metrics are
// just small enough for one request, so that all workers have large results at once. The remaining series are in one metric, which
// has to be divided. One node serves as both servers.
func BenchmarkCompareMemory(b *testing.B) {
	const (
		seriesPerRequest             = 10_000
		smallMetrics, seriesPerSmall = 12, 36_000
		days                         = 10
	)
	allSeries := *comparedSeries
	dir, addr := b.TempDir(), loopback.Address()
	node := exec.Command(binary, "serve", "--storage.path="+dir, "--web.listen-address="+addr)
	require.NoError(b, node.Start())
	defer func() {
		_ = node.Process.Kill()
		_ = node.Wait()
	}()
	require.Eventually(b, func() bool { return readJSON("http://"+addr+"/api/v1/labels", new(any)) }, time.Minute, 50*time.Millisecond)

	end := time.Now().UTC().Truncate(24 * time.Hour)
	var samples []prompb.Sample
	for day := range days {
		samples = append(samples, prompb.Sample{Timestamp: end.AddDate(0, 0, day-days).Add(time.Hour).UnixMilli(), Value: 1})
	}
	var request prompb.WriteRequest
	for i := range allSeries {
		metric := fmt.Sprint("metric_", min(i/seriesPerSmall, smallMetrics))
		ls := labels.FromStrings("__name__", metric, "job", "kubernetes-pods", "namespace", fmt.Sprint("namespace-", i%101),
			"pod", fmt.Sprint("deployment-5d78c9869d-", i), "image", "registry.example/"+strings.Repeat("x", 40))
		request.Timeseries = append(request.Timeseries, prompb.TimeSeries{Labels: prompb.FromLabels(ls, nil), Samples: samples})
		if len(request.Timeseries) == seriesPerRequest || i == allSeries-1 {
			taken, _ := remoteWriteWithin(time.Minute, addr, encodeWrite(&request))
			require.True(b, taken)
			request.Timeseries = request.Timeseries[:0]
		}
	}

	for _, n := range []int{1, days} {
		b.Run(fmt.Sprint("days=", n), func(b *testing.B) {
			for b.Loop() {
				start := end.AddDate(0, 0, -n).Add(time.Second)
				cmd := exec.Command(binary, "compare", "--url=http://"+addr, "http://"+addr+"?as=source", "--start="+start.Format(time.RFC3339), "--end="+end.Format(time.RFC3339))
				out, err := cmd.CombinedOutput()
				require.NoError(b, err, "%s", out)
				require.Contains(b, string(out), fmt.Sprintf("Source:    %d samples", n*allSeries))
				b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)/1024, "peak-MiB")
			}
		})
	}
}
