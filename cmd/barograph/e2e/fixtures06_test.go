//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

// This file has the data that the fixtures of release 0.6.0 are the first to have: summaries of parts, the records of a loss and of a
// deletion, and whole days of downsampled native histograms.

const (
	fixtureHistogram = "response_seconds"
	// histogramRun is how long each run of its samples lasts.
	histogramRun = 2 * day
)

// histogramRuns returns the first day of a run in the merged month, and of one in days that are only downsampled.
func histogramRuns(now time.Time) (merged, single time.Time) {
	year, month, _ := now.UTC().Date()
	return time.Date(year, month-2, 10, 0, 0, 0, 0, time.UTC), now.UTC().Truncate(day).Add(-5 * day)
}

// writeHistogramRuns writes a histogram a minute, with a counter reset in each run.
func (r *region) writeHistogramRuns(now time.Time) {
	const resetAt = 2002 // within a window
	s := prompb.TimeSeries{Labels: []prompb.Label{{Name: "__name__", Value: fixtureHistogram}, {Name: "instance", Value: "1"}}}
	merged, single := histogramRuns(now)
	for _, start := range []time.Time{merged, single} {
		for i := range int64(histogramRun / time.Minute) {
			at := start.Add(time.Duration(i)*time.Minute + 30*time.Second)
			fast := 100 + i%resetAt
			slow := fast * fast / 1000
			s.Histograms = append(s.Histograms, prompb.FromIntHistogram(at.UnixMilli(), &histogram.Histogram{
				Count: uint64(fast + slow), Sum: float64(fast + 2*slow),
				PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []int64{fast, slow - fast},
			}))
		}
	}

	body := encodeWrite(&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{s}})
	eventually(r.t, time.Minute, "the histograms are written", func() bool {
		taken, _ := remoteWriteWithin(client.Timeout, r.nodes[0].web, body)
		return taken
	})
}

// addHistogramAnswers records graphs of the downsampled histograms. Each must equal that of the raw samples, so that the fixture
// preserves no wrong result.
func (f fixture) addHistogramAnswers(r *region, now time.Time) {
	raw := fixtureSource{standalone: true}.plan(r.t, "--storage.retention=1y")
	raw.program = r.program
	raw.start()
	defer raw.killAll()
	raw.writeHistogramRuns(now)

	merged, single := histogramRuns(now)
	for _, start := range []time.Time{merged, single} {
		for expr, step := range map[string]time.Duration{
			fixtureHistogram:                               3 * time.Hour,
			"increase(" + fixtureHistogram + "[3h])":       3 * time.Hour,
			"increase(" + fixtureHistogram + "[1d])":       day,
			"resets(" + fixtureHistogram + "[1d])":         day,
			"last_over_time(" + fixtureHistogram + "[1d])": day,
		} {
			path := fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=%g&query=%s",
				start.Add(step).Unix(), start.Add(histogramRun).Unix(), step.Seconds(), url.QueryEscape(expr))
			f.Answers[path] = dataOf(r.t, r.nodes[0].web, path)
			require.Contains(r.t, string(f.Answers[path]), `"instance"`, path)
			require.JSONEq(r.t, string(dataOf(r.t, raw.nodes[0].web, path)), string(f.Answers[path]), path)
		}
	}
}

// loseWAL lets the last node notice that its WAL is gone. A cluster repairs that, and a standalone node has it acknowledged.
func (r *region) loseWAL() {
	n := r.nodes[len(r.nodes)-1]
	status, text := r.send(n, http.MethodPost, "/api/v1/admin/storage/flush", "", "")
	require.Equal(r.t, http.StatusNoContent, status, text)
	require.Zero(r.t, n.terminate())
	require.NoError(r.t, os.RemoveAll(filepath.Join(r.dir, n.name, "wal")))
	r.launch(n)
	r.awaitPrimary()

	if len(r.nodes) == 1 {
		eventually(r.t, time.Minute, "the loss is recorded", func() bool {
			_, err := os.Stat(filepath.Join(r.dir, n.name, "latest-loss"))
			return err == nil
		})
		r.command(n, "acknowledge-loss")
	}
	eventually(r.t, 2*time.Minute, "all nodes have all samples", r.complete)
}

// deletionQuery reads what deleteSeries has left.
const deletionQuery = "mistake[1d]"

// deleteSeries writes two series, and deletes one of them.
func (r *region) deleteSeries(now time.Time) {
	n, at := r.nodes[0], now.Add(-time.Hour).UnixMilli()
	r.importText(n, fmt.Sprintf("mistake{instance=\"1\"} 1 %d\nmistake{instance=\"2\"} 2 %d\n", at, at))
	r.allReturn(map[string]int{"count(last_over_time(" + deletionQuery + "))": 2})

	status, text := r.send(n, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=mistake{instance='2'}", "", "")
	require.Equal(r.t, http.StatusNoContent, status, text)
	r.allReturn(map[string]int{"count(last_over_time(" + deletionQuery + "))": 1})
}

// requireFormatsOf06 requires that the first node has really stored what the fixture is meant to have.
func (r *region) requireFormatsOf06(now time.Time) {
	dir := filepath.Join(r.dir, r.nodes[0].name)
	files := []string{"generation", "latest-loss"}
	if len(r.nodes) > 1 {
		files = []string{"generation", "addresses", "deletions", "stamps"}
	}
	for _, name := range files {
		require.FileExists(r.t, filepath.Join(dir, name))
	}

	parts := r.dump(dir)

	// No sample is from the first of the month, so only a merged part has that date in its name.
	merged, single := histogramRuns(now)
	month, date := merged.Format("2006-01")+"-01", single.Format(time.DateOnly)
	if single.Month() != now.UTC().Month() && !strings.Contains(parts, "part 5m/"+date) { // Early in a month, that run is merged too.
		date = single.Format("2006-01") + "-01"
	}
	for _, prefix := range []string{"5m/" + month, "1d/" + month, "5m/" + date, "1d/" + date} {
		name := regexp.MustCompile(`(?m)^part (` + prefix + `\S*):`).FindStringSubmatch(parts)
		require.NotNil(r.t, name, "there is no part %s:\n%s", prefix, parts)
		part := r.dump(dir, "--part="+name[1], "--series="+fixtureHistogram)
		require.Contains(r.t, part, "summary: 1 rows")
		require.Contains(r.t, part, "thinned, ")
		require.NotContains(r.t, part, "packed, ")
	}
}

// dump returns what barotool prints for a path.
func (r *region) dump(path string, args ...string) string {
	out, err := exec.Command("go", append([]string{"run", "../../barotool", "dump", path}, args...)...).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	return string(out)
}

// checkRecordsOf06 checks that the nodes have understood their side files, for most of which they would only log a warning.
func (r *region) checkRecordsOf06() {
	r.requireNoLoss()
	for _, n := range r.nodes {
		log, err := os.ReadFile(filepath.Join(r.dir, n.name+".log"))
		require.NoError(r.t, err)
		for line := range strings.Lines(string(log)) {
			require.NotContains(r.t, line, "Could not read", n.name)
		}
	}
}
