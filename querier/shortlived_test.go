package querier_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestDifferentialOfShortLivedSeries is TestDifferential with series that live for up to a third of the hour, on one
// node and on three.
func TestDifferentialOfShortLivedSeries(t *testing.T) {
	testenv.NoRace(t)
	queries, computed := 0, 0
	for seed := range dataSets(t, *differentialTime/8, func() { require.Greater(t, computed, queries/8) }) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := newDifferential(t, seed, false)
			d.shortenLives()
			for range 150 {
				d.compare()
			}
			d.columns = d.openCluster(d.opts)
			for range 75 {
				d.compare()
			}
			queries, computed = queries+d.asked, computed+d.parts("computed")
		})
	}
	t.Logf("%d queries", queries)
}

func (d *differential) shortenLives() {
	for i := range d.store.series {
		s := &d.store.series[i]
		samples := randomSamples(d.rng, string(s.Labels.Get("__name__")))
		length := 1 + d.rng.IntN(1+len(samples)/3)
		s.Chunks = randomChunks(d.rng, samples[d.rng.IntN(len(samples)-length+1):][:length])
	}
}

// A job starts a pod every five minutes. A float for each pod and step would take 32 MB, which is eight times the limit.
func TestMemoryFollowsLifetimes(t *testing.T) {
	testenv.NoRace(t)
	const (
		pods     = 1000
		interval = 300_000
	)
	store := &fixedStore{}
	for pod := range int64(pods) {
		var samples []series.Sample
		for i := range int64(4) {
			samples = append(samples, series.Sample{T: pod*interval + i*30_000, V: float64(15 * i)})
		}
		samples = append(samples, series.Sample{T: pod*interval + 120_000, V: staleMarker})
		_, chunks := chunksOf(t, samples, math.MinInt64)
		for _, le := range []string{"1", "+Inf"} {
			ls := series.FromStrings("__name__", "m_total", "le", le, "pod", fmt.Sprint(pod))
			store.series = append(store.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
		}
	}
	sortSeries(store.series)

	opts := querier.Options{MaxQueryBytes: 4 << 20}
	engines := slices.Concat(
		queriertest.NewCluster(t, []leaf.Store{store}, 1, opts).Engines,
		queriertest.NewCluster(t, []leaf.Store{store, store}, 1, opts).Engines[:1],
	)
	for inner, want := range map[string]float64{
		`max by (pod) (rate(m_total[75s]))`:                pods,
		`avg by (pod) (m_total)`:                           pods,
		`quantile by (pod) (0.5, m_total)`:                 pods,
		`quantile(0.5, m_total)`:                           1,
		`topk(2, m_total)`:                                 2 * pods,
		`count_values by (pod) ("v", m_total * 0)`:         pods,
		`histogram_quantile(0.5, m_total)`:                 pods,
		`m_total * on (pod) group_left m_total{le="1"}`:    2 * pods,
		`m_total and on (pod) m_total`:                     2 * pods,
		`m_total or m_total offset 2m`:                     2 * pods,
		`max_over_time(sum by (pod) (m_total)[5m:1m]) + 1`: pods,
	} {
		for _, e := range engines {
			expr := "count(quantile_over_time(0.95, (" + inner + ")[84h:75s]))"
			r, err := e.Instant(t.Context(), expr, time.UnixMilli(pods*interval), querier.QueryOptions{})
			require.NoError(t, err, expr)
			require.Equal(t, want, r.Value.(promql.Vector)[0].F, expr)
			r.Close()
		}
	}
}
