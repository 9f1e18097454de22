package storage

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

// journal is the change log that backups, standbys and outgoing remote write follow, with its state in the WAL.
type journal struct {
	*changes.Journal
	// durable says that entries go to the WAL. It is set under DB.maintenance and DB.barrier.
	durable atomic.Bool
	// unlogged has the rewritten times that a full disk has kept out of the WAL. DB.maintenance guards it.
	unlogged []series.Span
	// synced and advanced belong to DB.SyncedStamp and DB.StampAdvanced.
	synced   atomic.Pointer[syncedStamp]
	advanced chan struct{}

	// last is the newest entry in the WAL.
	last struct {
		sync.Mutex
		entry *changes.Entry
		pos   wal.Pos
	}
}

// Writes is like Changes, but reports only the times of samples that Append has accepted, with a resolution of one second.
// Frames with Hint are left out. If a selection has returned a sample that was appended after the stamp since, a later call
// reports the whole frame of that sample.
//
// Stamps stay valid across restarts and crashes, although their Life may differ
// from one call to the next. For a stamp that is not valid, all times are reported: see changes.Unknown.
func (db *DB) Writes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	if err := db.prepareStamp(); err != nil {
		return changes.Stamp{}, nil, err
	}
	now, written := db.journal.Writes(since)
	return now, written, nil
}

// History is like Changes, but says why the times have changed. Its stamps stay valid across restarts
// and crashes, unless the data directory is damaged or rolled back.
func (db *DB) History(_ context.Context, since changes.Stamp) (changes.History, error) {
	if err := db.prepareStamp(); err != nil {
		return changes.History{}, err
	}
	return db.journal.History(since), nil
}

// prepareStamp brings the journal up to date for a reader.
func (db *DB) prepareStamp() error {
	// A stamp should survive a crash at once, not only after the next maintenance.
	if !db.journal.durable.Load() && db.maintenance.TryLock() {
		if !db.closed.Load() {
			db.maintainJournal()
		}
		db.maintenance.Unlock()
	}
	if db.closed.Load() {
		return ErrClosed
	}

	// The last writer may have given up waiting for the disk.
	last := &db.journal.last
	last.Lock()
	defer last.Unlock()
	if last.entry != nil && last.pos.Acknowledged() {
		db.journal.Synced(last.entry)
	}
	return nil
}

// logEntry is like log, but also begins an entry of the journal. The caller must end it, also after an error.
func (db *DB) logEntry(f *frame.Frame, e *changes.Entry) (pos wal.Pos, err error) {
	if !db.journal.durable.Load() {
		db.journal.Begin(e)
		return db.log(f)
	}

	// The encoder's lock keeps the records in the order of their counts.
	err = db.encoder.Encode(f, func(record []byte) (err error) {
		db.journal.Begin(e)
		if pos, err = db.wal.Append(KindChange, changes.AppendEntry(record, e)); err != nil {
			return err
		}
		last := &db.journal.last
		last.Lock()
		defer last.Unlock()
		last.entry, last.pos = e, pos
		return nil
	})
	return pos, err
}

// beginChange records a change of parts before it is made, so that no crash can hide it. The caller holds DB.maintenance, and
// must call end once the change is readable or has failed, also after an error.
func (db *DB) beginChange(cause changes.Cause, spans ...series.Span) (end func(), err error) {
	e := &changes.Entry{Cause: cause, Spans: changes.JoinClosest(spans)}
	end = func() {
		db.journal.End(e, e.Spans)
		if cause != changes.Rewritten {
			db.generation.due = true
		}
	}
	if !db.journal.durable.Load() {
		db.journal.Begin(e)
		return end, nil
	}

	db.barrier.RLock()
	_, err = db.logEntry(&frame.Frame{}, e)
	db.barrier.RUnlock()
	if err == nil {
		err = db.wal.Sync()
	}
	if err == nil && cause != changes.Rewritten {
		err = db.noteImport(e.Count())
	}
	if err != nil {
		return end, fmt.Errorf("record the change: %w", db.writeError(err))
	}
	db.journal.acknowledge(e)
	return end, nil
}

// beginRewrite is beginChange for removing or downsampling samples. That frees space, so it must go ahead on a full disk, and is
// then logged as soon as possible.
func (db *DB) beginRewrite(spans ...series.Span) (end func()) {
	end, err := db.beginChange(changes.Rewritten, spans...)
	if err != nil {
		db.journal.unlogged = changes.JoinClosest(append(db.journal.unlogged, spans...))
	}
	return end
}

// logRewrites logs what beginRewrite could not.
func (db *DB) logRewrites() {
	spans := db.journal.unlogged
	if len(spans) == 0 || db.wal.Sync() != nil { // The sync makes the WAL notice that there is space again.
		return
	}
	db.journal.unlogged = nil
	end := db.beginRewrite(spans...)
	end()
}

// timesOf returns the times of the samples of f, except for the rejected ones, which must be in order.
func timesOf(f *frame.Frame, rejected []frame.Rejected) []series.Span {
	var times changes.Times
	from := 0
	for len(rejected) > 0 && rejected[0].Index < len(f.Times) {
		times.Add(f.Times[from:rejected[0].Index]...)
		from = rejected[0].Index + 1
		rejected = rejected[1:]
	}
	times.Add(f.Times[from:]...)

	for i := range f.Histograms {
		if len(rejected) > 0 && rejected[0].Index == len(f.Times)+i {
			rejected = rejected[1:]
			continue
		}
		times.Add(f.Histograms[i].T)
	}
	return times.Spans()
}
