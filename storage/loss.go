package storage

import (
	"errors"
	"math"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/wal"
)

const (
	// unsyncedFile exists while the WAL may have acknowledged records that are not on disk.
	unsyncedFile = "unsynced"
	// walEndFile has walEnd from a clean stop until the next start. A WAL that was cut short would otherwise look like one after a crash.
	walEndFile = "wal-end"
)

// Loss returns what Open has found to be lost, including an earlier loss for which ForgetLoss was not called.
func (db *DB) Loss() integrity.Loss { return db.loss }

// ForgetLoss records that the loss has been taken care of, so that the next Open does not report it.
func (db *DB) ForgetLoss() error { return removeSideFile(db.opts.FS, db.path(integrity.LossFile)) }

// InheritLoss records that the snapshot from which the store comes had lost samples. It must directly follow Open.
func (db *DB) InheritLoss() error {
	db.loss = integrity.SnapshotIncomplete
	return writeSideFile(db.opts.FS, db.path(integrity.LossFile), uint64(db.loss))
}

// RecordedLoss returns the loss in the LossFile of a data directory, which may be open. That is never a tail, or SnapshotRestored.
func RecordedLoss(fs vfs.FS, dir string) integrity.Loss {
	path := fs.PathJoin(dir, integrity.LossFile)
	if _, err := fs.Stat(path); err != nil {
		return integrity.NoLoss
	}

	number, err := readSideFile(fs, path)
	if err != nil || number > uint64(integrity.SnapshotIncomplete) {
		return integrity.UnknownLoss
	}
	return integrity.Loss(number)
}

// replayEvidence is what a replay has found out about the WAL.
type replayEvidence struct {
	journal       *changes.Journal // nil if the WAL has none
	corrupt, torn bool
}

// detectLoss returns what the data directory has lost since it was last open.
func (db *DB) detectLoss(found replayEvidence) integrity.Loss {
	restoredAt, err := db.Restored()
	isRestored := err != nil || !restoredAt.IsZero()

	// The store is marked after the WAL has got a segment, and before it gets a journal.
	_, lastSegment := db.wal.Segments()
	isMarked := db.format.features&withChanges != 0
	storeBehind := db.loadGeneration() || found.journal != nil && !isMarked
	lacksSegments := isMarked && lastSegment == 0 || lastSegment+1 < db.parts.flushCursors().nextSegment()
	lacksImport := found.journal != nil && db.importedAfter(found.journal.Count())

	endAtStop, _ := readSideFile(db.opts.FS, db.path(walEndFile)) // Without it, nothing is known.
	isCutShort := db.walEnd() < endAtStop

	_, err = db.opts.FS.Stat(db.path(unsyncedFile))
	wasUnsynced := !errors.Is(err, os.ErrNotExist)

	switch {
	case isRestored:
		return integrity.SnapshotRestored
	case db.created && (storeBehind || lastSegment > 0):
		return integrity.StoreMissing
	case storeBehind, db.hasDoubtfulManifest:
		return integrity.StoreOutdated
	case lacksSegments, lacksImport, isCutShort:
		return integrity.WALMissing
	case found.corrupt:
		return integrity.WALCorrupt
	case wasUnsynced:
		return integrity.UnsyncedTail
	case found.torn:
		return integrity.TornTail
	}
	return integrity.NoLoss
}

// recordLoss saves a verdict, and then makes the data directory consistent, so that the same loss is not detected again.
func (db *DB) recordLoss(loss integrity.Loss) {
	fs := db.opts.FS
	db.loss = max(loss, RecordedLoss(fs, db.dir))
	if loss > integrity.SnapshotRestored { // A snapshot has a file of its own.
		db.background("record the loss of samples", writeSideFile(fs, db.path(integrity.LossFile), uint64(db.loss)))
	}

	if loss.Synced() {
		_, err := db.cut()
		db.background("begin a segment of the log", err)
	}
	db.advanceGeneration()
	db.background("mark the log as open", removeSideFile(fs, db.path(walEndFile)))

	// In these modes a power loss can remove whole records, which leaves no trace in the WAL.
	if db.opts.WALSync != wal.Batch {
		db.background("mark the log as unsynced", writeSideFile(fs, db.path(unsyncedFile), uint64(db.opts.WALSync)))
	}
}

// recordCleanStop must be called once the WAL is synced and closed.
func (db *DB) recordCleanStop() {
	db.advanceGeneration()
	db.background("mark the log as synced", removeSideFile(db.opts.FS, db.path(unsyncedFile)))
	_ = writeSideFile(db.opts.FS, db.path(walEndFile), db.walEnd()) // The disk may be full. The next Open then checks less.
}

// walEnd returns the number of the last segment in its upper 32 bits, and its size in the lower ones. It never decreases.
func (db *DB) walEnd() uint64 {
	segment, bytes := db.wal.End()
	return segment<<32 | uint64(min(bytes, math.MaxUint32))
}
