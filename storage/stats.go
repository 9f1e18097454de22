package storage

import (
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// Stats has figures about the node's data.
type Stats struct {
	Head head.Stats
	// Index ranks what is in the head.
	Index index.Stats
	Parts []PartStats
}

// PartStats has figures about one part.
type PartStats struct {
	Name            string
	MinT, MaxT      int64 // inclusive, milliseconds
	Series, Samples int64
	Bytes           int64
}

// Stats returns figures about the node's data, with the largest limit entries of each ranking.
func (db *DB) Stats(limit int) Stats {
	s := Stats{Head: db.head.Stats(), Index: db.head.IndexStats(limit)}
	for _, p := range db.parts.snapshot() {
		m := p.Meta()
		s.Parts = append(s.Parts, PartStats{
			Name: m.Part.String(), MinT: m.MinT, MaxT: m.MaxT, Series: m.Series, Samples: m.Samples, Bytes: p.bytes(),
		})
	}
	return s
}

// DataBytes returns about how much the samples take: the size of all parts, and an estimate for the head.
func (db *DB) DataBytes() int64 {
	const sampleBytes = 1 // A typical size in a chunk.
	bytes := db.head.Stats().Samples * sampleBytes
	for _, p := range db.parts.snapshot() {
		bytes += p.bytes()
	}
	return bytes
}

// Active returns the number of series in the head.
func (db *DB) Active() int { return db.head.Active() }

// Colliding returns a series that has been getting both new samples and slightly late or conflicting ones for a minute.
func (db *DB) Colliding() (series.Labels, bool) { return db.head.Colliding() }

// OutOfOrder returns how many samples have been appended behind the last one of their series since Open, apart from hints.
func (db *DB) OutOfOrder() int64 { return db.head.OutOfOrder() }

// ActiveWith returns the number of series in the head that have all the labels and belong to some shards; nil means all shards.
func (db *DB) ActiveWith(ls series.Labels, shards *series.ShardSet) int {
	return db.head.ActiveWith(ls, shards)
}
