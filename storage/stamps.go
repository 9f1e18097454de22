package storage

import (
	"time"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/wal"
)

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
