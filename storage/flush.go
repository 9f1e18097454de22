package storage

import (
	"context"
	"maps"
	"math"
	mathbits "math/bits"
	"runtime"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// maxTime flushes everything.
const maxTime = math.MaxInt64

// flusher moves samples from the head into parts, and removes the series that have become idle from the head.
type flusher struct {
	db *DB

	flushedBefore int64     // slots that end at or before this time have been flushed
	flushedAt     time.Time // time of the last scheduled flush
	idleCheckedAt time.Time // time of the last check for idle series
	// neededBytes is one more than the free bytes on the disk if the last flush failed for lack of space, and otherwise 0.
	neededBytes int64
}

// runDue does the flush or the checkpoint that is due. It returns false if a flush has failed.
func (f *flusher) runDue(ctx context.Context, now time.Time) (flushed bool) {
	state := f.state(now)
	plan := planFlush(state)

	// A flush leaves even active series without samples, so idle ones can only be told apart before it, or some time after it.
	if plan.flush || now.Sub(f.flushedAt) >= refillTime {
		f.removeIdleSeries(now)
	}

	if plan.line {
		f.db.background("cut", f.db.checkpointer.drawLine(state.lastEnd()))
	}

	// A flush ends with a checkpoint of its own.
	if plan.flush {
		err := f.flush(ctx, plan.before)
		f.db.background("flush", err)
		f.flushedAt = now
		return err == nil
	}
	if plan.checkpoint {
		f.db.background("checkpoint", f.db.checkpointer.checkpoint(ctx))
	}
	return true
}

// flushPlan says what the flusher and the checkpointer have to do.
type flushPlan struct {
	flush      bool
	before     int64 // flush samples before this
	line       bool  // draw the line at the end of the last slot
	checkpoint bool
}

// flushState is the input of planFlush.
type flushState struct {
	now            int64 // ms
	slot, grace    int64 // ms
	flushedBefore  int64
	line           int64 // time of the last line
	oldest         int64 // oldest sample in the head; math.MaxInt64 if there is none
	lateBytes      int64 // size of chunks in the head for slots that have ended
	lateLimit      int64
	logBytes       int64 // since the last checkpoint
	lastCheckpoint int64 // bytes
	checkpointMin  int64
	staleLog       bool // the checkpoint after a flush may be missing
}

// planFlush decides what is due. A slot is flushed after its end and the grace period. Later samples for it
// wait for the next flush, unless there are many. A checkpoint follows each flush, or a large amount of log. The line for a
// flush is drawn at the end of the slot, before the grace period; if that is longer than a slot there is no line, since the
// next slot would end before the flush.
func planFlush(s flushState) flushPlan {
	ended := floor(s.now-s.grace, s.slot)
	n := flushPlan{before: ended, checkpoint: s.staleLog || s.logBytes > max(s.checkpointMin, s.lastCheckpoint)}
	if s.oldest < ended {
		n.flush = ended > s.flushedBefore || s.lateBytes > s.lateLimit
	}
	end := s.lastEnd()
	n.line = !n.flush && s.grace < s.slot && s.oldest < end && end > max(s.line, s.flushedBefore)
	return n
}

// lastEnd returns the end of the last complete slot.
func (s flushState) lastEnd() int64 { return floor(s.now, s.slot) }

func floor(t, unit int64) int64 {
	r := t % unit
	if r < 0 {
		r += unit
	}
	return t - r
}

// putOffFirstFlush makes a new store treat the slots that have ended before now as flushed. A migration sends old samples
// first, and these then wait like other late samples: until a slot ends, or until there are many. A store with series in
// its log is not new, even without parts: otherwise a node that restarts often would never flush.
func (db *DB) putOffFirstFlush(now time.Time) {
	db.maintenance.Lock()
	defer db.maintenance.Unlock()
	if !db.replayed && len(db.parts.snapshot()) == 0 {
		db.flusher.flushedBefore = max(db.flusher.flushedBefore, db.endedBefore(now))
	}
}

// removeIdleSeries removes the series that had no samples in the head at two checks in a row.
func (f *flusher) removeIdleSeries(now time.Time) {
	if now.Sub(f.idleCheckedAt) >= idleInterval {
		f.db.head.GC()
		f.idleCheckedAt = now
	}
}

// refillTime is the time after a flush in which every active series gets samples again.
const refillTime = 10 * time.Minute

// idleInterval is the minimum time between two checks, and so the minimum time that a series stays in the head without samples:
// long enough for a scrape target to return, short enough that churned series are gone within an hour of their flush.
const idleInterval = 30 * time.Minute

func (f *flusher) state(now time.Time) flushState {
	ended := f.db.endedBefore(now)
	return flushState{
		now: now.UnixMilli(), slot: f.db.opts.Slot.Milliseconds(), grace: f.db.opts.Grace.Milliseconds(),
		flushedBefore:  f.flushedBefore,
		line:           f.db.checkpointer.line.before,
		oldest:         f.db.head.OldestSample(),
		lateBytes:      f.db.head.BytesBefore(ended),
		lateLimit:      f.db.opts.LateBytes,
		logBytes:       f.db.wal.Bytes(),
		lastCheckpoint: f.db.checkpointer.bytes,
		checkpointMin:  f.db.opts.CheckpointBytes,
		staleLog:       f.db.checkpointer.staleLog,
	}
}

// reschedule restarts the flusher's waits after a jump of the clock.
func (f *flusher) reschedule(now time.Time) {
	f.flushedAt, f.idleCheckedAt = now, now
	f.rewind(now)
}

// rewind makes the last slot due again if a clock that was ahead has marked future slots as flushed.
func (f *flusher) rewind(now time.Time) {
	if f.flushedBefore > now.UnixMilli() {
		f.flushedBefore = f.db.endedBefore(now) - f.db.opts.Slot.Milliseconds()
	}
}

// endedBefore returns the end of the last slot whose grace period is over.
func (db *DB) endedBefore(now time.Time) int64 {
	return floor(now.UnixMilli()-db.opts.Grace.Milliseconds(), db.opts.Slot.Milliseconds())
}

// Flush moves all samples of the head to Pebble, including the current slot.
func (db *DB) Flush(ctx context.Context) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	return db.flusher.flush(ctx, maxTime)
}

// flush is flushOnce, but takes the disk space of a rewrite in progress if it needs that.
func (f *flusher) flush(ctx context.Context, before int64) error {
	// A flush that did not fit without the rewrite gains nothing from abandoning it, and the rewrite may be what frees space.
	if f.db.rewriter.running != nil {
		if err := f.db.room(f.neededBytes); err != nil {
			return err
		}
	}

	err := f.flushOnce(ctx, before)
	if lacksSpace(err) && f.db.rewriter.abandonIf(spaceNeeded, (*longWork).writes) {
		err = f.flushOnce(ctx, before)
	}

	f.neededBytes = 0
	if lacksSpace(err) {
		usage, _ := f.db.opts.FS.GetDiskUsage(f.db.dir) // If the disk does not report it, room ignores the result.
		f.neededBytes = int64(usage.AvailBytes) + 1
	}
	return err
}

// flushOnce moves the samples before a time from the head into parts, one for each slot, and writes a checkpoint. After a
// crash either all or none of the parts exist; if they do, their marks prevent a replay of their samples.
func (f *flusher) flushOnce(ctx context.Context, before int64) (err error) {
	begin := time.Now()

	// After the cut, the head has every record of the earlier segments. The parts get the new segment as their mark.
	segment, err := f.db.cut()
	if err != nil {
		return err
	}
	f.db.checkpointer.ensureLine(line{before: before, segment: segment})

	// The head keeps the samples readable while they are written, and takes them back after an error.
	width := f.rangeBits(before)
	detached := f.db.head.StartFlush(before)
	defer func() {
		if err != nil {
			detached.Abort()
		}
	}()
	builders, err := f.build(ctx, detached, flushCursor{before: before, segment: segment}, width)
	if err != nil {
		return err
	}
	info, parts, err := f.db.ingest(ctx, builders)
	if err != nil {
		return err
	}

	// A selection reads the head first and the parts second, so it misses no sample if the parts are listed before the head drops it.
	f.db.parts.add(parts...)
	detached.Done()
	if before != maxTime {
		f.flushedBefore = max(f.flushedBefore, before)
	}

	info.Duration = time.Since(begin)
	f.db.metrics.flushes.Observe(info.Duration.Seconds())
	if fn := f.db.opts.Events.Flushed; fn != nil && info.Parts > 0 {
		fn(info)
	}

	// The checkpoint makes the store the only place of these samples.
	f.db.generation.due = f.db.generation.due || len(parts) > 0
	f.db.advanceGeneration()

	// The flush counts even if the checkpoint fails, which only makes the next replay longer.
	f.db.background("checkpoint", f.db.checkpointer.checkpointFromLine(ctx))
	return nil
}

// flushBits returns n such that series are flushed in 1<<n ranges of shards. Only the encoded samples of one range are in
// memory, but each range costs a pass over the head.
func flushBits(series int, shardBits uint8) uint8 {
	const least, perRange = 3, 8 << 10
	return min(uint8(max(mathbits.Len(uint(series/perRange)), least)), head.StripeBits, shardBits)
}

// rangeBits is flushBits for a flush of the samples before a time. There are more ranges if their chunks would take too much
// memory, although spilled chunks are then read several times, and the parts get narrower bands.
func (f *flusher) rangeBits(before int64) uint8 {
	width := flushBits(f.db.head.Active(), f.db.ShardBits())
	if f.db.opts.SeriesBytes == 0 {
		return width
	}
	ranges := f.db.head.BytesBefore(before) / max(f.db.opts.SeriesBytes/4, 1)
	return min(max(width, uint8(mathbits.Len64(uint64(ranges)))), f.db.ShardBits())
}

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
func (f *flusher) build(ctx context.Context, detached *head.Flush, m flushCursor, width uint8) (_ []*block.Builder, err error) {
	b := building{db: f.db, interrupted: f.db.interruption(ctx), builders: map[int64]*block.Builder{}, meta: block.Meta{
		Part:           keys.Part{Tier: keys.Raw, Seq: f.db.parts.takeSeq()},
		ShardBits:      f.db.ShardBits(),
		BandBits:       min(f.db.flushBandBits(), f.db.ShardBits()-width), // A builder takes only whole bands.
		FlushedBefore:  m.before,
		FlushedSegment: m.segment,
	}}
	for range encodingWorkers(f.db.head.Active(), runtime.GOMAXPROCS(0)) {
		b.recoders = append(b.recoders, &recoder{
			slot: f.db.opts.Slot.Milliseconds(), interrupted: b.interrupted, unprocessed: f.db.reportUnprocessed,
		})
	}

	for shard := 0; shard < 1<<width && err == nil; shard++ {
		shards := &series.ShardSet{Bits: width}
		shards.Add(series.Shard(shard))
		err = b.addShards(detached, shards)
	}
	if err == nil && b.format != 0 {
		if err = f.db.storeRoom(); err == nil { // On a full disk the mark would wait.
			err = f.db.format.add(b.format)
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
