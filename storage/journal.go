package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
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

// offSyncInterval limits how often SyncedStamp syncs a WAL in the mode Off. By then the operating system has written most of it.
const offSyncInterval = time.Minute

// syncedStamp is a stamp for which the WAL was synced.
type syncedStamp struct {
	changes.Stamp
	at time.Time
}

// SyncedStamp returns a recent stamp that survives a power loss in every mode of the WAL. If it is kept on another machine, Knows
// can later tell whether the data directory was rolled back. The stamp is zero until the journal is durable, which a full disk postpones.
func (db *DB) SyncedStamp() changes.Stamp {
	if !db.journal.durable.Load() {
		return changes.Stamp{}
	}
	var last syncedStamp
	if stored := db.journal.synced.Load(); stored != nil {
		last = *stored
	}

	// The first stamp needs a sync in every mode, because the journal may be becoming durable just now.
	stamp := db.journal.Acknowledged()
	switch mode := db.opts.WALSync; {
	case last.at.IsZero():
	case mode == wal.Batch, stamp == last.Stamp:
		return stamp
	case mode == wal.Off && time.Since(last.at) < offSyncInterval:
		return last.Stamp
	}

	if db.wal.Sync() != nil { // The WAL reports its errors itself.
		return last.Stamp
	}
	db.journal.synced.Store(&syncedStamp{Stamp: stamp, at: time.Now()})
	return stamp
}

// Knows reports whether the data directory still has all changes up to a result of SyncedStamp.
func (db *DB) Knows(stamp changes.Stamp) bool { return db.journal.Knows(stamp) }

// StampAdvanced receives a value when SyncedStamp may have changed. It is for one reader; several changes may become one value.
func (db *DB) StampAdvanced() <-chan struct{} { return db.journal.advanced }

// acknowledge records that the WAL has acknowledged an entry.
func (j *journal) acknowledge(e *changes.Entry) {
	j.Synced(e)
	select {
	case j.advanced <- struct{}{}:
	default:
	}
}

// recoverJournal returns a function that passes the journal's share of the WAL to r, and the head's share to next.
func (db *DB) recoverJournal(r *changes.Recovery, next recordFunc) recordFunc {
	return func(segment uint64, kind wal.Kind, payload []byte) error {
		switch {
		case kind == KindChangeLog, kind == wal.KindCheckpoint && changes.IsSnapshot(payload):
			db.background("read the change log", r.Snapshot(payload))
			return nil
		case kind == KindChange:
			frame, err := r.Entry(payload)
			db.background("read the change log", err)
			return next(segment, KindFrame, frame)
		}
		return next(segment, kind, payload)
	}
}

// openJournal continues the journal that the replay has recovered, or else the one that resumeWrites has found. If the data
// directory has lost anything, it begins a new one, so that readers compare their samples.
func (db *DB) openJournal(recovered *changes.Journal, loss integrity.Loss) {
	intact := !loss.Synced() && !db.created

	switch {
	case intact && recovered != nil:
		db.journal.Journal = recovered
		db.journal.durable.Store(true)
	case !intact || db.journal.Journal == nil:
		empty := len(db.parts.snapshot()) == 0 && db.head.OldestSample() == math.MaxInt64
		db.journal.Journal = changes.NewJournal(empty)
	}
	for _, p := range db.quarantine.parts {
		db.journal.unlogged = append(db.journal.unlogged, p.span())
	}

	// The next start must not take the discarded journal for valid, even if the options no longer ask for a durable one.
	if !intact && recovered != nil {
		db.background("save the change log", db.persistJournal())
	}
	db.maintainJournal()
}

// noteImport saves the count of an import's entry in the store. If the end of the WAL is then lost, that looks like a torn record,
// but the imported samples are still there.
func (db *DB) noteImport(count uint64) error {
	return db.store.Set(keys.Imported(), binary.BigEndian.AppendUint64(nil, count), pebble.Sync)
}

// importedAfter reports whether the store may have an import whose entry comes after a count.
func (db *DB) importedAfter(count uint64) bool {
	value, closer, err := db.store.Get(keys.Imported())
	if err != nil {
		return !errors.Is(err, pebble.ErrNotFound)
	}
	defer closer.Close()
	return len(value) != binary.Size(count) || binary.BigEndian.Uint64(value) > count
}

// maintainJournal makes the journal of a new or an old store durable, and catches up after imports and a full disk.
func (db *DB) maintainJournal() {
	// On a full disk, marking the format would wait for space, and hold up the maintenance that frees some.
	if !db.journal.durable.Load() && db.storeRoom() == nil {
		db.background("save the change log", db.persistJournal())
	}
	db.logRewrites()
	db.advanceGeneration()
}

// persistJournal writes a volatile journal to the WAL, which keeps it from then on.
func (db *DB) persistJournal() error {
	// A marked store without any segment counts as having lost its WAL.
	if _, last := db.wal.Segments(); last == 0 {
		if _, err := db.cut(); err != nil {
			return err
		}
	}

	// The mark keeps out earlier releases, which would change samples without recording it.
	if err := db.format.add(withChanges); err != nil {
		return err
	}

	db.barrier.Lock()
	_, err := db.wal.Append(KindChangeLog, db.journal.Snapshot())
	if err == nil {
		db.journal.Persist()
		db.journal.durable.Store(true)
	}
	db.barrier.Unlock()
	if err != nil {
		return err
	}
	if err := db.wal.Sync(); err != nil || !db.importedAfter(0) {
		return err
	}
	return db.noteImport(0) // The count was that of a discarded journal.
}

// checkpointJournal adds a durable journal to a checkpoint. It must follow the records of the head.
func (db *DB) checkpointJournal(emit func(record []byte) error) error {
	if !db.journal.durable.Load() {
		return nil
	}
	return emit(db.journal.Snapshot())
}

// writesFile has the log of writes that release 0.4.0 has saved at a clean stop.
const writesFile = "writes"

// resumeWrites continues a saved log of writes. It removes the file for good, since the first write outdates it.
func (db *DB) resumeWrites() error {
	f, err := db.opts.FS.Open(db.path(writesFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var saved []byte
	if err == nil {
		saved, err = io.ReadAll(io.LimitReader(f, changes.MaxSavedBytes))
		err = errors.Join(err, f.Close())
	}
	log, invalid := changes.ResumeWrites(saved, time.Now())
	if err = errors.Join(err, invalid); err != nil {
		db.background("read the log of writes", err)
	}
	db.journal.Journal = log
	if err := errors.Join(db.opts.FS.Remove(db.path(writesFile)), diskfull.SyncDir(db.opts.FS, db.dir)); err != nil {
		return fmt.Errorf("remove the log of writes: %w", err)
	}
	return nil
}
