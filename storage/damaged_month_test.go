package storage

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

func TestCorruptHeaderOfAMonthIsReportedForAllItsDays(t *testing.T) {
	var reported []series.Span
	fs, opts := vfs.NewMem(), dueBy(december)
	opts.Events.Damaged = func(d integrity.Damage) { reported = append(reported, series.Span{Mint: d.Mint, Maxt: d.Maxt}) }
	db := run(t, fs, opts)
	db.backfill(t, encoded(t, named("lasting"), floats(midnight, december, 60_000), 0))

	header := keys.AppendHeader(nil, db.parts.snapshot()[0].Meta().Part)
	require.NoError(t, db.store.Set(header, []byte{255, 255, 255}, pebble.Sync))
	db.stop()

	db = run(t, fs, opts)
	require.Equal(t, []series.Span{series.MonthOf(midnight)}, reported)
	require.Len(t, db.LostParts(), 1)
	require.Equal(t, series.MonthOf(midnight), db.LostParts()[0].Span)

	keptFrom := db.retainer.keptFrom.Swap(series.MonthOf(midnight).Maxt + 1)
	require.Empty(t, db.LostParts(), "retention would have dropped it")
	db.retainer.keptFrom.Store(keptFrom)

	require.NoError(t, db.AcknowledgeLostParts())
	db.stop()
	db = run(t, fs, opts)
	require.Empty(t, db.LostParts())
	require.Len(t, reported, 2, "the part stays")

	db.backfill(t, encoded(t, named("lasting"), floats(midnight, december, 60_000), 0))
	require.NotEqual(t, header, keys.AppendHeader(nil, db.parts.snapshot()[0].Meta().Part), "a restore gets keys of its own")
}

func TestCorruptDailyWindowsAreRebuilt(t *testing.T) {
	failures := 0
	opts := dueBy(december)
	opts.Events.Background = func(string, error) { failures++ }
	db, ls := run(t, vfs.NewMem(), opts), named("lasting")
	db.backfill(t, encoded(t, ls, floats(midnight, december, 60_000), 0))
	width := func() int64 {
		found, err := db.selectSeries(t.Context(), series.Selector{Mint: midnight, Maxt: december, Days: true}, true)
		require.NoError(t, err)
		return found[0].Chunks[0].Width()
	}

	row := keys.AppendChunk(nil, db.parts.snapshot()[0].days.Meta().Part, ls.Fingerprint().Shard(db.ShardBits()-narrowBandBits)<<narrowBandBits, 0)
	require.NoError(t, db.store.Set(row, []byte{255, 255, 255}, pebble.Sync))
	for range 2 {
		require.Equal(t, widths[keys.M5], width())
	}

	db.Maintain(t.Context(), time.Now())
	require.Equal(t, dayMillis, width())
	require.Equal(t, 1, failures)
}
