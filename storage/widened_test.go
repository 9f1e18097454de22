package storage

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

var hourlyTier = []Tier{{Width: time.Hour, Retention: century}}

// hourlyHistograms returns a DB that has taken two days of a histogram, with one reset, from windows of 5 minutes to hourly ones.
func hourlyHistograms(t *testing.T) *DB {
	const resetAfter = 1530
	var b chunk.Builder
	for i := range int64(2 * samplesPerDay) {
		count := i%resetAfter + 1
		h := &histogram.Histogram{Count: uint64(count), PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []int64{count}}
		require.NoError(t, b.Append(series.Sample{T: midnight + 7000 + i*60_000, H: h}))
	}
	thinned, err := chunk.Downsample(nil, b.Close(nil), 300_000)
	require.NoError(t, err)

	db := run(t, vfs.NewMem(), Options{Tiers: hourlyTier}).DB
	ls := series.FromStrings("__name__", "latency", "i", "0")
	_, err = db.Backfill(t.Context(), []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: thinned}}, nil)
	require.NoError(t, err)
	return db
}

func TestWideHistogramsBesideOldOnes(t *testing.T) {
	const sidesOfReset = 2
	narrow, wide := run(t, oldDisk(t, "narrow-histograms"), Options{Tiers: hourlyTier}).DB, hourlyHistograms(t)
	require.Zero(t, narrow.format.features&withBands)
	require.NotZero(t, wide.format.features&withBands)

	p := wide.parts.snapshot()[0]
	require.EqualValues(t, 2*48+sidesOfReset, p.Meta().Samples)
	require.EqualValues(t, 2*2+sidesOfReset, p.days.Meta().Samples)
	require.Equal(t, p.Meta().Bytes+p.days.Meta().Bytes, wide.DataBytes())
	found, err := wide.selectSeries(t.Context(), byDays("0"), true)
	require.NoError(t, err)
	require.EqualValues(t, p.Meta().Samples, chunk.CountSamples(found[0].Chunks), "queries do not read histograms by days")

	require.NoError(t, narrow.Downsample(t.Context()))
	require.EqualValues(t, 2*48*12, narrow.parts.snapshot()[0].Meta().Samples, "the upgrade rewrites nothing")

	// Repair finds no difference, and would copy nothing in either direction.
	month := series.Selector{Mint: midnight, Maxt: monthEnd(midnight) - 1}
	var digests [][]series.Digest
	for from, to := range map[*DB]*DB{narrow: wide, wide: narrow} {
		d, err := from.Digests(t.Context(), series.DigestQuery{Shards: shardRange(0, 256), Mint: month.Mint, Maxt: month.Maxt, Slot: dayMillis})
		require.NoError(t, err)
		digests = append(digests, d)

		set, err := from.Select(t.Context(), month)
		require.NoError(t, err)
		mended, err := to.Mend(t.Context(), set, month)
		require.NoError(t, err)
		require.Zero(t, mended.Samples)
	}
	require.Equal(t, digests[0], digests[1])
}
