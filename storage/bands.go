package storage

import (
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
)

// A part keeps the series of a metric together within each band of shards. Wider bands save disk reads in queries, and cost
// some in copies of single shards; see docs/internals/decisions.

const (
	// narrowBandBits gives bands of 8 shards. A flush writes one stripe of the head at a time, so its bands can't be wider.
	narrowBandBits = DefaultShardBits - head.StripeBits
	// maxNarrowShards is the number of shards up to which any part has narrow bands. Its node would otherwise hold few whole ones.
	maxNarrowShards = 64
)

// flushBandBits returns block.Meta.BandBits for a flush. A store with few shards has no bands.
func (db *DB) flushBandBits() uint8 {
	if db.ShardBits() < DefaultShardBits {
		return 0
	}
	return narrowBandBits
}

func (db *DB) bandBitsFor(shards *series.ShardSet) uint8 {
	bits := db.flushBandBits()
	if bits > 0 && shards.Len() > maxNarrowShards {
		return block.MaxBandBits
	}
	return bits
}

func (db *DB) importBandBits(all []chunk.Series) uint8 {
	shards := &series.ShardSet{Bits: db.ShardBits()}
	for _, s := range all {
		shards.Add(s.Fingerprint.Shard(shards.Bits))
	}
	return db.bandBitsFor(shards)
}

// mergeBandBits never returns narrower bands than an input has, which a scan would have to read several times.
func (db *DB) mergeBandBits(inputs []*part) uint8 {
	widest, shards := uint8(0), &series.ShardSet{Bits: db.ShardBits()}
	for _, p := range inputs {
		widest = max(widest, p.Meta().BandBits)
		if shards.Len() <= maxNarrowShards {
			// The merge reports a header that can't be read.
			_ = p.EstimateShards(db.store, func(first series.Fingerprint, _ int64) { shards.Add(first.Shard(shards.Bits)) })
		}
	}
	return max(widest, db.bandBitsFor(shards))
}
