package storage

import (
	"context"
	"math"
	"time"
)

// maxTime flushes everything.
const maxTime = math.MaxInt64

// need says which maintenance is due.
type need struct {
	flush      bool
	before     int64 // flush samples before this
	line       bool  // draw the line at the end of the last slot
	checkpoint bool
}

// state is the input of decide.
type state struct {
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

// decide returns the maintenance that is due. A slot is flushed after its end and the grace period. Later samples for it
// wait for the next flush, unless there are many. A checkpoint follows each flush, or a large amount of log. The line for a
// flush is drawn at the end of the slot, before the grace period; if that is longer than a slot there is no line, since the
// next slot would end before the flush.
func decide(s state) need {
	ended := floor(s.now-s.grace, s.slot)
	n := need{before: ended, checkpoint: s.staleLog || s.logBytes > max(s.checkpointMin, s.lastCheckpoint)}
	if s.oldest < ended {
		n.flush = ended > s.flushedBefore || s.lateBytes > s.lateLimit
	}
	end := s.lastEnd()
	n.line = !n.flush && s.grace < s.slot && s.oldest < end && end > max(s.line, s.flushedBefore)
	return n
}

// lastEnd returns the end of the last complete slot.
func (s state) lastEnd() int64 { return floor(s.now, s.slot) }

func floor(t, unit int64) int64 {
	r := t % unit
	if r < 0 {
		r += unit
	}
	return t - r
}

// putOffFirstFlush makes a new store take slots that have ended before now as flushed. Who moves to Barograph sends old samples
// first, which then wait for the end of a slot, or until there are many, as later ones do. A store with series in
// its log is not new, even without parts: otherwise a node that restarts often would never flush.
func (db *DB) putOffFirstFlush(now time.Time) {
	db.maintenance.Lock()
	defer db.maintenance.Unlock()
	if !db.replayed && len(db.parts.snapshot()) == 0 {
		db.maintenance.flushedBefore = max(db.maintenance.flushedBefore, db.endedBefore(now))
	}
}

// forgetQuiet removes series that had no samples at two checks. A check comes before a flush, or some time after it, when
// series in use have samples again.
func (db *DB) forgetQuiet(now time.Time) {
	if now.Sub(db.maintenance.lookedAt) >= quiet {
		db.head.GC()
		db.maintenance.lookedAt = now
	}
}

// settle is the time after a flush in which every active series gets samples again.
const settle = 10 * time.Minute

// quiet is the minimum time between two checks, and so the minimum time that a series stays in the head without samples:
// long enough for a scrape target to return, short enough that churned series are gone within an hour of their flush.
const quiet = 30 * time.Minute

func (db *DB) state(now time.Time) state {
	ended := db.endedBefore(now)
	return state{
		now: now.UnixMilli(), slot: db.opts.Slot.Milliseconds(), grace: db.opts.Grace.Milliseconds(),
		flushedBefore:  db.maintenance.flushedBefore,
		line:           db.maintenance.line.before,
		oldest:         db.head.OldestSample(),
		lateBytes:      db.head.BytesBefore(ended),
		lateLimit:      db.opts.LateBytes,
		logBytes:       db.wal.Bytes(),
		lastCheckpoint: db.maintenance.lastCheckpoint,
		checkpointMin:  db.opts.CheckpointBytes,
		staleLog:       db.maintenance.staleLog,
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
	return db.flushLocked(ctx, maxTime)
}

// flushLocked is flushOnce, but takes the disk space of a rewrite in progress if it needs that.
func (db *DB) flushLocked(ctx context.Context, before int64) error {
	// A flush that did not fit without the rewrite gains nothing from abandoning it, and the rewrite may be what frees space.
	if db.maintenance.running != nil {
		if err := db.room(db.maintenance.flushNeeds); err != nil {
			return err
		}
	}

	err := db.flushOnce(ctx, before)
	if lacksSpace(err) && db.abandonIf(spaceNeeded, (*longWork).writes) {
		err = db.flushOnce(ctx, before)
	}

	db.maintenance.flushNeeds = 0
	if lacksSpace(err) {
		usage, _ := db.opts.FS.GetDiskUsage(db.dir) // If the disk does not report it, room ignores the result.
		db.maintenance.flushNeeds = int64(usage.AvailBytes) + 1
	}
	return err
}

// flushOnce moves the samples before a time from the head into parts, one for each slot, and writes a checkpoint. After a
// crash either all or none of the parts exist; if they do, their marks prevent a replay of their samples.
func (db *DB) flushOnce(ctx context.Context, before int64) (err error) {
	begin := time.Now()
	segment, err := db.cut()
	if err != nil {
		return err
	}
	if l := db.maintenance.line; l.before != before || l.segment < db.maintenance.checkpointed {
		db.head.DrawLine(before)
		db.maintenance.line = line{before: before, segment: segment}
	}
	width := db.flushWidth(before)
	f := db.head.StartFlush(before)
	defer func() {
		if err != nil {
			f.Abort()
		}
	}()
	builders, err := db.build(ctx, f, flushCursor{before: before, segment: segment}, width)
	if err != nil {
		return err
	}
	info, parts, err := db.ingest(ctx, builders)
	if err != nil {
		return err
	}
	db.parts.add(parts...)
	f.Done()
	if before != maxTime {
		db.maintenance.flushedBefore = max(db.maintenance.flushedBefore, before)
	}
	info.Duration = time.Since(begin)
	db.metrics.flushes.Observe(info.Duration.Seconds())
	if fn := db.opts.Events.Flushed; fn != nil && info.Parts > 0 {
		fn(info)
	}

	// The checkpoint makes the store the only place of these samples.
	db.generation.due = db.generation.due || len(parts) > 0
	db.advanceGeneration()

	// The flush counts even if the checkpoint fails, which only makes the next replay longer.
	db.background("checkpoint", db.checkpointFromLine(ctx))
	return nil
}
