package head

import (
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/changes"
)

// Options of a head. The zero value works after EnsureDefaults, which New calls.
type Options struct {
	// OutOfOrderWindow is how much older than the head's newest sample a late sample may be, in milliseconds. A negative
	// value, the default of the database, means no limit; 0 rejects samples older than the newest.
	OutOfOrderWindow int64
	// SlotMillis is the length of slots, at most 24 hours. A chunk never extends over several slots. Default: 2 hours.
	SlotMillis int64
	// MaxExemplars is the number of exemplars kept; beyond it the oldest are dropped. Default: 100,000; negative: none.
	MaxExemplars int
	// MaxMetadata is the number of metric families with metadata; beyond it the least recently updated is dropped. Default:
	// 50,000.
	MaxMetadata int
	// Bytes is the memory for series: all of Memory.Total. Beyond it open chunks get shorter. Nothing is rejected for it, so
	// the head exceeds it if that is not enough. 0 means no limit.
	Bytes int64
	// Spill says where closed chunks go that don't fit into memory.
	Spill SpillOptions
	// Changes records the times of appended samples, once they can be selected; may be nil.
	Changes *changes.Log
	// Interrupted ends flushes, spills, restorations and collections early if it returns an error, which it must then do for
	// good; may be nil.
	Interrupted func() error
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// SpillOptions are those of Head.Spill.
type SpillOptions struct {
	// FS and Dir are the place of the files. Without an FS all chunks stay in memory.
	FS  vfs.FS
	Dir string
	// Bytes is the memory for closed chunks.
	Bytes int64
	// Paused reports whether nothing may be written at the moment; may be nil.
	Paused func() bool
	// Reread replays the log into an empty head as a start would, so that the chunks of a damaged file can be restored. It is
	// called without a lock that appends need. If it is nil, reads of such chunks fail.
	Reread func(into *Head) error
	// Restored is called after that, with the error of the read that found the damage; may be nil.
	Restored func(cause error)
}

// EnsureDefaults sets what was left at zero.
func (o *Options) EnsureDefaults() {
	if o.SlotMillis == 0 {
		o.SlotMillis = (2 * time.Hour).Milliseconds()
	}
	if o.Interrupted == nil {
		o.Interrupted = func() error { return nil }
	}
	if o.MaxExemplars == 0 {
		o.MaxExemplars = 100_000
	}
	if o.MaxMetadata == 0 {
		o.MaxMetadata = 50_000
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	if longest := (24 * time.Hour).Milliseconds(); o.SlotMillis <= 0 || o.SlotMillis > longest {
		return fmt.Errorf("slot of %d ms: must be between 1 and %d", o.SlotMillis, longest)
	}
	if o.MaxExemplars > math.MaxInt32 || o.MaxMetadata <= 0 {
		return fmt.Errorf("limits of %d exemplars and %d metadata entries are out of range", o.MaxExemplars, o.MaxMetadata)
	}
	return nil
}
