package storage

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// podOn returns a series that has samples during the first hour of some days.
func podOn(t *testing.T, name string, kind func(start, end, step int64) []series.Sample, days ...int64) chunk.Series {
	var samples []series.Sample
	for _, day := range days {
		start := midnight + day*dayMillis
		samples = append(samples, kind(start, start+hour, 30_000)...)
	}
	return encoded(t, series.FromStrings("__name__", "info", "pod", name), samples, 0)
}

// requirePods checks the lists of values and of series for the first hour of a day.
func requirePods(t *testing.T, db *DB, day int64, want ...string) {
	t.Helper()
	start := midnight + day*dayMillis
	sel := series.Selector{Mint: start, Maxt: start + hour, SkipChunks: true, Matchers: []*labels.Matcher{equal("__name__", "info")}}
	values, err := db.LabelValues(t.Context(), "pod", sel)
	require.NoError(t, err)
	require.Equal(t, want, values)

	for _, sel.Days = range []bool{false, true} {
		found, err := db.selectSeries(t.Context(), sel, true)
		require.NoError(t, err)
		require.Len(t, found, len(want))
	}
	for _, p := range db.parts.snapshot() {
		require.NoError(t, p.Verify(db.store))
	}
}

func TestListsOfAnOldHourHaveOnlyThePodsOfItsDay(t *testing.T) {
	// The pods a and c have the days 0 and 2, and b has day 1.
	db := run(t, oldDisk(t, "no-summary"), Options{Tiers: fiveMinutes(century)})
	requirePods(t, db.DB, 1, "a", "b", "c")

	// The upgrade rewrites nothing, but the next import has a summary.
	require.NoError(t, db.Downsample(t.Context()))
	db.backfill(t, podOn(t, "d", floats, 0, 1, 2), podOn(t, "e", floats, 2))
	requirePods(t, db.DB, 1, "a", "b", "c", "d")

	require.NoError(t, db.Downsample(t.Context()))
	require.Len(t, db.parts.snapshot(), 1)
	requirePods(t, db.DB, 0, "a", "c", "d")
	requirePods(t, db.DB, 1, "b", "d")

	require.NoError(t, db.Delete(t.Context(), midnight+dayMillis, midnight+2*dayMillis-1, equal("pod", "d")))
	require.NoError(t, db.CleanTombstones(t.Context()))
	requirePods(t, db.DB, 1, "b")
	requirePods(t, db.DB, 2, "a", "c", "d", "e")
}

func TestPartsShareTheMemoryForReadingAhead(t *testing.T) {
	const days, podsPerDay, idBytes = 3, 200, 500
	db, random := run(t, vfs.NewMem(), Options{Retention: century}), rand.New(rand.NewPCG(1, 2))
	var all []chunk.Series
	for i := range int64(days * podsPerDay) {
		ls := series.FromStrings("__name__", "info", "id", fmt.Sprintf("%0*d", idBytes, random.Uint64()))
		all = append(all, encoded(t, ls, []series.Sample{{T: midnight + i%days*dayMillis}}, 0))
	}
	db.backfill(t, all...)

	taken := int64(0)
	ahead := &series.ReadAhead{Bytes: days * podsPerDay * idBytes / 2, State: &sync.Map{}, Take: func(n int64) error {
		taken += n
		return nil
	}}
	sel := series.Selector{Mint: midnight, Maxt: december, Matchers: []*labels.Matcher{equal("__name__", "info")}}
	want, err := db.selectSeries(t.Context(), sel, true)
	require.NoError(t, err)

	var got []chunk.Series
	for batch := range piecesOf(nil, 4) {
		sel.Shards, sel.ReadAhead = batch, ahead
		found, err := db.selectSeries(t.Context(), sel, true)
		require.NoError(t, err)
		got = append(got, found...)
	}
	require.Equal(t, want, got)
	require.Greater(t, taken, ahead.Bytes/2)
	require.Less(t, taken, ahead.Bytes+ahead.Bytes/10)
}
