package storage

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/wal"
)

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
	if err := db.mark(withChanges); err != nil {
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
