package storage

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// scrapeCostly appends that many rounds of computed floats, counters and histograms.
func scrapeCostly(t *testing.T, db *DB, refs []series.Ref, rounds int64) {
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range rounds {
		f, at := &frame.Frame{}, floor(storagetest.Base, testSlot)+round*15_000
		for i, ref := range refs {
			if i%3 == 0 {
				f.Histograms = append(f.Histograms, frame.Histogram{Ref: ref, T: at, H: tsdbutil.GenerateTestHistogram(round)})
				continue
			}
			v := rng.Float64()
			if i%3 == 1 {
				v = float64(1000*round + rng.Int64N(1000))
			}
			f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, at), append(f.Values, v)
		}
		rejected, err := db.Append(t.Context(), f)
		require.NoError(t, err)
		require.Empty(t, rejected)
	}
}

func TestFlushJoinsShortChunks(t *testing.T) {
	const nSeries, rounds = 90, 480
	var chunks, bytes [2]int64
	for budget := range int64(2) {
		events := Events{Flushed: func(f FlushInfo) { bytes[budget] = f.Bytes }}
		db := run(t, vfs.NewMem(), Options{Retention: century, SeriesBytes: budget, Events: events})
		scrapeCostly(t, db.DB, define(t, db.DB, nSeries), rounds)
		chunks[budget] = db.head.Stats().Chunks
		require.NoError(t, db.Flush(t.Context()))
	}
	require.Greater(t, chunks[1], 6*chunks[0])
	require.Less(t, bytes[1]-bytes[0], chunks[1]-chunks[0], "a chunk that was not joined would take dozens of bytes")
}

func TestReplayExceedsABudgetThatIsTooSmall(t *testing.T) {
	const nSeries, rounds = 900, 40
	fs := vfs.NewMem()
	db := run(t, fs, Options{Retention: century})
	scrapeCostly(t, db.DB, define(t, db.DB, nSeries), rounds)
	db.stop()

	for budget, exceeded := range map[int64]bool{0: false, 900 << 10: false, 100 << 10: true} {
		var info ReplayInfo
		db = run(t, fs, Options{Retention: century, SeriesBytes: budget, Events: Events{Replayed: func(r ReplayInfo) { info = r }}})
		require.Equal(t, exceeded, info.ExcessBytes > 0, budget)
		require.EqualValues(t, nSeries*rounds, db.head.Stats().Samples, budget)
		db.stop()
	}
}

func TestLargeFlushesHaveMoreRanges(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const nSeries, megabytes = 100, 70
	db := run(t, vfs.NewMem(), Options{Retention: century, SeriesBytes: 64 << 20})
	refs := define(t, db.DB, nSeries)
	require.EqualValues(t, 3, db.flushWidth(math.MaxInt64))

	rng := rand.New(rand.NewPCG(1, 1))
	for _, ref := range refs {
		f := &frame.Frame{}
		for i := range int64(megabytes << 20 / nSeries / 7) {
			f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, storagetest.Base+i), append(f.Values, rng.Float64())
		}
		require.Empty(t, db.head.Append(f))
	}
	require.EqualValues(t, 4, db.flushWidth(math.MaxInt64))
}
