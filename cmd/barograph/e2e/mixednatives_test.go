//go:build !race

package e2e

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/queriertest/nativecases"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	nativesTime = flag.Duration("natives.time", 0, "how long TestNativeHistogramsBesidePreviousRelease goes on comparing random queries")
	nativesSeed = flag.Uint64("natives.seed", 1, "seed of its series and queries; 0 picks one")
)

// TestNativeHistogramsBesidePreviousRelease compares random queries of native histograms on a half-upgraded cluster with those of a standalone
// node of the previous release.
func TestNativeHistogramsBesidePreviousRelease(t *testing.T) {
	testenv.Long(t)
	const minQueries = 100
	previous := previousRelease.build(t)
	beside(t)
	seed := *nativesSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed: %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))

	mixed := planRegion(t, 2, "--cluster.replication-factor=1", "--cluster.shards=16", "--query.cache-bytes=0")
	oracle := planRegion(t, 1, "--query.cache-bytes=0")
	mixed.program, oracle.program = previous, previous
	mixed.start()
	oracle.start()
	mixed.restartWith(mixed.nodes[1], binary)
	eventually(t, time.Minute, "all nodes have caught up", mixed.complete)

	start := time.Now().Add(-nativecases.SpanMillis * time.Millisecond).Truncate(time.Minute)
	all := nativecases.Generate(rng, start.UnixMilli())
	isLate := nativecases.PickLate(rng)
	mixed.writeNatives(all, start, isLate)
	oracle.writeNatives(all, start, isLate)

	generator, queries := nativecases.Queries{Rand: rng}, 0
	for begin := time.Now(); queries < minQueries || time.Since(begin) < *nativesTime; queries++ {
		expr := generator.Next()
		over := promv1.Range{Start: start.Add(time.Duration(rng.IntN(3000)) * time.Second), Step: time.Duration(1+rng.IntN(200)) * time.Second}
		over.End = over.Start.Add(time.Duration(rng.IntN(20)) * over.Step)
		for _, n := range mixed.nodes {
			requireSameNatives(t, oracle.nodes[0], n, expr, over)
		}
	}

	const pushed = `barograph_querier_pushed_parts_total{result="%s"}`
	computed, left := mixed.metric(mixed.nodes[1], fmt.Sprintf(pushed, "computed")), mixed.metric(mixed.nodes[1], fmt.Sprintf(pushed, "left"))
	t.Logf("%d queries; of the parts that this release pushed down, %g were computed and %g fell back", queries, computed, left)
	require.Positive(t, min(computed, left))
}

// writeNatives flushes the first half of the samples and deletes some of them. The rest stays in the heads, where some come late.
func (r *region) writeNatives(all []nativecases.Series, start time.Time, isLate func(series.Labels, int64) bool) {
	half := start.UnixMilli() + nativecases.SpanMillis/2
	write := func(selects func(series.Labels, int64) bool) {
		var req prompb.WriteRequest
		for _, s := range all {
			req.Timeseries = append(req.Timeseries, timeSeriesOf(s, selects)...)
		}
		body := encodeWrite(&req)
		eventually(r.t, time.Minute, "the histograms are accepted", func() bool {
			taken, _ := remoteWriteWithin(client.Timeout, r.nodes[0].web, body)
			return taken
		})
	}
	post := func(n *regionNode, path string) {
		status, text := r.send(n, http.MethodPost, path, "", "")
		require.Equal(r.t, http.StatusNoContent, status, text)
	}

	write(func(ls series.Labels, t int64) bool { return t < half && !isLate(ls, t) })
	for _, n := range r.nodes {
		post(n, "/api/v1/admin/storage/flush")
	}
	post(r.nodes[0], fmt.Sprintf("/api/v1/admin/tsdb/delete_series?match[]={pod='1'}&start=%d&end=%d", start.Unix()+600, start.Unix()+900))
	write(func(ls series.Labels, t int64) bool { return t >= half && !isLate(ls, t) })
	write(isLate)
}

// timeSeriesOf returns some samples of a series, each in a message of its own to keep floats and histograms in order.
func timeSeriesOf(s nativecases.Series, selects func(series.Labels, int64) bool) (messages []prompb.TimeSeries) {
	var labels []prompb.Label
	for name, value := range s.Labels.All() {
		labels = append(labels, prompb.Label{Name: string(name), Value: string(value)})
	}
	for _, sample := range s.Samples {
		message := prompb.TimeSeries{Labels: labels}
		switch {
		case !selects(s.Labels, sample.T):
			continue
		case sample.H != nil:
			message.Histograms = []prompb.Histogram{prompb.FromIntHistogram(sample.T, sample.H)}
		case sample.FH != nil:
			message.Histograms = []prompb.Histogram{prompb.FromFloatHistogram(sample.T, sample.FH)}
		default:
			message.Samples = []prompb.Sample{{Timestamp: sample.T, Value: sample.V}}
		}
		messages = append(messages, message)
	}
	return messages
}

// requireSameNatives requires that a node answers a query like the oracle, unless the oracle's own answer varies. Prometheus' engine
// sums some series in the order of a map, which decides the result if their zero buckets or kinds differ.
func requireSameNatives(t *testing.T, oracle, n *regionNode, expr string, over promv1.Range) {
	const attempts = 50
	want, got := askNatives(t, oracle, expr, over), askNatives(t, n, expr, over)
	if want.equals(got) {
		return
	}
	for range attempts {
		if !want.equals(askNatives(t, oracle, expr, over)) {
			return
		}
	}
	require.Equal(t, want, got, "%s on %s, over %+v", expr, n.name, over)
}

// nativeAnswer has the annotations or the error of a query, its series, and all numbers in them.
type nativeAnswer struct {
	Texts   []string
	Numbers []float64
}

func (a nativeAnswer) equals(b nativeAnswer) bool {
	isClose := func(x, y float64) bool {
		return x == y || math.IsNaN(x) && math.IsNaN(y) || math.Abs(x-y) <= 1e-12*math.Abs(x)
	}
	return slices.Equal(a.Texts, b.Texts) && slices.EqualFunc(a.Numbers, b.Numbers, isClose)
}

func askNatives(t *testing.T, n *regionNode, expr string, over promv1.Range) (a nativeAnswer) {
	result, warnings, infos, err := newAPI(t, n.web).QueryRange(t.Context(), expr, over)
	if err != nil {
		text, _, _ := strings.Cut(err.Error(), ";") // What follows is advice, which differs between releases.
		return nativeAnswer{Texts: []string{text}}
	}

	// Prometheus adds this info if the buckets sum to less than the count. Rounding can decide that, and so can the order of nodes.
	infos = slices.DeleteFunc(infos, func(info string) bool { return strings.Contains(info, "has NaN observations") })
	a.Texts = slices.Sorted(slices.Values(slices.Concat([]string(warnings), []string(infos))))
	for _, s := range result.(model.Matrix) {
		a.Texts = append(a.Texts, s.Metric.String())
		for _, p := range s.Values {
			a.Numbers = append(a.Numbers, float64(p.Timestamp), float64(p.Value))
		}
		for _, p := range s.Histograms {
			a.Numbers = append(a.Numbers, float64(p.Timestamp), float64(p.Histogram.Count), float64(p.Histogram.Sum))
			for _, b := range p.Histogram.Buckets {
				a.Numbers = append(a.Numbers, float64(b.Lower), float64(b.Upper), float64(b.Count))
			}
		}
	}
	return a
}
