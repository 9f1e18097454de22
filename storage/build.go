package storage

import (
	"context"
	"fmt"
	"maps"
	mathbits "math/bits"
	"runtime"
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

// flushWidth is flushBits for a flush of the samples before a time. There are more ranges if their chunks would take too much
// memory, although spilled chunks are then read several times, and the parts get narrower bands.
func (db *DB) flushWidth(before int64) uint8 {
	width := flushBits(db.head.Active(), db.ShardBits())
	if db.opts.SeriesBytes == 0 {
		return width
	}
	ranges := db.head.BytesBefore(before) / max(db.opts.SeriesBytes/4, 1)
	return min(max(width, uint8(mathbits.Len64(uint64(ranges)))), db.ShardBits())
}

// encodingWorkers returns the number of goroutines that encode the series of a flush or a merge. All replicas do that at the same
// time, so most cores are left to writes and queries.
func encodingWorkers(series, cores int) int {
	const minSeriesPerWorker = 8 << 10
	return min(maintenanceWorkers(cores), 1+series/minSeriesPerWorker)
}

func maintenanceWorkers(cores int) int { return min(max(cores/4, 2), cores) }

// building is the state of a flush that writes tables.
type building struct {
	db          *DB
	meta        block.Meta               // of each part, except for its start
	builders    map[int64]*block.Builder // by the start of their part
	recoders    []*recoder
	interrupted func() error
	format      byte // what the data directory must be marked with
}

// build adds the flushed series to a builder for each slot, in 1<<width ranges of shards.
func (db *DB) build(ctx context.Context, f *head.Flush, m flushCursor, width uint8) (_ []*block.Builder, err error) {
	b := building{db: db, interrupted: db.interruption(ctx), builders: map[int64]*block.Builder{}, meta: block.Meta{
		Part:           keys.Part{Tier: keys.Raw, Seq: db.maintenance.nextSeq},
		ShardBits:      db.ShardBits(),
		BandBits:       min(db.flushBandBits(), db.ShardBits()-width), // A builder takes only whole bands.
		FlushedBefore:  m.before,
		FlushedSegment: m.segment,
	}}
	db.maintenance.nextSeq++
	for range encodingWorkers(db.head.Active(), runtime.GOMAXPROCS(0)) {
		b.recoders = append(b.recoders, &recoder{
			slot: db.opts.Slot.Milliseconds(), interrupted: b.interrupted, unprocessed: db.reportUnprocessed,
		})
	}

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

	builders := make([]*block.Builder, 0, len(b.builders))
	for _, start := range slices.Sorted(maps.Keys(b.builders)) {
		builders = append(builders, b.builders[start])
	}
	if err != nil {
		discard(builders)
		return nil, err
	}
	return builders, nil
}

// addShards writes one range of shards. The recoders share its series, so their number does not change the memory.
func (b *building) addShards(f *head.Flush, shards *series.ShardSet) error {
	var workers []func(chunk.Series) error
	for _, r := range b.recoders {
		r.reuse()
		workers = append(workers, r.add)
	}
	if err := f.Series(shards, workers...); err != nil {
		return err
	}

	// A builder sorts its series, so the part does not depend on which recoder got which.
	add := func(name keys.Part, row partRow) error { return b.builder(name.Start).Add(row.Series) }
	for _, r := range b.recoders {
		for _, s := range r.done {
			if b.format == 0 && s.NewSince03() {
				b.format = withStarts
			}
			if err := eachRow(keys.Part{Start: floor(s.Chunks[0].MinT, r.slot)}, r.slot, partRow{Series: s}, add); err != nil {
				return err
			}
		}
	}
	return b.spill()
}

// maxOpenTables limits the open files of a flush. After a backfill it may write thousands of slots.
const maxOpenTables = 32

// spill writes what the builders have collected. Only those of the newest slots keep their files open.
func (b *building) spill() error {
	for i, start := range slices.Sorted(maps.Keys(b.builders)) {
		err := b.builders[start].Spill()
		if err == nil && i <= len(b.builders)-maxOpenTables {
			err = b.builders[start].ReleaseFile()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// builder returns the builder of a slot, or of one of its overflow parts.
func (b *building) builder(start int64) *block.Builder {
	if b.builders[start] == nil {
		b.meta.Part.Start = start
		// A slot lies within one day and is soon sealed, so a summary would not pay.
		b.builders[start] = block.NewBuilder(b.db.opts.FS, b.db.path(buildDir), b.db.store, b.meta)
		b.builders[start].InterruptWith(b.interrupted)
	}
	return b.builders[start]
}

// discard removes everything that builders have written.
func discard(builders []*block.Builder) {
	for _, b := range builders {
		_ = b.Discard() // Leftovers are removed at the next start.
	}
}

// newBuilder returns the builder of a part that is imported or rewritten.
func (db *DB) newBuilder(m block.Meta) *block.Builder {
	b := block.NewBuilder(db.opts.FS, db.path(buildDir), db.store, m)
	b.Summarize()
	return b
}

// ingest ingests the tables of all builders into Pebble in one step. A builder of one-day windows must follow that of its part.
func (db *DB) ingest(ctx context.Context, builders []*block.Builder) (FlushInfo, []*part, error) {
	built, err := db.finishParts(builders)
	if err == nil {
		err = db.ingestBuilt(ctx, built)
	}
	if err != nil {
		return FlushInfo{}, nil, err
	}
	return built.info, built.parts, nil
}

// builtParts are parts whose tables are complete, but not yet in Pebble.
type builtParts struct {
	parts  []*part
	tables []string
	info   FlushInfo
}

// finishParts is the first half of ingest, which writes the indexes and needs no lock. After an error no files are left.
func (db *DB) finishParts(builders []*block.Builder) (builtParts, error) {
	var built builtParts
	for _, b := range builders {
		paths, meta, err := b.Finish()
		if err != nil {
			discard(builders)
			return builtParts{}, fmt.Errorf("write part %s: %w", meta.Part, err)
		}

		built.tables = append(built.tables, paths...)
		built.info.Bytes += meta.Bytes
		if meta.Part.Tier == keys.D1 {
			built.parts[len(built.parts)-1].days = block.Open(meta, db.cache)
			continue
		}
		built.parts = append(built.parts, db.newPart(meta))
		built.info.Parts++
		built.info.Series += meta.Series
		built.info.Samples += meta.Samples
	}
	return built, nil
}

// ingestBuilt is the second half of ingest. It removes the tables from the build directory, also after an error.
func (db *DB) ingestBuilt(ctx context.Context, built builtParts) error {
	if len(built.parts) == 0 {
		return nil
	}
	defer func() {
		for _, t := range built.tables { // Pebble has its own links to the tables it ingested.
			_ = db.opts.FS.Remove(t)
		}
	}()

	if err := db.storeRoom(); err != nil {
		return err
	}
	// Release 0.6.0 would take the header of a part with bands for a corrupt one, and misread widened histograms.
	isNew := func(p *part) bool {
		return p.Meta().BandBits > 0 || p.Meta().Part.Tier != keys.Raw
	}
	if slices.ContainsFunc(built.parts, isNew) {
		if err := db.mark(withBands); err != nil {
			return err
		}
	}
	if err := db.store.Ingest(ctx, built.tables); err != nil {
		return fmt.Errorf("ingest %d parts: %w", len(built.parts), err)
	}
	return nil
}
