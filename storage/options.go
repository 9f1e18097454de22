package storage

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/wal"
)

// Options of a DB. The zero value works.
type Options struct {
	// FS is the file system; default the operating system's.
	FS vfs.FS
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
	// Probe is given access to the health of the DB; may be nil.
	Probe *Probe
	// Events are callbacks; each may be nil.
	Events Events
	// Locked is called by Open once it holds the lock of the directory, before it changes any file; may be nil. Its error fails
	// Open, unless it is due to a full disk, on which the storage must still open to free space.
	Locked func() error
	// Clock decides when samples are flushed, downsampled and dropped; default the machine's clock, guarded against jumps.
	Clock Clock

	// WALSync says when a write is acknowledged; default wal.Batch: when it is on disk.
	WALSync wal.Mode
	// WALSegmentBytes is the size at which a new segment of the log begins; default wal's own.
	WALSegmentBytes int64

	// Retention of raw samples; default 30 days.
	Retention time.Duration
	// RetentionBytes limits the size of the parts on disk; the oldest are dropped first. 0 means no limit. With Tiers the
	// oldest days are folded before any are dropped.
	RetentionBytes int64
	// Tiers is how long days are kept as windows after their raw samples pass the retention, in ascending order of both width
	// and retention. Without any, days are dropped, and windows that exist stay.
	Tiers []Tier
	// MayDrop is asked when retention is about to drop samples from before a time. It returns the time before which they may be
	// dropped now; the next maintenance asks again for the others. Nil allows everything.
	MayDrop func(before int64) (allowed int64)
	// OutOfOrderWindow is how much older than the newest sample of its series a sample may be. Default, and negative: no
	// limit.
	OutOfOrderWindow time.Duration

	// Slot is the time range of a flushed part, a divisor of a day; default 2 h.
	Slot time.Duration
	// Grace is the time between the end of a slot and its flush: late samples that arrive within it cost nothing extra.
	// Default 10 min.
	Grace time.Duration
	// LateBytes is the size of chunks for slots already flushed that triggers another flush, so that a backfill does not
	// fill the memory; default 96 MiB.
	LateBytes int64
	// SeriesBytes is the memory for the series of the head, with their open chunks. Beyond it chunks are closed earlier. It also
	// bounds the buffers of a replay and of a flush. 0 means no limit.
	SeriesBytes int64
	// ClosedBytes is the memory for closed chunks of the head. Beyond it they wait for their flush in files, which costs
	// another write of them. Default 32 MiB: an hour of 100,000 series.
	ClosedBytes int64
	// SealAfter is the time between the end of a day (UTC) and sealing it, which merges its parts into one. At least Grace;
	// default 3 h.
	SealAfter time.Duration
	// CheckpointBytes is the minimum amount of log between two checkpoints; default 64 MiB, some 60 million samples. After a
	// larger checkpoint, the next one waits for as much log as that has bytes, so that checkpoints write at most about as
	// much as the log.
	CheckpointBytes int64

	// ReserveBytes is the free disk space below which writes are rejected with ErrFull. Default 256 MiB.
	ReserveBytes int64
	// CacheBytes is the size of Pebble's block cache; default 64 MiB.
	CacheBytes int64
	// SummaryBytes is the memory for the cached summaries of long windows; default 256 MiB.
	SummaryBytes int64
	// OpenTables is the number of files of parts that are kept open; default 1000.
	OpenTables int
	// MaxExemplars is the number of exemplars kept; default 100,000. A negative value keeps none.
	MaxExemplars int
	// ShardBits: there are 1<<ShardBits shards. The default is that of an existing directory, and 8 for a new one. Open
	// rejects a directory with another number; see DB.SetShardBits.
	ShardBits uint8
}

// Events report what an operator should know. They may be called from any goroutine and must not call the DB.
type Events struct {
	// WAL events: a torn tail that was cut, corrupt data that was skipped, a full disk, a failed sync.
	WAL wal.Events
	// Replaying is called before each segment of the log is replayed, with the progress so far.
	Replaying func(read, all int)
	// ReplayProgress is called about once a second during the replay.
	ReplayProgress func(ReplayProgress)
	// Replayed is called once, after the replay.
	Replayed func(ReplayInfo)
	// Flushed is called after each flush that wrote something.
	Flushed func(FlushInfo)
	// Sealed is called for each sealed day.
	Sealed func(SealInfo)
	// Folded is called for each day that was folded into windows.
	Folded func(SealInfo)
	// Background is called with the error of a flush, checkpoint, spill, seal or drop, which will be retried.
	Background func(what string, err error)
	// Full is called when writes begin to be rejected because the disk is nearly full, and when they are accepted again.
	Full func(full bool, free uint64)
	// Dropped is called for each part in which space of dropped shards was freed.
	Dropped func(DropInfo)
	// Waiting is called when Pebble is paused because the disk is full, with the error, and when it continues.
	Waiting func(waiting bool, err error)
	// Retained is called for each part dropped by retention.
	Retained func(part string)
	// Damaged is called for each read that finds a corrupt part.
	Damaged func(integrity.Damage)
	// Unprocessed is called for each series that a flush or a merge could not process, and has kept as it is.
	Unprocessed func(UnprocessedInfo)
	// Restored is called when chunks of a damaged scratch file were restored from the log, with the error of the failed read.
	Restored func(cause error)
}

// ReplayInfo describes the replay at start.
type ReplayInfo struct {
	Series   int
	Segments int
	Records  int
	Damaged  int
	Lost     int    // intact records that can't be decoded because they depend on corrupt ones
	LostFrom uint64 // segment of the first of them
	// ExcessBytes is by how much the head exceeds Options.SeriesBytes and Options.ClosedBytes, since nothing is skipped.
	ExcessBytes int64
	Duration    time.Duration
}

// FlushInfo describes a flush.
type FlushInfo struct {
	Parts    int
	Series   int64
	Samples  int64
	Bytes    int64
	Duration time.Duration
}

// SealInfo describes the sealing or folding of a day.
type SealInfo struct {
	Day               string // as 2006-01-02
	Parts             int    // number of merged parts
	Series            int64
	Samples           int64
	BytesIn, BytesOut int64
	Duration          time.Duration
	// Ignored is the number of floats that folding left out, because a window with more samples covers their time.
	Ignored int64
	// Displaced is the number of those that do not look like a repeat of that window, and of such histograms of deltas.
	Displaced int64
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Clock == nil {
		o.Clock = wallclock.New(nil)
	}
	o.Probe = cmp.Or(o.Probe, &Probe{})
	o.Retention = cmp.Or(o.Retention, 30*24*time.Hour)
	o.OutOfOrderWindow = cmp.Or(o.OutOfOrderWindow, -1)
	o.Slot = cmp.Or(o.Slot, 2*time.Hour)
	o.Grace = cmp.Or(o.Grace, 10*time.Minute)
	o.LateBytes = cmp.Or(o.LateBytes, 96<<20)
	o.ClosedBytes = cmp.Or(o.ClosedBytes, 32<<20)
	o.SealAfter = cmp.Or(o.SealAfter, 3*time.Hour)
	o.CheckpointBytes = cmp.Or(o.CheckpointBytes, 64<<20)
	o.ReserveBytes = cmp.Or(o.ReserveBytes, 256<<20)
	o.CacheBytes = cmp.Or(o.CacheBytes, 64<<20)
	o.SummaryBytes = cmp.Or(o.SummaryBytes, 256<<20)
	o.MaxExemplars = cmp.Or(o.MaxExemplars, 100_000)
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Retention < 0:
		return fmt.Errorf("retention %s is negative", o.Retention)
	case o.Slot < time.Minute || (24*time.Hour)%o.Slot != 0:
		return fmt.Errorf("slot %s must be at least a minute and divide a day evenly", o.Slot)
	case o.SealAfter < o.Grace:
		return fmt.Errorf("days are sealed %s after their end, which is less than the grace of %s", o.SealAfter, o.Grace)
	case o.ShardBits > maxShardBits:
		return fmt.Errorf("shard bits %d are above %d", o.ShardBits, maxShardBits)
	}
	last := Tier{Retention: o.Retention}
	for _, t := range o.Tiers {
		switch _, ok := tierOf(t.Width.Milliseconds()); {
		case !ok:
			return fmt.Errorf("windows of %s are not known", t.Width)
		case t.Retention == 0:
			continue
		case t.Width <= last.Width || t.Retention <= last.Retention:
			return fmt.Errorf("windows of %s are kept for %s, which is not longer than the %s before", t.Width, t.Retention, last.Retention)
		}
		last = t
	}
	return nil
}
