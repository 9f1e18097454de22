package storage

import (
	"errors"
	"math"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/wal"
)

const (
	// LossFile in the data directory keeps a loss until DB.ForgetLoss is called, because opening destroys the evidence.
	LossFile = "samples-lost"
	// unsyncedFile exists while the WAL may have acknowledged records that are not on disk.
	unsyncedFile = "unsynced"
	// walEndFile has walEnd from a clean stop until the next start. A WAL that was cut short would otherwise look like one after a crash.
	walEndFile = "wal-end"
)

// Loss is the verdict of Open on what a data directory has lost. A directory that was rolled back as a whole looks intact: see
// DB.SyncedStamp.
type Loss uint8

// The verdicts. Their values are stored.
const (
	NoLoss Loss = iota
	// TornTail means that the WAL ends with an incomplete record, which was not acknowledged. That is normal after a crash.
	TornTail
	// UnsyncedTail means that the process has crashed in a mode of the WAL that acknowledges records before they are on disk.
	UnsyncedTail
	// SnapshotRestored means that the store is that of a snapshot: see DB.Restored.
	SnapshotRestored
	WALCorrupt
	WALMissing
	StoreOutdated
	StoreMissing
	// UnknownLoss means that LossFile can't be read.
	UnknownLoss
	// SnapshotIncomplete means that the store is that of a snapshot whose node had lost samples: see DB.InheritLoss.
	SnapshotIncomplete
)

// includesSynced reports whether samples may be gone that had been on disk.
func (l Loss) includesSynced() bool { return l > UnsyncedTail }

// String returns the cause as a clause.
func (l Loss) String() string {
	switch l {
	case NoLoss:
		return "nothing was lost"
	case TornTail, UnsyncedTail:
		return "the last writes may not have reached the disk"
	case SnapshotRestored:
		return "the store was restored from a snapshot"
	case WALCorrupt:
		return "the write-ahead log had corrupt records"
	case WALMissing:
		return "the write-ahead log was missing, cut short or older than the store"
	case StoreOutdated:
		return "the store was older than the rest of the data directory"
	case StoreMissing:
		return "the store was missing"
	case SnapshotIncomplete:
		return "the store came from a snapshot that lacked samples"
	}
	return "the record of the cause is corrupt"
}

// Loss returns what Open has found to be lost, including an earlier loss for which ForgetLoss was not called.
func (db *DB) Loss() Loss { return db.loss }

// ForgetLoss records that the loss has been taken care of, so that the next Open does not report it.
func (db *DB) ForgetLoss() error { return removeSideFile(db.opts.FS, db.path(LossFile)) }

// InheritLoss records that the snapshot from which the store comes had lost samples. It must directly follow Open.
func (db *DB) InheritLoss() error {
	db.loss = SnapshotIncomplete
	return writeSideFile(db.opts.FS, db.path(LossFile), uint64(db.loss))
}

// RecordedLoss returns the loss in the LossFile of a data directory, which may be open. That is never a tail, or SnapshotRestored.
func RecordedLoss(fs vfs.FS, dir string) Loss {
	path := fs.PathJoin(dir, LossFile)
	if _, err := fs.Stat(path); err != nil {
		return NoLoss
	}

	number, err := readSideFile(fs, path)
	if err != nil || number > uint64(SnapshotIncomplete) {
		return UnknownLoss
	}
	return Loss(number)
}

// replayEvidence is what a replay has found out about the WAL.
type replayEvidence struct {
	journal       *changes.Journal // nil if the WAL has none
	corrupt, torn bool
}

// detectLoss returns what the data directory has lost since it was last open.
func (db *DB) detectLoss(found replayEvidence) Loss {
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
		return SnapshotRestored
	case db.created && (storeBehind || lastSegment > 0):
		return StoreMissing
	case storeBehind, db.hasDoubtfulManifest:
		return StoreOutdated
	case lacksSegments, lacksImport, isCutShort:
		return WALMissing
	case found.corrupt:
		return WALCorrupt
	case wasUnsynced:
		return UnsyncedTail
	case found.torn:
		return TornTail
	}
	return NoLoss
}

// recordLoss saves a verdict, and then makes the data directory consistent, so that the same loss is not detected again.
func (db *DB) recordLoss(loss Loss) {
	fs := db.opts.FS
	db.loss = max(loss, RecordedLoss(fs, db.dir))
	if loss > SnapshotRestored { // A snapshot has a file of its own.
		db.background("record the loss of samples", writeSideFile(fs, db.path(LossFile), uint64(db.loss)))
	}

	if loss.includesSynced() {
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
