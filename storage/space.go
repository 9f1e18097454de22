package storage

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// checkSpace rejects writes while the free space is below the reserve.
func (db *DB) checkSpace() {
	usage, err := db.opts.FS.GetDiskUsage(db.dir)
	if err != nil { // The disk does not report free space: only a failed write tells that it is full.
		if db.full.Load() {
			db.setFull(false, 0)
		}
		return
	}
	db.metrics.free.Set(float64(usage.AvailBytes))
	db.setFull(diskfull.Full(usage, db.opts.ReserveBytes, db.full.Load()), usage.AvailBytes)
}

// reserve returns the free space to be kept on this disk.
func (db *DB) reserve() int64 {
	usage, err := db.opts.FS.GetDiskUsage(db.dir)
	if err != nil {
		return db.opts.ReserveBytes
	}
	return int64(diskfull.Reserve(usage, db.opts.ReserveBytes))
}

func (db *DB) setFull(full bool, free uint64) {
	if db.full.Swap(full) == full {
		return
	}
	if full {
		db.metrics.full.Set(1)
	} else {
		db.metrics.full.Set(0)
	}
	if f := db.opts.Events.Full; f != nil {
		f(full, free)
	}
}

// storeMargin is the free space below which nothing is written to Pebble. Pebble can't continue after a failed write to its
// manifest or log, so such a write waits for space (package diskfull), while DB.maintenance is held. Tables that were not
// ingested can simply be discarded.
const storeMargin = 8 << 20

// storeRoom returns an error if the disk is too full to write to Pebble. Dropping parts frees space, and does not call it.
func (db *DB) storeRoom() error {
	usage, err := db.opts.FS.GetDiskUsage(db.dir)
	if err != nil || usage.AvailBytes >= uint64(min(storeMargin, db.reserve())) {
		return nil
	}
	return fmt.Errorf("%w: %d bytes are free", ErrFull, usage.AvailBytes)
}

// room returns an error if the free space is less than need.
func (db *DB) room(need int64) error {
	usage, err := db.opts.FS.GetDiskUsage(db.dir)
	if err != nil || usage.AvailBytes >= uint64(need) {
		return nil
	}
	return fmt.Errorf("%w: %d bytes are free, %d are needed", ErrFull, usage.AvailBytes, need)
}

// lacksSpace reports whether an error is due to a full disk.
func lacksSpace(err error) bool {
	return errors.Is(err, ErrFull) || vfs.IsNoSpaceError(err) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
