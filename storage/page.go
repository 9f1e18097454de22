package storage

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// errPageTooLarge stops the selection of a page that exceeds its memory.
var errPageTooLarge = errors.New("the page exceeds its memory")

// SelectPage is Select for as many of the first series as fit into maxBytes, which replaces sel.Limit. A page has at least one
// prefix (series.PrefixBits), whatever its size. sel.Take also counts attempts that have turned out too large.
func (db *DB) SelectPage(ctx context.Context, sel series.Selector, maxBytes int64) (chunk.Page, error) {
	bits := db.ShardBits()
	sizes := make([]int64, 1<<bits)
	err := db.eachSize(ctx, series.Span{Mint: sel.Mint, Maxt: sel.Maxt}, bits, func(_ series.Span, more []int64) {
		for shard, size := range more {
			sizes[shard] += size
		}
	})
	if err != nil {
		return chunk.Page{}, err
	}

	// The sizes are estimates, so the page is planned to be half full. If it overflows all the same, it is halved.
	shards, take := sel.Shards.Between(0, series.Prefixes), sel.Take
	first, end := planPage(shards, bits, sizes, maxBytes/2)
	for {
		isSmallest := end-first <= 1
		var used atomic.Int64
		sel.Shards, sel.Limit = shards.Between(0, end), 0
		sel.Take = func(bytes int64) error {
			if used.Add(bytes) > maxBytes && !isSmallest {
				return errPageTooLarge
			}
			if take != nil {
				return take(bytes)
			}
			return ctx.Err()
		}

		found, err := db.selectSeries(ctx, sel, true)
		if errors.Is(err, errPageTooLarge) {
			end = first + (end-first)/2
			continue
		}
		if err != nil {
			return chunk.Page{}, err
		}

		if shards.Between(end, series.Prefixes).Len() == 0 {
			end = series.Prefixes
		}
		return chunk.Page{Series: found, End: end}, nil
	}
}

// planPage returns the range of prefixes of the first page of a set: the longest that is expected to take at most target bytes.
// sizes has the bytes of each of 1<<bits shards.
func planPage(set *series.ShardSet, bits uint8, sizes []int64, target int64) (first, end int) {
	set = set.Overlapping(max(set.Bits, bits))
	width, finer := series.Prefixes>>set.Bits, set.Bits-bits

	for shard := range set.All() {
		start, size := int(shard)*width, sizes[shard>>finer]>>finer
		switch {
		case end == 0 && size > target:
			return start, start + max(1, int(float64(width)*float64(target)/float64(size)))
		case end == 0:
			first = start
		case size > target:
			return first, end
		}
		end = start + width
		target -= size
	}
	return first, end
}
