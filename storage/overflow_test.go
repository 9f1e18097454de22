package storage

import (
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A series that alternates between floats and histograms has a chunk for each sample, so it fills a row with little data.
func TestSeriesLargerThanARow(t *testing.T) {
	testenv.Slow(t)
	const samples, interval = chunk.MaxRowChunks + 1000, 50
	fs, opts := vfs.NewMem(), Options{Retention: century}
	db := run(t, fs, opts)
	refs := define(t, db.DB, 3)
	large, others := refs[0], refs[1:]
	for i := range int64(samples / 2) {
		at := midnight + 2*interval*i
		db.head.Append(&frame.Frame{
			Refs: []series.Ref{large}, Times: []int64{at}, Values: []float64{1},
			Histograms: []frame.Histogram{{Ref: large, T: at + interval, H: &histogram.Histogram{}}},
		})
	}
	put(t, db.DB, row(others, midnight, 1))
	put(t, db.DB, row(others, midnight+testSlot, 2))

	requireSamples := func(db *DB, parts int, tier keys.Tier) {
		t.Helper()
		require.Len(t, db.parts.snapshot(), parts)
		for _, p := range db.parts.snapshot() {
			require.Equal(t, tier, p.Meta().Part.Tier)
		}
		all, err := db.selectSeries(t.Context(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64}, true)
		require.NoError(t, err)
		total := int64(0)
		for _, s := range all {
			total += chunk.CountSamples(s.Chunks)
		}
		require.EqualValues(t, samples+2*len(others), total)
	}

	require.NoError(t, db.Flush(t.Context()))
	requireSamples(db.DB, 3, keys.Raw)

	// A reader that has listed the parts before the seal reads the overflow part too.
	listed := db.parts.snapshot()[0]
	require.NoError(t, db.Seal(t.Context()))
	requireSamples(db.DB, 2, keys.Raw)
	day := series.Selector{Mint: midnight, Maxt: midnight + dayMillis}
	found, err := db.listParts(day, nil, db.policies.Load()).selectPart(listed, day)
	require.NoError(t, err)
	total := int64(0)
	for _, s := range found {
		total += chunk.CountSamples(s.Chunks)
	}
	require.EqualValues(t, samples+2*len(others), total)

	// The day counts as sealed, also after a restart.
	db.stop()
	db = run(t, fs, opts)
	sealed := db.parts.snapshot()
	require.NoError(t, db.Seal(t.Context()))
	db.maintain(midnight + 3*dayMillis)
	db.maintain(midnight + 4*dayMillis)
	require.Equal(t, sealed, db.parts.snapshot())

	// A move has the same limit.
	set, err := db.Select(t.Context(), day)
	require.NoError(t, err)
	other := run(t, vfs.NewMem(), opts)
	_, err = other.Import(t.Context(), set)
	require.NoError(t, err)
	requireSamples(other.DB, 2, keys.Raw)
}

func TestOverflowPartsOfWindows(t *testing.T) {
	many := make([]chunk.Chunk, chunk.MaxRowChunks+1)
	name := keys.Part{Tier: keys.M5, Start: midnight, Seq: 7}
	var parts []retained
	require.NoError(t, eachRow(name, dayMillis, partRow{Chunks: many, days: many[:1]}, func(p keys.Part, row partRow) error {
		require.Equal(t, len(row.Chunks), len(row.days), "windows of a day must cover the same samples as their part")
		parts = append(parts, retained{start: p.Start, width: widths[p.Tier], overflow: len(parts) > 0})
		return nil
	}))
	require.Len(t, parts, 2)
	require.Equal(t, midnight+minuteMillis, parts[1].start)

	// Their month is not merged again.
	now := midnight + 100*dayMillis
	policy := downsamplePolicy{tiers: fiveMinutes(century), now: now, passed: now - dayMillis, before: math.MinInt64}
	_, isDue := policy.next(parts)
	require.False(t, isDue)

	name.Start += dayMillis - time.Minute.Milliseconds()
	err := eachRow(name, dayMillis, partRow{Chunks: many}, func(keys.Part, partRow) error { return nil })
	require.ErrorIs(t, err, chunk.ErrTooLarge, "a part of the next day must not get these samples")
}
