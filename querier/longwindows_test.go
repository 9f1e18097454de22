package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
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
