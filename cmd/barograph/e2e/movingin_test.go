//go:build !race

package e2e

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/compare"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// every returns a series with only every nth sample.
func every(n int, ts prompb.TimeSeries) prompb.TimeSeries {
	var kept []prompb.Sample
	for i := 0; i < len(ts.Samples); i += n {
		kept = append(kept, ts.Samples[i])
	}
	ts.Samples = kept
	return ts
}

// part returns a series with only the samples from the index first up to last, which is left out.
func part(ts prompb.TimeSeries, first, last int) prompb.TimeSeries {
	ts.Samples = slices.Clone(ts.Samples[first:last])
	return ts
}

// copy imports from the source, and returns the output.
func (s *comparedServers) copy(args ...string) string {
	s.t.Helper()
	out, err := exec.Command(binary, append([]string{"import", "--url=http://" + s.node, "http://" + s.source}, args...)...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

// keepRawSamples replaces the node by one that downsamples nothing.
func (s *comparedServers) keepRawSamples() {
	s.node = loopback.Address()
	barograph(s.t, s.file("raw-node"), s.node, "--storage.retention=30d")
}

func TestCompareFindsWhatAMoveBreaks(t *testing.T) {
	testenv.Long(t)
	beside(t)
	const (
		perMinute, perQuarterHour = 4, 60 // samples
		rules                     = `
groups:
- name: shop
  type: prometheus
  rules:
  - {alert: Firing, expr: 'rate(errors_total[1m]) > 0.1'}
  - {alert: Quiet, expr: 'rate(errors_total[1m]) > 1000'}
  - {alert: Flaps, expr: 'changes(errors_total[1m]) > 5'}
  - {alert: Nested, expr: 'count(rate(errors_total[1m]) > 2 * rate(errors_total[1h])) > 0'}
  - {alert: Slow, expr: 'histogram_quantile(0.9, sum by (vmrange) (rate(wait_seconds_bucket[5m]))) > 2'}
  - {alert: Crashes, expr: 'sum(increase(crashes_total[10m])) > 0'}
  - {alert: Sound, expr: 'rate(errors_total[10m]) > 0.1'}
  - {alert: SoundAndQuiet, expr: 'increase(errors_total[10m]) > 1e6'}
`
		dashboard = `{"panels": [{"targets": [{"expr": "rare"}, {"expr": "errors_total"}, {"expr": "topk(1, rate(errors_total[10m]))"}]}]}`
	)
	s := startCompared(t, "victoria-metrics")
	all := []prompb.TimeSeries{
		every(perMinute, s.series(noisyCounter, "errors_total")),
		every(perQuarterHour, s.series(alwaysOne, "rare")),
		s.series(noisyCounter, "wait_seconds_bucket", "vmrange", "4.084e+00...4.642e+00"),
	}
	const lifetime = 4 * perMinute
	for first := 0; first+lifetime < len(all[2].Samples); first += lifetime {
		pod := part(s.series(alwaysOne, "crashes_total", "pod", fmt.Sprint(first)), first, first+lifetime)
		pod.Samples[lifetime-1].Value = math.Float64frombits(value.StaleNaN)
		all = append(all, pod)
	}
	s.write(s.source, all...)
	s.write(s.node, all...)
	require.NoError(t, os.WriteFile(s.file("rules.yml"), []byte(rules), 0o600))
	require.NoError(t, os.WriteFile(s.file("dashboard.json"), []byte(dashboard), 0o600))

	report := s.run(1, s.everything()...)
	require.ElementsMatch(t, []string{
		"rate(errors_total[1m]) > 0.1", "rate(errors_total[1m]) > 1000", "sum(increase(crashes_total[10m])) > 0", "rare",
		"histogram_quantile(0.9, sum by (vmrange) (rate(wait_seconds_bucket[5m]))) > 2",
		"count(rate(errors_total[1m]) > 2 * rate(errors_total[1h])) > 0", "changes(errors_total[1m]) > 5",
	}, report.unexplained(), report.text)
	for _, f := range report.Findings {
		require.Equal(t, f.Status == compare.Unexplained, len(f.Advice) > 0, f.Query)
	}
}

func TestCompareNotesTheBoundOfAQuietAlert(t *testing.T) {
	testenv.Long(t)
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		s.write(s.source, s.history("1")...)
		s.write(s.node, s.history("1.0")...)
		const rules = `groups: [{name: g, rules: [{alert: Quiet, expr: 'rate(latency_bucket{le="1"}[5m]) > 1000'}]}]`
		require.NoError(t, os.WriteFile(s.file("rules.yml"), []byte(rules), 0o600))

		report := s.run(0, s.between(s.start, s.end, "--rules="+s.file("rules.yml"), "--points=2")...)
		require.True(t, slices.ContainsFunc(report.Findings, func(f compare.Finding) bool { return f.Query != "" && f.Detail != "" }), report.text)
	})
}

func TestCompareAfterTheSourceHasExpiredSamples(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "victoria-metrics")
	stays, gone := s.series(noisyGauge, "m", "pod", "stays"), part(s.series(noisyGauge, "m", "pod", "gone"), 0, 10)
	s.write(s.source, part(stays, 100, len(stays.Samples)))
	s.write(s.node, stays, gone)
	s.run(0).requireReasons(t, compare.Expired)
	s.run(1, s.between(s.start, s.end)...)

	postTo(t, s.node, "/api/v1/admin/storage/downsample")
	s.run(0).requireReasons(t, compare.Expired)
	s.delete(`m{pod="stays"}`, s.start.Add(time.Hour), s.start.Add(time.Hour+10*time.Minute))
	require.Equal(t, []string{"m"}, s.run(1).unexplained(), "missing samples are not excused")
}

func TestCompareReadsSeriesInBatches(t *testing.T) {
	testenv.Long(t)
	const summaries = 300
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		s.end = s.start.Add(time.Minute)

		// The totals settle nothing for NaN values, or for the duplicates of VictoriaMetrics.
		idle := func(int) float64 { return math.NaN() }
		if s.victoria {
			idle = alwaysOne
		}
		var all []prompb.TimeSeries
		for i := range summaries {
			all = append(all, s.series(idle, "took", "quantile", "0.5", "path", fmt.Sprint(oddValue, "|.", i)))
		}
		s.write(s.source, all...)
		s.write(s.source, all...)
		s.write(s.node, all...)

		var requests atomic.Int64
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.source})
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			forward.ServeHTTP(w, r)
		}))
		defer proxy.Close()
		s.source = proxy.Listener.Addr().String()

		require.EqualValues(t, summaries, s.run(0, s.between(s.start, s.end, "--match=took")...).Summary.Source.Series)
		require.Less(t, requests.Load(), int64(summaries/10))
	})
}

func TestCompareHistoryBehindRemoteRead(t *testing.T) {
	testenv.Long(t)
	beside(t)
	s := startCompared(t, "prometheus")
	s.write(s.source, s.series(noisyGauge, "old"))

	front := loopback.Address()
	config := fmt.Sprintf("remote_read: [{url: 'http://%s/api/v1/read', read_recent: true}]", s.source)
	require.NoError(t, os.WriteFile(s.file("front.yml"), []byte(config), 0o600))
	launch(t, "http://"+front+"/-/ready", s.file("front.log"), testenv.Program(t, "prometheus"),
		"--config.file="+s.file("front.yml"), "--storage.tsdb.path="+s.file("front"), "--web.listen-address="+front)
	s.source = front

	require.Equal(t, []string{"old"}, s.run(1).unexplained())
	s.write(s.node, s.series(noisyGauge, "old", "region", "eu")) // Remote read adds the external label.
	s.run(0)
}

func TestMoveWithinTheLimitsOfVictoriaMetrics(t *testing.T) {
	testenv.Long(t)
	beside(t)
	const metrics = 30
	s := startCompared(t, "victoria-metrics", "-search.maxTagValues=10", "-search.maxExportSeries=8",
		"-retentionPeriod=7d", "-denyQueriesOutsideRetention")
	s.keepRawSamples()

	// The samples end a millisecond before an empty day.
	s.end = s.start.Add(2*time.Hour - time.Millisecond)
	s.start = s.end.Add(-time.Minute)
	var all []prompb.TimeSeries
	for i := range metrics {
		all = append(all, s.series(noisyGauge, fmt.Sprintf("m%02d", i)))
	}
	s.write(s.source, all...)

	require.Len(t, s.run(1).unexplained(), metrics)
	require.Contains(t, s.copy(), fmt.Sprint("sent ", metrics*len(all[0].Samples), " samples"))
	s.run(0)
}

func TestImportInventsNoResets(t *testing.T) {
	testenv.Long(t)
	beside(t)
	const counters = 100
	s := startCompared(t, "victoria-metrics")
	s.keepRawSamples()

	// The counters are idle from before midnight on. A sender writes to both servers for the last hour but one.
	var imported, stored []prompb.TimeSeries
	for i := range counters {
		idle := s.series(func(int) float64 { return 1e4 * (2 + math.Sin(float64(i))) }, "wait_seconds_sum", "instance", fmt.Sprint(i))
		quarter := len(idle.Samples) / 4
		history := part(idle, 0, 3*quarter+quarter/2)
		if i%2 == 0 { // The series has no samples for half an hour before midnight, and an hour after it.
			history.Samples = slices.Delete(history.Samples, quarter+quarter/2, 3*quarter+1)
		}
		imported = append(imported, history)
		stored = append(stored, part(idle, 3*quarter, len(idle.Samples)))
	}
	const dipInterval = 100 // samples
	dipping := s.series(func(i int) float64 { return 1e7 + 10*float64(i) - 12*float64(i%dipInterval/(dipInterval-1)) }, "requests_total")
	s.write(s.source, append(imported, dipping)...)
	s.write(s.node, stored...)

	dips := len(dipping.Samples) / dipInterval
	for range 2 {
		out := s.copy()
		require.Contains(t, out, "VictoriaMetrics has rounded")
		require.Contains(t, out, fmt.Sprintf("requests_total (%d)", dips))
		require.NotContains(t, out, "--end=")
		require.Equal(t, []model.SampleValue{0}, valuesAt(t, s.node, "sum(changes(wait_seconds_sum[1d]))", s.end))
		require.Equal(t, []model.SampleValue{model.SampleValue(dips)}, valuesAt(t, s.node, "resets(requests_total[1d])", s.end))
	}
	s.run(0, s.between(s.start, s.end.Add(-time.Hour-time.Second))...)
}

func TestImportWarnsOfOverlappingScrapes(t *testing.T) {
	testenv.Long(t)
	eachSource(t, func(t *testing.T, program string) {
		s := startCompared(t, program)
		s.keepRawSamples()

		// Barograph has scraped since an hour before midnight, and the source goes on until now.
		s.end = time.Now().Add(-time.Minute)
		s.start = s.end.UTC().Truncate(24 * time.Hour).Add(-2 * time.Hour)
		s.write(s.source, s.series(alwaysOne, "up", "job", "shop"))
		s.start = s.start.Add(time.Hour + time.Second)
		s.write(s.node, s.series(alwaysOne, "up", "job", "shop"))

		end := "--end=" + s.start.Add(-time.Millisecond).Format(time.RFC3339Nano)
		for range 2 {
			require.NotContains(t, s.copy(end), "warning")
		}
		s.run(0, end)
		require.Contains(t, strings.Fields(s.copy()), end)
	})
}
