package storage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/wal"
)

// A flushCursor says that samples before a time, in segments before a number, are in parts.
type flushCursor struct {
	before  int64
	segment uint64
}

type flushCursors []flushCursor

// nextSegment is above the number of every segment that was ever flushed.
func (ms flushCursors) nextSegment() uint64 {
	n := uint64(0)
	for _, m := range ms {
		n = max(n, m.segment)
	}
	return n + 1
}

// keep returns a filter for the timestamps of samples in a segment; nil keeps all.
func (ms flushCursors) keep(segment uint64) func(t int64) bool {
	any, before := false, int64(0)
	for _, m := range ms {
		if segment < m.segment && (!any || m.before > before) {
			any, before = true, m.before
		}
	}
	if !any {
		return nil
	}
	return func(t int64) bool { return t >= before }
}

// recordFunc receives a record of the log.
type recordFunc = func(segment uint64, kind wal.Kind, payload []byte) error

// replay reads the log into the head.
func (db *DB) replay(ctx context.Context, ms flushCursors) (ReplayInfo, error) {
	first, last := db.wal.Segments()
	var stats wal.ReplayStats
	var recovery changes.Recovery
	checkpointBytes, logBytes := db.wal.ReplayBytes()
	meter := newReplayMeter(checkpointBytes, logBytes, time.Now())

	// The head does not know ctx, and may be in a long spill when it ends.
	stopWatching := context.AfterFunc(ctx, db.Interrupt)
	info, err := db.load(ctx, db.head, ms, func(record recordFunc) (err error) {
		record = db.recoverJournal(&recovery, record)
		now := uint64(0)
		stats, err = db.wal.Replay(func(segment uint64, kind wal.Kind, payload []byte) error {
			if segment > now && segment >= first {
				now = segment
				if f := db.opts.Events.Replaying; f != nil {
					f(int(segment-first), int(last-first+1))
				}
			}
			if progress, due := meter.add(len(payload), kind == wal.KindCheckpoint, time.Now()); due && db.opts.Events.ReplayProgress != nil {
				db.opts.Events.ReplayProgress(progress)
			}
			return record(segment, kind, payload)
		})
		return err
	})
	if !stopWatching() {
		return info, ctx.Err()
	}
	if err != nil {
		return info, err
	}

	// Without corruption, frames can only depend on missing ones if they have reached the disk before those, in a torn tail.
	found := replayEvidence{
		journal: recovery.Finish(),
		corrupt: stats.Damaged > 0 || db.undecodable.Load(),
		torn:    stats.TornBytes > 0 || info.Lost > 0,
	}
	loss := db.detectLoss(found)
	db.recordLoss(loss)
	db.openJournal(found.journal, loss)

	db.checkpointer.segment, db.checkpointer.bytes = stats.Checkpoint, checkpointBytes
	// A stop between a flush and its checkpoint leaves the flushed samples in the log, for each start to read again. A finished
	// checkpoint from the line looks the same, but then the head is still small, and another one is cheap.
	db.checkpointer.staleLog = ms.keep(stats.Checkpoint) != nil

	info.Segments, info.Records, info.Damaged = stats.Segments, stats.Records, stats.Damaged
	info.Series, info.ExcessBytes = db.head.Stats().Series, db.excessBytes()
	return info, nil
}

// skipUndecodable counts a record that has a valid checksum, but can't be decoded.
func (db *DB) skipUndecodable() {
	db.metrics.undecodable.Inc()
	db.undecodable.Store(true)
}

// reread reads the log into another head, while the DB is in use.
func (db *DB) reread(into *head.Head) error {
	segment, err := db.cut()
	if err != nil {
		return err
	}
	_, err = db.load(context.Background(), into, db.parts.flushCursors(), func(record recordFunc) error {
		return db.wal.Reread(segment, db.recoverJournal(&changes.Recovery{}, record))
	})
	return err
}

// load adds the records that read delivers to a head: first those of the checkpoint, concurrently, since each has series of
// its own, then the frames in order. It returns what was lost.
func (db *DB) load(ctx context.Context, h *head.Head, ms flushCursors, read func(recordFunc) error) (info ReplayInfo, err error) {
	// The stages below spill only if this goroutine falls behind.
	var spiller sync.WaitGroup
	spilling, stopSpilling := context.WithCancel(ctx)
	spiller.Go(func() { _ = db.keepSpilling(spilling) })
	defer func() {
		stopSpilling()
		spiller.Wait()
		db.spill()
	}()

	interrupted := db.interruption(ctx)
	checkpoint := db.newLoading(h)
	var frames *unpacking
	err = read(func(segment uint64, kind wal.Kind, payload []byte) error {
		if err := interrupted(); err != nil {
			return err
		}
		switch kind {
		case wal.KindCheckpoint:
			checkpoint.record(payload, ms.keep(segment))
			return nil
		case KindFrame:
			if frames == nil {
				checkpoint.wait()
				frames = db.newUnpacking(h)
			}
			frames.record(segment, payload, ms.keep(segment))
			return nil
		}
		return fmt.Errorf("record of unknown kind %d in segment %d: written by a newer version", kind, segment)
	})
	checkpoint.wait()
	if frames != nil {
		info.Lost, info.LostFrom = frames.close()
	}
	return info, err
}

// loading loads the records of a checkpoint concurrently; each has series of its own.
type loading struct {
	db      *DB
	head    *head.Head
	group   errgroup.Group
	buffers chan *buffers
}

type buffers struct{ packed, record []byte }

func (db *DB) newLoading(h *head.Head) *loading {
	l := &loading{db: db, head: h, buffers: make(chan *buffers, db.replayWorkers())}
	for range cap(l.buffers) {
		l.buffers <- &buffers{}
	}
	return l
}

// record loads a record, which it copies.
func (l *loading) record(packed []byte, keep func(t int64) bool) {
	b := <-l.buffers
	b.packed = append(b.packed[:0], packed...)
	l.group.Go(func() (err error) {
		b.record, err = UnpackCheckpoint(b.record[:0], b.packed)
		if err == nil {
			err = l.head.LoadCheckpoint(b.record, keep)
		}
		if err != nil {
			l.db.skipUndecodable()
		}
		l.db.helpSpill()
		l.buffers <- b
		return nil
	})
}

func (l *loading) wait() { _ = l.group.Wait() }

// unpacking decodes the frames of a log and appends them to the head. The reader of the log copies each frame. Several
// goroutines decode the self-contained part of frames, and one completes them in order and passes the samples to the head's
// workers.
type unpacking struct {
	db            *DB
	head          *head.Head
	free          chan *packed
	work, ordered chan *packed
	running       sync.WaitGroup

	lost     int
	lostFrom uint64
}

// packed is a frame in progress.
type packed struct {
	segment uint64
	payload []byte
	keep    func(t int64) bool
	frame   frame.Frame
	halfway frame.Unpacked
	err     error
	done    chan struct{}
}

// packedPerWorker limits the number of frames in progress.
const packedPerWorker = 4

func (db *DB) newUnpacking(h *head.Head) *unpacking {
	workers := db.replayWorkers()
	n := packedPerWorker * workers
	u := &unpacking{
		db: db, head: h, free: make(chan *packed, n), work: make(chan *packed, n), ordered: make(chan *packed, n),
	}
	for range n {
		u.free <- &packed{done: make(chan struct{}, 1)}
	}
	for range workers {
		u.running.Go(func() {
			for p := range u.work {
				p.err = p.halfway.Unpack(&p.frame, p.payload)
				p.done <- struct{}{}
			}
		})
	}
	u.running.Go(u.complete)
	return u
}

// record adds a copy of a frame.
func (u *unpacking) record(segment uint64, payload []byte, keep func(t int64) bool) {
	p := <-u.free
	p.segment, p.keep = segment, keep
	p.payload = append(p.payload[:0], payload...)
	u.ordered <- p
	u.work <- p
}

// maxReplayWorkers is about as many as one goroutine can decode frames for. More would only take memory.
const maxReplayWorkers = 8

// complete completes the frames in order.
func (u *unpacking) complete() {
	decoder := frame.NewDecoder()
	frames := u.head.NewReplay(min(u.db.replayWorkers(), maxReplayWorkers))
	defer frames.Close()
	for p := range u.ordered {
		<-p.done
		err := p.err
		if err == nil {
			err = frames.Frame(func(f *frame.Frame) error {
				err := decoder.Complete(&p.halfway)
				*f, p.frame = p.frame, *f
				return err
			}, p.keep)
		}
		switch {
		case errors.Is(err, frame.ErrLost):
			u.db.metrics.lost.Inc()
			if u.lost++; u.lost == 1 {
				u.lostFrom = p.segment
			}
		case err != nil: // The record has a valid checksum but can't be decoded. Later records are not affected.
			u.db.skipUndecodable()
		}
		u.free <- p
		u.db.helpSpill()
	}
}

// close waits until all frames are in the head. It returns how many could not be decoded because they depend on missing
// ones, and the segment of the first of them.
func (u *unpacking) close() (lost int, from uint64) {
	close(u.work)
	close(u.ordered)
	u.running.Wait()
	return u.lost, u.lostFrom
}

// progressInterval is the time between reports of a replay's progress.
const progressInterval = time.Second

// assumedLogTimePerByte stands in for the speed of the log while the checkpoint is read, whose own speed says nothing about it.
// It is that of BenchmarkLargeNode.
const assumedLogTimePerByte = 32 * time.Nanosecond

// ReplayProgress says how far the replay at the start has come.
type ReplayProgress struct {
	// Percent of the checkpoint and the log have been read.
	Percent int
	// Remaining is an estimate, in whole seconds.
	Remaining time.Duration
}

// replayMeter estimates the progress of a replay from the sizes of its records.
type replayMeter struct {
	total, log, read int64 // bytes
	reported         time.Time

	// A checkpoint and a log are read at different rates, so the rate is that since the beginning of the current one.
	inCheckpoint bool
	began        time.Time
	readBefore   int64
}

func newReplayMeter(checkpointBytes, logBytes int64, now time.Time) *replayMeter {
	return &replayMeter{total: checkpointBytes + logBytes, log: logBytes, reported: now, inCheckpoint: true, began: now}
}

// add counts a record, and returns the progress if it is time for a report.
func (m *replayMeter) add(size int, inCheckpoint bool, now time.Time) (_ ReplayProgress, due bool) {
	if inCheckpoint != m.inCheckpoint {
		m.inCheckpoint, m.began, m.readBefore = inCheckpoint, now, m.read
		m.reported = now
	}
	m.read += int64(size)
	if now.Sub(m.reported) < progressInterval {
		return ReplayProgress{}, false
	}
	m.reported = now

	timePerByte := float64(now.Sub(m.began)) / float64(max(m.read-m.readBefore, 1))
	unmeasured := int64(0)
	if inCheckpoint {
		unmeasured = m.log
	}
	remaining := time.Duration(timePerByte*float64(m.total-m.read-unmeasured)) + time.Duration(unmeasured)*assumedLogTimePerByte
	return ReplayProgress{Percent: int(100 * m.read / m.total), Remaining: max(remaining.Round(time.Second), time.Second)}, true
}
