package storage

import (
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// forMoveAndRepair runs a test with Receive and with Mend, each on a store in which the days before december are due.
func forMoveAndRepair(t *testing.T, test func(t *testing.T, db *running, store func(chunk.SeriesSet) ImportInfo)) {
	for name, store := range map[string]func(*running, chunk.SeriesSet) (ImportInfo, error){
		"move": func(db *running, set chunk.SeriesSet) (ImportInfo, error) { return db.Receive(t.Context(), set) },
		"repair": func(db *running, set chunk.SeriesSet) (ImportInfo, error) {
			return db.Mend(t.Context(), set, series.Selector{Maxt: math.MaxInt64})
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := run(t, vfs.NewMem(), dueBy(december))
			test(t, db, func(set chunk.SeriesSet) ImportInfo {
				info, err := store(db, set)
				require.NoError(t, err)
				return info
			})
		})
	}
}

func TestCopiedMonthBecomesOnePart(t *testing.T) {
	sender := run(t, vfs.NewMem(), dueBy(december))
	sender.backfill(t,
		encoded(t, named("lasting"), floats(midnight, december, 60_000), 0),
		encoded(t, named("sparse"), floats(midnight, december, hour), 0),
		encoded(t, named("histogram"), histograms(midnight+20*hour, midnight+30*hour, 60_000), 0),
	)

	forMoveAndRepair(t, func(t *testing.T, db *running, store func(chunk.SeriesSet) ImportInfo) {
		store(everythingOf(t, sender.DB))
		require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
		require.Equal(t, digests(t, sender.DB, midnight, december, 0), digests(t, db.DB, midnight, december, 0))
		require.InEpsilon(t, sender.parts.snapshot()[0].bytes(), db.parts.snapshot()[0].bytes(), 0.05)

		require.Zero(t, store(everythingOf(t, sender.DB)), "a repeated copy stores nothing")
	})
}

// Two replicas may each have every other sample of a day that is due. Windows of either would shut out the other's.
func TestCopiedRawSamplesStayRaw(t *testing.T) {
	forMoveAndRepair(t, func(t *testing.T, db *running, store func(chunk.SeriesSet) ImportInfo) {
		ls := named("halves")
		for _, offset := range []int64{0, 15_000} {
			store(chunk.SetOf([]chunk.Series{encoded(t, ls, floats(midnight+offset, midnight+hour, 30_000), 0)}))
		}
		requireSamples(t, floats(midnight, midnight+hour, 15_000), samplesIn(t, db.chunks(t, ls), 0))
	})
}

// The sender has downsampled a day early, to free space.
func TestMoveNeverCoarsensOwnSamples(t *testing.T) {
	const width = 5 * 60_000
	db := run(t, vfs.NewMem(), dueBy(december))
	ls, all := named("early"), floats(december+1000, december+2*hour, 15_000)
	own := between(all, december, december+hour+60_000)
	db.write(t, ls, own)

	_, err := db.Receive(t.Context(), chunk.SetOf([]chunk.Series{encoded(t, ls, all, width)}))
	require.NoError(t, err)
	require.NoError(t, db.Seal(t.Context()))

	require.Equal(t, []keys.Tier{keys.Raw}, db.tiers())
	requireSamples(t, own, samplesIn(t, db.chunks(t, ls), 0))
	require.NotEmpty(t, windows(t, db.DB, december+hour+width, december+2*hour))
}

// While a node is down, a move reads two replicas, whose chunks may be cut differently.
func TestWindowsOfTwoSendersAreNoLoss(t *testing.T) {
	const width = 5 * 60_000
	db := run(t, vfs.NewMem(), dueBy(december))
	ls, all := named("twice"), floats(midnight+1000, midnight+4*hour, 15_000)
	both := encoded(t, ls, all, width)
	both.Chunks = append(both.Chunks, encoded(t, ls, between(all, midnight+hour, december), width).Chunks...)

	_, err := db.Receive(t.Context(), chunk.SetOf([]chunk.Series{both}))
	require.NoError(t, err)
	requireAggregates(t, all, db.chunks(t, ls), width)
	require.Zero(t, testutil.ToFloat64(db.metrics.ignored))
}
