package storage

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// pageSizes returns the memory that each page of a selection takes, and checks that the pages add up to the selection.
func pageSizes(t *testing.T, db *DB, sel series.Selector, maxBytes int64) (sizes []int64) {
	t.Helper()
	want, err := db.selectSeries(t.Context(), sel, true)
	require.NoError(t, err)

	set, err := chunk.Paged(sel.Shards, func(left *series.ShardSet) (chunk.Page, error) {
		one := sel
		one.Shards = left
		page, err := db.SelectPage(t.Context(), one, maxBytes)
		require.NoError(t, err)

		var taken int64
		one.Shards = left.Between(0, page.End)
		one.Take = func(bytes int64) error {
			taken += bytes
			return nil
		}
		_, err = db.Select(t.Context(), one)
		sizes = append(sizes, taken)
		return page, err
	})
	require.NoError(t, err)

	for _, s := range want {
		require.True(t, set.Next())
		require.Zero(t, chunk.CompareSeries(s, set.At()))
		require.Equal(t, chunk.CountSamples(s.Chunks), chunk.CountSamples(set.At().Chunks))
	}
	require.False(t, set.Next())
	require.NoError(t, set.Err())
	return sizes
}

// Pages stay within their memory, although long labels make the estimate far too low, and a shard is larger than a page.
func TestPagesAddUpToTheSelection(t *testing.T) {
	const maxBytes = 128 << 10
	db := run(t, vfs.NewMem(), dueBy(december))
	require.NoError(t, db.SetShardBits(1))

	var all []chunk.Series
	for i := range 600 {
		ls := series.FromStrings("__name__", "m", "id", fmt.Sprint(i, strings.Repeat("x", 2000)))
		all = append(all, encoded(t, ls, floats(midnight, midnight+hour, 60_000), 0))
		if i%50 == 0 {
			db.write(t, ls, floats(december, december+hour, 60_000))
		}
	}
	db.backfill(t, all...)

	random := rand.New(rand.NewPCG(1, 2))
	sets := []*series.ShardSet{nil, {Bits: 3}}
	for _, bits := range []uint8{1, 5, series.PrefixBits} {
		set := &series.ShardSet{Bits: bits}
		for range 1 << (bits - 1) {
			set.Add(series.Shard(random.IntN(1 << bits)))
		}
		sets = append(sets, set)
	}
	for _, shards := range sets {
		sizes := pageSizes(t, db.DB, series.Selector{Maxt: math.MaxInt64, Shards: shards, Bulk: true}, maxBytes)
		require.Less(t, len(sizes), 40)
		for _, size := range sizes {
			require.LessOrEqual(t, size, int64(maxBytes))
		}
	}
}

func TestPageHasASeriesThatExceedsItsMemory(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	large := encoded(t, named("large"), floats(midnight, midnight+hour, 1000), 0)
	db.backfill(t, large)

	shards := &series.ShardSet{Bits: 14}
	shards.Add(large.Fingerprint.Shard(shards.Bits))
	require.Len(t, pageSizes(t, db.DB, series.Selector{Maxt: math.MaxInt64, Shards: shards}, 1), 4, "one for each prefix")
}

func TestExtents(t *testing.T) {
	db := run(t, vfs.NewMem(), dueBy(december))
	ls := named("lasting")
	db.backfill(t, encoded(t, ls, floats(midnight+hour, december+dayMillis+hour, 60_000), 0))
	db.write(t, ls, floats(december+3*dayMillis, december+3*dayMillis+hour, 60_000))

	spansOf := func(sel series.Selector) (spans []series.Span) {
		extents, err := db.Extents(t.Context(), sel)
		require.NoError(t, err)
		for _, e := range extents {
			require.Positive(t, e.Bytes)
			spans = append(spans, e.Span)
		}
		return spans
	}
	month := series.Span{Mint: midnight, Maxt: december - 1}
	day := func(n int64) series.Span { return series.Aligned(december+n*dayMillis, dayMillis) }
	require.Equal(t, []series.Span{month, day(0), day(1), day(3)}, spansOf(series.Selector{Maxt: math.MaxInt64}))
	require.Equal(t, []series.Span{month}, spansOf(series.Selector{Mint: december - hour, Maxt: december - 1}))

	other := &series.ShardSet{Bits: 1}
	other.Add(1 - ls.Fingerprint().Shard(1))
	require.Empty(t, spansOf(series.Selector{Maxt: december, Shards: other}))

	require.Equal(t, december, db.MergedBefore(time.Now()))
}
