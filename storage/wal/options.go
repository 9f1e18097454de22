package wal

import (
	"cmp"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Mode says when Wait returns, and thus what an acknowledged record survives.
type Mode uint8

// The modes.
const (
	// Batch: Wait returns when the record is synced to disk. No acknowledged record is ever lost.
	Batch Mode = iota
	// Interval: Wait returns when the operating system has the record. A crash of the process loses nothing; a power loss
	// loses what was written since the last sync, about Options.Interval.
	Interval
	// Off: as Interval, but without syncs before the end of a segment. A power loss may lose what the operating system has
	// not written yet, up to a whole segment and commonly the last 30 s.
	Off
)

var modeNames = [...]string{Batch: "batch", Interval: "interval", Off: "off"}

// String returns the name of the mode in flags.
func (m Mode) String() string {
	if int(m) < len(modeNames) {
		return modeNames[m]
	}
	return fmt.Sprintf("Mode(%d)", uint8(m))
}

// ParseMode parses the result of String.
func ParseMode(s string) (Mode, error) {
	for m, name := range modeNames {
		if s == name {
			return Mode(m), nil
		}
	}
	return 0, fmt.Errorf("unknown wal sync mode %q: want batch, interval or off", s)
}

// Options of a WAL. The zero value works.
type Options struct {
	// Sync says when a record is acknowledged; default Batch.
	Sync Mode
	// Interval between syncs in the mode Interval; default 100 ms: far shorter than the operating system's own interval, and
	// few enough syncs to cost nothing.
	Interval time.Duration
	// SegmentBytes is the size at which a new segment begins; a segment may exceed it by one batch. Default 64 MiB, at most
	// 1 GiB.
	SegmentBytes int64
	// FirstSegment is the minimum number of a new segment; default 1. Callers that store segment numbers outside of the log
	// pass a higher one, so that their numbers stay valid if the log's directory is lost.
	FirstSegment uint64
	// MaxRecordBytes limits the size of a payload; default and maximum 64 MiB.
	MaxRecordBytes int
	// BufferBytes limits the records that wait for the disk; beyond it Append blocks. A single record is always accepted.
	// Default 16 MiB: what a slow disk writes in 100 ms.
	BufferBytes int
	// StallTimeout is the maximum time for which Append blocks before it returns ErrStalled; default 10 s.
	StallTimeout time.Duration

	// Events are callbacks; each may be nil.
	Events Events
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// Events report what an operator should know. They are called without holding a lock, by the goroutine that detects the
// event, and must not call the WAL.
type Events struct {
	// TornTail is called by Replay if the log ends with records that were being written at a crash. They were not
	// acknowledged, unless the disk lost synced data.
	TornTail func(TornTail)
	// Damaged is called once for each file with corrupt bytes.
	Damaged func(Damage)
	// DiskFull is called with the cause when the log stops accepting records because the disk is full.
	DiskFull func(err error)
	// DiskFree is called when it accepts records again.
	DiskFree func()
	// Failed is called once, when the log has failed: see ErrFailed.
	Failed func(err error)
	// Checkpointed is called when a checkpoint has replaced the segments before it.
	Checkpointed func(CheckpointInfo)
}

// TornTail says where the log was cut.
type TornTail struct {
	Segment uint64
	Offset  int64 // offset of the first byte cut
	Bytes   int64
}

// Damage describes unreadable bytes of a file.
type Damage struct {
	Path   string
	Offset int64 // of the first unreadable byte
	Bytes  int64 // total; 0 if the whole file is missing
	Holes  int   // number of unreadable ranges
	Err    error // first error of the disk; nil if bytes were read but are invalid
}

// String describes the corruption in one line.
func (d Damage) String() string {
	s := fmt.Sprintf("%s: %d unreadable bytes in %d places, first at offset %d", d.Path, d.Bytes, d.Holes, d.Offset)
	if d.Err != nil {
		s += ": " + d.Err.Error()
	}
	return s
}

// CheckpointInfo describes a checkpoint.
type CheckpointInfo struct {
	Segment         uint64 // the segment at which a replay continues
	Records         int
	Bytes           int64
	SegmentsRemoved int
	Duration        time.Duration
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	o.Interval = cmp.Or(o.Interval, 100*time.Millisecond)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, 64<<20)
	o.FirstSegment = cmp.Or(o.FirstSegment, 1)
	o.MaxRecordBytes = cmp.Or(o.MaxRecordBytes, maxPayload)
	o.BufferBytes = cmp.Or(o.BufferBytes, 16<<20)
	o.StallTimeout = cmp.Or(o.StallTimeout, 10*time.Second)
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Sync > Off:
		return fmt.Errorf("wal sync mode %d is unknown", o.Sync)
	case o.Interval < 0:
		return fmt.Errorf("wal interval %s is negative", o.Interval)
	case o.SegmentBytes < 0 || o.SegmentBytes > maxSegment:
		return fmt.Errorf("wal segment size of %d bytes is not between 0 and %d", o.SegmentBytes, maxSegment)
	case o.MaxRecordBytes < 0 || o.MaxRecordBytes > maxPayload:
		return fmt.Errorf("wal record size of %d bytes is not between 0 and %d", o.MaxRecordBytes, maxPayload)
	case o.BufferBytes < 0 || o.BufferBytes > maxSegment:
		return fmt.Errorf("wal buffer size of %d bytes is not between 0 and %d", o.BufferBytes, maxSegment)
	case o.StallTimeout < 0:
		return fmt.Errorf("wal stall timeout %s is negative", o.StallTimeout)
	}
	return nil
}
