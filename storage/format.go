package storage

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
)

// The version of the data directory as a whole. Its parts have versions of their own. The first use of a format that earlier
// releases can't read raises it, so that they refuse the directory instead of ignoring what they can't read.
const (
	formatVersion = 2
	// These are added when such data is first stored.
	withWindows     = 1  // folded days
	withDeltas      = 2  // frames of version 3 in the log
	withWidths      = 4  // downsampled histograms whose width is not that of their part's tier
	withStarts      = 8  // packed start timestamps, series of deltas, or retention by selector
	withChanges     = 16 // the change log in the WAL
	withCorrections = 32 // tombstones with corrections
	withBands       = 64 // parts whose bands have several shards, or whose histograms were thinned twice
	newestFormat    = formatVersion + withWindows + withDeltas + withWidths + withStarts + withChanges + withCorrections + withBands
)

// checkFormat rejects a directory with a newer format or another number of shards, and marks a new one. It sets the
// default of Options.ShardBits.
func (db *DB) checkFormat() error {
	want := []byte{formatVersion, cmp.Or(db.opts.ShardBits, DefaultShardBits)}
	got, closer, err := db.store.Get(keys.Format())
	if errors.Is(err, pebble.ErrNotFound) {
		if err := db.store.Set(keys.Format(), want, pebble.Sync); err != nil {
			return fmt.Errorf("mark data directory: %w", err)
		}
		db.created = true
		db.shardBits.Store(uint32(want[1]))
		return nil
	}
	if err != nil {
		return fmt.Errorf("read format of data directory: %w", err)
	}
	defer closer.Close()
	switch {
	case len(got) != len(want):
		return fmt.Errorf("format mark of the data directory has %d bytes, want %d", len(got), len(want))
	case got[0] < formatVersion || got[0] > newestFormat:
		return fmt.Errorf("data directory has format %d; this version reads %d to %d", got[0], formatVersion, newestFormat)
	case got[1] > maxShardBits:
		return fmt.Errorf("format mark of the data directory has %d shard bits", got[1])
	case db.opts.ShardBits != 0 && got[1] != db.opts.ShardBits:
		return fmt.Errorf("data directory was made with %d shard bits, not %d", got[1], db.opts.ShardBits)
	}
	db.maintenance.format = got[0] - formatVersion
	db.shardBits.Store(uint32(got[1]))
	db.mixedWidths.Store(db.maintenance.format&withWidths != 0)
	return nil
}

// mark marks the data directory as one that has something earlier releases can't read.
func (db *DB) mark(with byte) error {
	format := db.maintenance.format | with
	if format == db.maintenance.format {
		return nil
	}
	if err := db.store.Set(keys.Format(), []byte{formatVersion + format, db.ShardBits()}, pebble.Sync); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	db.maintenance.format = format
	db.mixedWidths.Store(format&withWidths != 0)
	return nil
}

// upgradeLog makes the log take less space than that of release 0.1.0.
func (db *DB) upgradeLog() error {
	if db.maintenance.upgraded {
		return nil
	}
	// On a full disk the mark would wait for space, and hold up the maintenance that frees some.
	if later := db.maintenance.format&withDeltas == 0 && db.storeRoom() != nil; later {
		return nil
	}
	if err := db.mark(withDeltas); err != nil {
		return err
	}
	db.encoder.Upgrade()
	db.maintenance.upgraded = true
	return nil
}
