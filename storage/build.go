package storage

import (
	"context"
	"fmt"
	"maps"
	mathbits "math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// flushBits returns n such that series are flushed in 1<<n ranges of shards. Only the encoded samples of one range are in
// memory, but each range costs a pass over the head.
func flushBits(series int, shardBits uint8) uint8 {
	const least, perRange = 3, 8 << 10
	return min(uint8(max(mathbits.Len(uint(series/perRange)), least)), head.StripeBits, shardBits)
}

// building is the state of a flush that writes tables.
type building struct {
	db       *DB
	meta     block.Meta               // of each part, except for its start
	builders map[int64]*block.Builder // by the start of their slot

	// The series of the current range, which builders refer to.
	bytes  slab[byte]
	chunks slab[chunk.Chunk]

	compacted, recoded []chunk.Chunk
	data               []byte // of recoded

	packStarts bool
	format     byte // what the data directory must be marked with
}

// build adds the flushed series to a builder for each slot.
func (db *DB) build(f *head.Flush, m flushCursor) (_ []*block.Builder, err error) {
	b := building{db: db, packStarts: db.MayPackStarts(), builders: map[int64]*block.Builder{}, meta: block.Meta{
		Part:           keys.Part{Tier: keys.Raw, Seq: db.maintenance.nextSeq},
		ShardBits:      db.opts.ShardBits,
		FlushedBefore:  m.before,
		FlushedSegment: m.segment,
	}}
	db.maintenance.nextSeq++
	width := flushBits(db.head.Active(), db.opts.ShardBits)
	for shard := 0; shard < 1<<width && err == nil; shard++ {
		shards := &series.ShardSet{Bits: width}
		shards.Add(series.Shard(shard))
		err = b.addShards(f, shards)
	}
	if err == nil && b.format != 0 {
		if err = db.storeRoom(); err == nil { // On a full disk the mark would wait.
			err = db.mark(b.format)
		}
	}
	builders := slices.Collect(maps.Values(b.builders))
	if err != nil {
		discard(builders)
		return nil, err
	}
	return builders, nil
}

func (b *building) addShards(f *head.Flush, shards *series.ShardSet) error {
	if err := f.Series(shards, b.addSeries); err != nil {
		return err
	}
	for _, builder := range b.builders {
		if err := builder.Spill(); err != nil {
			return err
		}
	}
	b.bytes.reuse()
	b.chunks.reuse()
	return nil
}

// addSeries adds a copy of a series to the builders of its chunks' slots.
func (b *building) addSeries(s chunk.Series) (err error) {
	slot, labels := b.db.opts.Slot.Milliseconds(), b.bytes.clone(s.Labels)
	for chunks := s.Chunks; len(chunks) > 0; {
		start := floor(chunks[0].MinT, slot)
		n := 1
		for n < len(chunks) && chunks[n].MinT < start+slot {
			n++
		}
		if b.compacted, err = chunk.Compact(b.compacted[:0], chunks[:n]); err == nil && b.packStarts {
			b.compacted, err = chunk.PackStarts(b.compacted)
		}
		if err != nil {
			return fmt.Errorf("merge chunks of %s: %w", s.Labels, err)
		}
		if b.recoded, b.data, err = chunk.RecodeInto(b.recoded[:0], b.data[:0], b.compacted); err != nil {
			return fmt.Errorf("encode chunks of %s: %w", s.Labels, err)
		}
		kept := b.chunks.clone(b.recoded)
		for i := range kept {
			kept[i].Data = b.bytes.clone(kept[i].Data)
		}
		flushed := chunk.Series{Fingerprint: s.Fingerprint, Labels: labels, Chunks: kept}
		if b.format == 0 && flushed.NewSince03() {
			b.format = withStarts
		}
		if err := b.builder(start).Add(flushed); err != nil {
			return err
		}
		chunks = chunks[n:]
	}
	return nil
}

// builder returns the builder of a slot.
func (b *building) builder(start int64) *block.Builder {
	if b.builders[start] == nil {
		b.meta.Part.Start = start
		b.builders[start] = b.db.newBuilder(b.meta)
	}
	return b.builders[start]
}

// slab keeps copies of slices in blocks of memory that can be used again.
type slab[T any] struct {
	blocks [][]T
	at     int // the block that is being filled
}

// slabLen is the length of a block. Long slices get memory of their own.
const slabLen = 8 << 10

func (s *slab[T]) clone(of []T) []T {
	if len(of) > slabLen/4 {
		return slices.Clone(of)
	}
	if s.at < len(s.blocks) && cap(s.blocks[s.at])-len(s.blocks[s.at]) < len(of) {
		s.at++
	}
	if s.at == len(s.blocks) {
		s.blocks = append(s.blocks, make([]T, 0, slabLen))
	}
	b := append(s.blocks[s.at], of...)
	s.blocks[s.at] = b
	return b[len(b)-len(of) : len(b) : len(b)]
}

// reuse gives up all copies.
func (s *slab[T]) reuse() {
	for i := range s.blocks {
		s.blocks[i] = s.blocks[i][:0]
	}
	s.at = 0
}

// discard removes everything that builders have written.
func discard(builders []*block.Builder) {
	for _, b := range builders {
		_ = b.Discard() // Leftovers are removed at the next start.
	}
}

func (db *DB) newBuilder(m block.Meta) *block.Builder {
	return block.NewBuilder(db.opts.FS, db.path(buildDir), db.store, m)
}

// ingest ingests the tables of all builders into Pebble in one step. A builder of one-day windows must follow that of its part.
func (db *DB) ingest(ctx context.Context, builders []*block.Builder) (FlushInfo, []*part, error) {
	var (
		info   FlushInfo
		tables []string
		parts  []*part
	)
	defer func() {
		for _, t := range tables { // Pebble has its own links to the tables it ingested.
			_ = db.opts.FS.Remove(t)
		}
	}()
	for i, b := range builders {
		paths, meta, err := b.Finish()
		tables = append(tables, paths...)
		if err != nil {
			discard(builders[i+1:])
			return info, nil, fmt.Errorf("write part %s: %w", meta.Part, err)
		}
		info.Bytes += meta.Bytes
		if meta.Part.Tier == keys.D1 {
			parts[len(parts)-1].days = block.Open(meta, db.cache)
			continue
		}
		parts = append(parts, db.newPart(meta))
		info.Parts++
		info.Series += meta.Series
		info.Samples += meta.Samples
	}
	if len(parts) == 0 {
		return info, nil, nil
	}
	if err := db.storeRoom(); err != nil {
		return info, nil, err
	}
	if err := db.store.Ingest(ctx, tables); err != nil {
		return info, nil, fmt.Errorf("ingest %d parts: %w", len(parts), err)
	}
	return info, parts, nil
}
