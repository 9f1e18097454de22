package querier_test

import (
	"fmt"
	"math/rand/v2"
	"sort"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A query over a long window works with a fraction of the memory that its chunks take.
func TestLongWindowsInBatches(t *testing.T) {
	testenv.NoRace(t)
	const (
		seriesCount = 1200
		interval    = 30_000
		end         = 12 * 3_600_000
	)
	db, rng := openMemoryDB(t), rand.New(rand.NewPCG(1, 1))
	for i := range seriesCount {
		var samples []series.Sample
		for at, v := int64(0), 0.0; at < end; at += interval {
			v += float64(rng.IntN(60_000))
			samples = append(samples, series.Sample{T: at, V: v})
		}
		appendSamples(t, db, series.FromStrings("__name__", "m_total", "i", fmt.Sprint(i)), samples)
	}
	require.NoError(t, db.Flush(t.Context()))

	d, small := newWorkloadDifferential(t, 1), querier.Options{MaxQueryBytes: 2 << 20}
	oracle, standalone := d.open(db, querier.Options{Plain: true}), d.open(db, small)
	_, err := standalone.Instant(t.Context(), "sum(increase(m_total[12h]))", time.UnixMilli(end), querier.QueryOptions{NoPushDown: true})
	require.ErrorContains(t, err, "max_query_bytes", "all chunks at once")

	unestimated := struct{ leaf.Store }{db} // as if the samples were in the head
	withGaps := queriertest.NewCluster(t, []leaf.Store{db, unestimated}, 2, small)
	withGaps.AddGap(0, interval, 2*interval)
	withGaps.AddGap(1, 5*interval, 6*interval)
	engines := map[string]*querier.Engine{
		"standalone":          standalone,
		"without an estimate": d.open(unestimated, small),
		"all replicas here":   queriertest.NewCluster(t, []leaf.Store{db, db}, 2, small).Engines[0],
		"other nodes":         queriertest.NewCluster(t, []leaf.Store{db, unestimated}, 1, small).Engines[0],
		"merged by a replica": withGaps.Engines[0],
		"merged by the other": withGaps.Engines[1],
	}
	for _, expr := range []string{
		"sum(increase(m_total[12h]))",
		"sum(avg_over_time(m_total[12h]))",
		"increase(m_total[12h])",
		"sum(topk(3, count_over_time(m_total[12h])))", // All series are tied.
	} {
		want, err := oracle.Instant(t.Context(), expr, time.UnixMilli(end), querier.QueryOptions{})
		require.NoError(t, err)
		for name, e := range engines {
			got, err := e.Instant(t.Context(), expr, time.UnixMilli(end), querier.QueryOptions{})
			require.NoError(t, err, "%s: %s", name, expr)
			require.Empty(t, difference(want.Value, got.Value), "%s: %s", name, expr)
			got.Close()
		}
		want.Close()
	}
}

// storeInParts stores series over two days, with one part for every two hours.
func storeInParts(t *testing.T, seriesCount int, interval int64, value func(series int, at int64) float64) (db *storage.DB, end time.Time) {
	t.Helper()
	const slot, span = 2 * 3_600_000, 48 * 3_600_000
	db = openMemoryDB(t)
	for start := int64(0); start < span; start += slot {
		for i := range seriesCount {
			var samples []series.Sample
			for at := start; at < start+slot; at += interval {
				samples = append(samples, series.Sample{T: at, V: value(i, at)})
			}
			appendSamples(t, db, series.FromStrings("__name__", "m", "i", fmt.Sprint(i), "job", "x"), samples)
		}
		require.NoError(t, db.Flush(t.Context()))
	}
	return db, time.UnixMilli(span)
}

func TestSummariesNeedNoMoreMemoryThanSamples(t *testing.T) {
	const interval = 2 * 3_600_000
	db, end := storeInParts(t, 100, interval, func(int, int64) float64 { return 1 })
	d := newWorkloadDifferential(t, 1)
	succeeds := func(store leaf.Store, maxBytes int) bool {
		e := d.open(store, querier.Options{MaxQueryBytes: int64(maxBytes)})
		got, err := e.Instant(t.Context(), "sum(increase(m[3d]))", end, querier.QueryOptions{NoPushDown: true})
		if err == nil {
			got.Close()
		}
		return err == nil
	}

	const step = 16 << 10
	steps := 1 + sort.Search(1024, func(i int) bool { return succeeds(samplesOnly{db}, (i+1)*step) })
	require.Greater(t, steps, 10)
	require.True(t, succeeds(db, steps*step))
}

// Summaries can't give the exact sum of values that cancel each other out. The query must not lose its batches for that.
func TestCancellingValuesAreSummedInBatches(t *testing.T) {
	testenv.NoRace(t)
	const interval = 60_000
	rng, cycle := rand.New(rand.NewPCG(1, 1)), []float64{5e8, .01, -.01, -5e8}
	db, end := storeInParts(t, 200, interval, func(series int, at int64) float64 {
		if series == 0 {
			return cycle[at/interval%4]
		}
		return rng.Float64()
	})

	d, small := newWorkloadDifferential(t, 1), querier.Options{MaxQueryBytes: 3 << 20}
	oracle := d.open(db, querier.Options{Plain: true})
	engines := []*querier.Engine{d.open(db, small), d.open(db, querier.Options{}), queriertest.NewCluster(t, []leaf.Store{db, db}, 1, small).Engines[0]}
	for _, expr := range []string{"sum(sum_over_time(m[3d]))", "avg_over_time(m[3d])"} {
		want, err := oracle.Instant(t.Context(), expr, end, querier.QueryOptions{})
		require.NoError(t, err)
		for i, e := range engines {
			got, err := e.Instant(t.Context(), expr, end, querier.QueryOptions{})
			require.NoError(t, err, "engine %d: %s", i, expr)
			require.Empty(t, difference(want.Value, got.Value), "engine %d: %s", i, expr)
			got.Close()
		}
		want.Close()
	}
}
