package outbox

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// Options of an Outbox. Dir has no default.
type Options struct {
	// Dir is the outbox's own directory; FS is its file system, by default the operating system's.
	Dir string
	FS  vfs.FS
	// MaxBytes is the maximum size buffered for one peer; default 8 GiB.
	MaxBytes int64
	// SegmentBytes is the approximate size of a segment, and of what is delivered again after an interruption; default 16
	// MiB.
	SegmentBytes int64
	// Reserve is the free disk space to be kept, or a quarter of a small disk. It should be the same as the storage's on the
	// same disk, and is by default.
	Reserve int64

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // nil leaves metrics unregistered
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	for _, d := range []struct {
		n *int64
		v int64
	}{{&o.MaxBytes, 8 << 30}, {&o.SegmentBytes, 16 << 20}, {&o.Reserve, diskfull.DefaultReserve}} {
		if *d.n == 0 {
			*d.n = d.v
		}
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Registerer == nil {
		o.Registerer = prometheus.NewRegistry()
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Dir == "":
		return errors.New("the directory of the outbox is missing")
	case o.SegmentBytes < 0 || o.MaxBytes < o.SegmentBytes:
		return fmt.Errorf("an outbox of %d bytes is too small for a segment of %d", o.MaxBytes, o.SegmentBytes)
	case o.Reserve < 0:
		return errors.New("the reserved disk space of the outbox is negative")
	}
	return nil
}
