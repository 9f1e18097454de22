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
	const nSeries, rounds = 600, 130
	for width := uint8(3); width <= DefaultShardBits; width++ {
		db := run(t, vfs.NewMem(), Options{Retention: century})
		scrapeCostly(t, db.DB, define(t, db.DB, nSeries), rounds)
		db.opts.SeriesBytes = 4 * db.head.BytesBefore(math.MaxInt64) / (1<<width - 1)
		require.Equal(t, width, db.flusher.rangeBits(math.MaxInt64))

		requireAll := func() {
			t.Helper()
			set, err := db.Select(t.Context(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
			require.NoError(t, err)
			samples := 0
			for set.Next() {
				for _, c := range set.At().Chunks {
					samples += c.Samples
				}
			}
			require.NoError(t, set.Err())
			require.NoError(t, set.Close())
			require.Equal(t, nSeries*rounds, samples, "width %d", width)
		}
		require.NoError(t, db.Flush(t.Context()))
		requireAll()
		require.NoError(t, db.Seal(t.Context()))
		requireAll()
		db.stop()
	}
}
