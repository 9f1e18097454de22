package move

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// agedWorld is a world whose sender has a large merged month, a large day and two small ones. A request takes ten seconds.
type agedWorld struct {
	*world
	stored []series.Extent
}

func newAgedWorld(t *testing.T) *agedWorld {
	today := floor(time.Now().UnixMilli(), day)
	daysAgo := func(first, last int64) series.Span {
		return series.Span{Mint: today - first*day, Maxt: today - (last-1)*day - 1}
	}
	w := &agedWorld{world: newWorld(t, 3), stored: []series.Extent{
		{Span: daysAgo(9, 4), Bytes: 20 * requestBytes},
		{Span: daysAgo(2, 2), Bytes: 2 * requestBytes},
		{Span: daysAgo(1, 1), Bytes: littleBytes / 4},
		{Span: daysAgo(0, 0), Bytes: littleBytes / 4},
	}}
	w.rate = int64(w.bytes) / 10
	w.extents = func(_ context.Context, _ *series.ShardSet, within series.Span) ([]series.Extent, error) {
		return slices.DeleteFunc(slices.Clone(w.stored), func(e series.Extent) bool { return !e.Overlaps(within) }), nil
	}
	return w
}

// timesCopied returns the least and the most requests that have overlapped a time range, among the series of some shards.
func (w *agedWorld) timesCopied(shards []series.Shard, span series.Span) (least, most int) {
	counts := make([]int, series.Prefixes)
	for _, c := range w.copies() {
		if span.Overlaps(series.Span{Mint: c.Mint, Maxt: c.Maxt}) {
			for prefix := range c.Shards.Overlapping(series.PrefixBits).All() {
				counts[prefix]++
			}
		}
	}

	var ofShards []int
	const width = series.Prefixes / 8
	for _, s := range shards {
		ofShards = append(ofShards, counts[int(s)*width:][:width]...)
	}
	return slices.Min(ofShards), slices.Max(ofShards)
}

func TestMoveIsInterruptedWithinAMonth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newAgedWorld(t)
		shards := w.shards()
		stop, _ := w.start()
		w.wait("a part of the month is copied", func() bool { return len(w.copied) >= 10 })
		stop()

		saved, err := (&Mover{opts: Options{FS: w.disk, Dir: "data"}}).load()
		require.NoError(t, err)
		require.NotNil(t, saved.Within)

		stop, _ = w.start()
		defer stop()
		w.wait("the move ends", func() bool { return len(w.filled) > 0 })

		for at := oldest(time.Now(), 10*24*time.Hour); at < time.Now().UnixMilli()+day; at += day {
			least, _ := w.timesCopied(shards, series.Span{Mint: at, Maxt: at})
			require.Equal(t, 1, least)
		}
		for i := range w.stored {
			_, most := w.timesCopied(shards, w.stored[i].Span)
			require.Equal(t, 1, most, "extent %d", i)
		}
		require.Equal(t, w.stored[2].Mint, w.copies()[0].Mint, "the small days come first, and together")
	})
}

func TestProgressWithinAMonth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newAgedWorld(t)
		stop, _ := w.start()
		w.wait("the move ends", func() bool { return len(w.filled) > 0 })
		stop()

		var daysLeft []int
		for _, p := range w.told() {
			daysLeft = append(daysLeft, p.DaysLeft)
		}
		require.Equal(t, []int{11, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0}, slices.Compact(daysLeft))
	})
}

func TestEndOfShare(t *testing.T) {
	const width = series.Prefixes / 8
	shards := &series.ShardSet{Bits: 3}
	for _, s := range []series.Shard{1, 2, 6} {
		shards.Add(s)
	}
	for name, c := range map[string]struct{ from, shares, want int }{
		"everything":            {0, 1, series.Prefixes},
		"whole shards":          {0, 2, 2 * width},
		"half a shard":          {0, 6, width + width/2},
		"up to the next shard":  {2*width + width/2, 6, 6 * width},
		"the last share":        {6 * width, 3, series.Prefixes},
		"at least one prefix":   {width, 1 << 30, width + 1},
		"beyond the last shard": {7 * width, 6, series.Prefixes},
	} {
		require.Equal(t, c.want, endOfShare(shards, c.from, c.shares), name)
	}
}

func TestGoldenPosition(t *testing.T) {
	s := someState()
	s.Within = &position{Mint: 1_698_796_800_000, Prefix: 832}
	decoded, err := decodeState(golden.Fixture(t, "testdata/v1/fill-within.json", durable.Encode(s)))
	require.NoError(t, err)
	require.Equal(t, s, decoded)

	for _, invalid := range []position{{Mint: s.Before}, {Prefix: -1}, {Prefix: series.Prefixes}} {
		s.Within = &invalid
		_, err := decodeState(durable.Encode(s))
		require.ErrorContains(t, err, "position is invalid")
	}
}
