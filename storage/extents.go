package storage

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// selectedSeriesBytes is about what a selected series of the head takes besides its closed chunks, mostly for its labels.
const selectedSeriesBytes = 400

// Extents returns the time ranges in which the selector's shards are stored together, oldest first, as far as they overlap its
// time range. A reader that follows them gets each chunk once. They are only a hint: there may be samples between them.
func (db *DB) Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error) {
	var extents []series.Extent
	bits := db.ShardBits()
	shares := sharesOf(sel.Shards, bits)
	err := db.eachSize(ctx, series.Span{Mint: sel.Mint, Maxt: sel.Maxt}, bits, func(span series.Span, sizes []int64) {
		selected := 0.0
		for shard, size := range sizes {
			selected += shares[shard] * float64(size)
		}
		if selected > 0 {
			days := series.Span{Mint: series.Aligned(span.Mint, dayMillis).Mint, Maxt: series.Aligned(span.Maxt, dayMillis).Maxt}
			extents = append(extents, series.Extent{Span: days, Bytes: int64(math.Ceil(selected))})
		}
	})
	return series.JoinExtents(extents), err
}

// MergedBefore returns the time before which months are due to be stored as one part each, or math.MinInt64 without tiers.
func (db *DB) MergedBefore(now time.Time) int64 {
	r := db.retention.Load()
	if len(r.keeps()) == 0 {
		return math.MinInt64
	}
	return monthOf(now.Add(-r.Raw - downsampleAfter).UnixMilli())
}

// sharesOf returns the fraction of each of 1<<bits shards that is in a set. A nil set has all series.
func sharesOf(set *series.ShardSet, bits uint8) []float64 {
	set = set.Between(0, series.Prefixes)
	set = set.Overlapping(max(set.Bits, bits))

	shares, finer := make([]float64, 1<<bits), set.Bits-bits
	for shard := range set.All() {
		shares[shard>>finer] += 1 / float64(int(1)<<finer)
	}
	return shares
}

// eachSize calls visit for each part and each slot of the head that overlaps a time range, with an estimate of the memory that a
// selection takes for each of 1<<bits shards. The sizes are valid during the call.
func (db *DB) eachSize(ctx context.Context, within series.Span, bits uint8, visit func(span series.Span, sizes []int64)) error {
	if err := db.beginRead(); err != nil {
		return err
	}
	defer db.reading.RUnlock()

	sizes := make([]int64, 1<<bits)
	for _, listed := range db.parts.overlapping(within.Mint, within.Maxt) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for p := range listed.current {
			clear(sizes)
			err := p.EstimateShards(db.store, func(first series.Fingerprint, bytes int64) { sizes[first.Shard(bits)] += bytes })
			if err != nil {
				return db.readError("estimate the size of", p, err)
			}
			visit(p.span(), sizes)
		}
	}

	// The head does not count by shard.
	for start, samples := range db.head.SlotSamples() {
		slot := series.Aligned(start, db.opts.Slot.Milliseconds())
		if !slot.Overlaps(within) {
			continue
		}
		bytes := samples + min(samples, int64(db.head.Active()))*selectedSeriesBytes
		for shard := range sizes {
			sizes[shard] = bytes>>bits + 1
		}
		visit(slot, sizes)
	}
	return nil
}
