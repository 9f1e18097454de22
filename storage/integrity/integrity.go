package integrity

import "github.com/barograph-db/barograph/storage/series"

// LossFile in the data directory keeps a loss until storage.DB.ForgetLoss is called, because opening destroys the evidence.
const LossFile = "samples-lost"

// Loss is the verdict of the storage, when it opens, on what a data directory has lost. A directory that was rolled back as a whole
// looks intact: see storage.DB.SyncedStamp.
type Loss uint8

// The verdicts. Their values are stored.
const (
	NoLoss Loss = iota
	// TornTail means that the WAL ends with an incomplete record, which was not acknowledged. That is normal after a crash.
	TornTail
	// UnsyncedTail means that the process has crashed in a mode of the WAL that acknowledges records before they are on disk.
	UnsyncedTail
	// SnapshotRestored means that the store is that of a snapshot: see storage.DB.Restored.
	SnapshotRestored
	WALCorrupt
	WALMissing
	StoreOutdated
	StoreMissing
	// UnknownLoss means that LossFile can't be read.
	UnknownLoss
	// SnapshotIncomplete means that the store is that of a snapshot whose node had lost samples: see storage.DB.InheritLoss.
	SnapshotIncomplete
)

// Synced reports whether samples may be gone that had been on disk.
func (l Loss) Synced() bool { return l > UnsyncedTail }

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

// LostPart is a part with a corrupt header. It stays on disk, but reads neither find its samples nor fail.
type LostPart struct {
	Name string
	// Span is the day or the month that it may have had.
	Span series.Span
	// Acknowledgement is the path of a file. The loss is reported until that exists, whatever it contains.
	Acknowledgement string
}

// Damage describes a corrupt part.
type Damage struct {
	// Part is its name, as for storage.DB.SetAside.
	Part string
	// Mint and Maxt are the time range in which it may have samples, inclusive, in milliseconds.
	Mint, Maxt int64
	Err        error
}
