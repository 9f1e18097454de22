//go:build !race

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A node that starts on a directory with histograms that have stopped release 0.8.0 has every sample, and can query, flush, downsample
// and delete them. The backup that 0.8.0 has made of them is restored whole.
func TestOddHistogramsOfRelease080(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, f := range oddFixtures {
		t.Run(f.String(), func(t *testing.T) {
			beside(t)
			if f.hasDirectory() {
				t.Run("upgrade", f.testUpgrade)
				t.Run("deletion", f.testDeletion)
			}
			if f.hasBackup() {
				t.Run("restore", f.testRestore)
			}
		})
	}
}

// open starts a node on the fixture's data directory.
func (f oddFixture) open(t *testing.T) *region {
	r, _ := planOddNode(t, oddRetention)
	f.name().unpack(t, r.dir)
	r.configure("barograph: {self_scrape: {enabled: false}, push: {interval: 1s}}")
	r.start()
	return r
}

// crashAndRestart kills all nodes, and starts them again.
func (r *region) crashAndRestart() {
	r.killAll()
	r.start()
}

func (f oddFixture) testUpgrade(t *testing.T) {
	r := f.open(t)
	f.requireAllSamples(r)
	f.requireQueriesEnd(r)
	f.requirePushedGroup(r)

	r.admin("storage/flush")
	f.requireAllSamples(r)
	r.crashAndRestart()
	f.requireAllSamples(r)
	f.requireQueriesEnd(r)

	r.admin("storage/seal")
	f.requireAllSamples(r)
	r.downsample()
	r.crashAndRestart()
	f.requireDownsampled(r)
	r.requireNoLoss()

	f.deleteHistograms(r)
	r.requireOrdinarySums()
}

// The deletion is the first thing that the node is asked for, since that is what its operator has been trying.
func (f oddFixture) testDeletion(t *testing.T) {
	r := f.open(t)
	f.deleteHistograms(r)
	require.Equal(t, describeSeries(ordinary(0, ordinarySeries)), describeSeries(r.readSeries("ordinary")))
}

func (f oddFixture) testRestore(t *testing.T) {
	source, backup := planOddNode(t, oddRetention)
	f.name().unpack(t, source.dir)
	restore := func(retention string) *region {
		r, _ := planOddNode(t, retention)
		r.configure("barograph: {self_scrape: {enabled: false}, push: {interval: 1s}}")
		r.start()
		mustRun(t, backup, "restore", "--from="+backup.URL, "--url=http://"+r.nodes[0].web)
		return r
	}

	raw := restore(fixtureRetention)
	f.requireAllSamples(raw)
	f.requirePushedGroup(raw)
	raw.killAll()

	if f.location != inBackup { // This restore downsamples oddDay on its way in.
		f.requireDownsampled(restore(oddRetention))
	}
}

// readableHistograms returns the series of histograms that remote read returns, which leaves out deltas.
func (f oddFixture) readableHistograms() []prompb.TimeSeries {
	return slices.DeleteFunc(f.histograms(), func(s prompb.TimeSeries) bool { return s.Labels[1].Name == "__temporality__" })
}

// deltaObservations has the number of observations in the two histograms of each series of deltas.
var deltaObservations = map[string]int{"odd_delta_empty_span": 2, "odd_delta_nan_threshold": 4, "odd_delta_distant": 2}

// requireAllDeltas requires that the deltas add up, raw or downsampled.
func (f oddFixture) requireAllDeltas(r *region) {
	r.t.Helper()
	if f.wide {
		return
	}
	for metric, count := range deltaObservations {
		require.Contains(r.t, r.queryOddDay("histogram_count(increase("+metric+"[1h]))"), fmt.Sprintf(`,"%d"]`, count), metric)
	}
}

// requireAllSamples requires that the node returns every sample, and every bucket of each histogram.
func (f oddFixture) requireAllSamples(r *region) {
	r.t.Helper()
	stored, shift := r.readSeries("ordinary"), int64(0)
	require.NotEmpty(r.t, stored)
	if f.location == inBackup {
		shift = stored[0].Samples[0].Timestamp - oddTime(0)
	}
	require.Equal(r.t, describeSeries(shifted(ordinary(0, ordinarySeries), shift)), describeSeries(stored))
	require.Equal(r.t, describeSeries(shifted(f.readableHistograms(), shift)), describeSeries(r.readSeries("odd_.*")))
	f.requireAllDeltas(r)
	if f.wide {
		return
	}

	// The times and the number of these samples depend on when the fixture was written.
	for metric, h := range exposedHistograms {
		exposed := r.readSeries(metric)
		require.Len(r.t, exposed, 2, "%s was scraped and pushed", metric)
		for _, s := range exposed {
			require.Equal(r.t, describeHistogram(h.ToFloat(nil)), describeHistogram(s.Histograms[0].ToFloatHistogram()), "%s", s.Labels)
		}
	}
}

// requireQueriesEnd requires that queries that add up the histograms of each metric succeed.
func (f oddFixture) requireQueriesEnd(r *region) {
	r.t.Helper()
	metrics := slices.Collect(maps.Keys(deltaObservations))
	for _, s := range f.readableHistograms() {
		metrics = append(metrics, s.Labels[0].Value)
	}
	for _, metric := range metrics {
		for _, form := range []string{"sum(%s)", "sum(rate(%s[5m]))", "sum(sum_over_time(%s[5m]))", "avg(avg_over_time(%s[5m]))"} {
			r.queryOddDay("histogram_count(" + fmt.Sprintf(form, metric) + ")")
		}
	}

	if !f.wide { // The last sample of the ordinary histogram has 8 observations.
		require.Contains(r.t, r.queryOddDay("histogram_count(sum(odd_empty_span))"), `,"8"]`)
		require.Contains(r.t, r.queryOddDay("histogram_count(sum(odd_negative_threshold))"), `,"16"]`)
	}
}

// queryOddDay returns the response to an instant query at the end of the window that has all samples of oddDay.
func (r *region) queryOddDay(expr string) string {
	r.t.Helper()
	const window = 5 * time.Minute
	at := oddDay.Truncate(window).Add(window)
	return ask(r.t, r.nodes[0].web, fmt.Sprintf("/api/v1/query?time=%d&query=%s", at.Unix(), url.QueryEscape(expr)))
}

// requirePushedGroup requires that the odd histograms of the pushed group do not keep its ordinary series from being repeated.
func (f oddFixture) requirePushedGroup(r *region) {
	if !f.wide {
		r.allReturn(map[string]int{fmt.Sprintf(`sum(batch_rows{job="pushed"} and timestamp(batch_rows) > %d)`, time.Now().Unix()): 7})
	}
}

// requireOrdinarySums requires that the ordinary series have the number and the sum of their samples, raw or downsampled.
func (r *region) requireOrdinarySums() {
	r.t.Helper()
	count, sum := 0, 0.0
	for _, s := range ordinary(0, ordinarySeries) {
		for _, sample := range s.Samples {
			count++
			sum += sample.Value
		}
	}
	require.Contains(r.t, r.queryOddDay("sum(count_over_time(ordinary[1h]))"), fmt.Sprintf(`,"%d"]`, count))
	require.Contains(r.t, r.queryOddDay("sum(sum_over_time(ordinary[1h]))"), fmt.Sprintf(`,"%.0f"]`, sum))
}

// requireDownsampled requires that the ordinary series have been downsampled, and that no series has gone.
func (f oddFixture) requireDownsampled(r *region) {
	r.t.Helper()
	require.Less(r.t, len(r.readSeries("ordinary")[0].Samples), ordinarySamples)
	r.requireOrdinarySums()

	require.ElementsMatch(r.t, slices.Collect(maps.Keys(describeSeries(f.readableHistograms()))),
		slices.Collect(maps.Keys(describeSeries(r.readSeries("odd_.*")))))
	f.requireAllDeltas(r)
	f.requireQueriesEnd(r)
}

// deleteHistograms deletes the series with odd histograms, and requires that they stay deleted without their tombstone.
func (f oddFixture) deleteHistograms(r *region) {
	r.t.Helper()
	const metrics = "odd_.*|exposed_.*"
	status, text := r.send(r.nodes[0], http.MethodDelete, "/metrics/job/pushed", "", "")
	require.Equal(r.t, http.StatusAccepted, status, text)

	requireGone := func() {
		require.Empty(r.t, describeSeries(r.readSeries(metrics)))
		require.Contains(r.t, r.queryOddDay(`{__temporality__="delta"}[1h]`), `"result":[]`)
	}

	r.admin("tsdb/delete_series?match[]=" + url.QueryEscape(`{__name__=~"`+metrics+`"}`))
	requireGone()

	r.admin("tsdb/clean_tombstones")
	r.crashAndRestart()
	requireGone()
}

// readSeries returns all samples of the metrics that match a regular expression. Unlike queries, remote read has the index of each
// bucket.
func (r *region) readSeries(metrics string) (all []prompb.TimeSeries) {
	r.t.Helper()
	matcher := &prompb.LabelMatcher{Type: prompb.LabelMatcher_RE, Name: "__name__", Value: metrics}
	query := &prompb.Query{EndTimestampMs: time.Now().UnixMilli(), Matchers: []*prompb.LabelMatcher{matcher}}
	request, err := (&prompb.ReadRequest{Queries: []*prompb.Query{query}}).Marshal()
	require.NoError(r.t, err)

	resp, err := client.Post("http://"+r.nodes[0].web+"/api/v1/read", "application/x-protobuf", bytes.NewReader(snappy.Encode(nil, request)))
	require.NoError(r.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(r.t, err)
	require.Equal(r.t, http.StatusOK, resp.StatusCode, "%s: %s", metrics, body)

	body, err = snappy.Decode(nil, body)
	require.NoError(r.t, err)
	var response prompb.ReadResponse
	require.NoError(r.t, response.Unmarshal(body))
	for _, s := range response.Results[0].Timeseries {
		all = append(all, *s)
	}
	return all
}

// describeSeries returns a line for each sample that is no stale marker, by the labels of its series.
func describeSeries(all []prompb.TimeSeries) map[string][]string {
	lines := map[string][]string{}
	for _, s := range all {
		var name strings.Builder
		for _, l := range s.Labels {
			fmt.Fprintf(&name, "%s=%s ", l.Name, l.Value)
		}
		add := func(t int64, sumOrValue float64, text string) {
			if !value.IsStaleNaN(sumOrValue) {
				lines[name.String()] = append(lines[name.String()], fmt.Sprint(t, " ", text))
			}
		}

		for _, sample := range s.Samples {
			add(sample.Timestamp, sample.Value, fmt.Sprint(sample.Value))
		}
		for _, h := range s.Histograms {
			add(h.Timestamp, h.Sum, describeHistogram(h.ToFloatHistogram()))
		}
	}
	return lines
}

// describeHistogram returns the totals of a histogram, and its buckets that are not empty, in runs with the same count. So it does not
// depend on the layout of the chunk. Like a query, it takes a zero threshold that is negative or NaN for 0, and limits the indexes of
// buckets that lie far beyond the range of floats.
func describeHistogram(h *histogram.FloatHistogram) string {
	type run struct {
		first, length int64
		count         float64
	}
	const indexLimit = 1 << 30
	var runs []run
	index, counts := int64(0), h.PositiveBuckets
	for _, span := range h.PositiveSpans {
		index += int64(span.Offset)
		for _, count := range counts[:span.Length] {
			last := len(runs) - 1
			if last >= 0 && runs[last].count == count && runs[last].first+runs[last].length == index {
				runs[last].length++
			} else if count != 0 {
				runs = append(runs, run{first: min(max(index, -indexLimit), indexLimit-1), length: 1, count: count})
			}
			index++
		}
		counts = counts[span.Length:]
	}

	threshold := h.ZeroThreshold
	if math.IsNaN(threshold) || threshold < 0 {
		threshold = 0
	}
	return fmt.Sprintf("schema %d, count %g, sum %g, %g up to %g, buckets %v", h.Schema, h.Count, h.Sum, h.ZeroCount, threshold, runs)
}
