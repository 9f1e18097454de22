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

// formatMark mirrors the row keys.Format, which says what a release must be able to read to open the data directory.
type formatMark struct {
	db *DB

	features    byte // the sum of withWindows and the like
	logUpgraded bool // the log has frames of version 3 from now on
}

// load rejects a directory with a newer format or another number of shards, and marks a new one. It sets the
// default of Options.ShardBits.
func (f *formatMark) load() error {
	want := []byte{formatVersion, cmp.Or(f.db.opts.ShardBits, DefaultShardBits)}
	got, closer, err := f.db.store.Get(keys.Format())
	if errors.Is(err, pebble.ErrNotFound) {
		if err := f.db.store.Set(keys.Format(), want, pebble.Sync); err != nil {
			return fmt.Errorf("mark data directory: %w", err)
		}
		f.db.created = true
		f.db.shardBits.Store(uint32(want[1]))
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
	case f.db.opts.ShardBits != 0 && got[1] != f.db.opts.ShardBits:
		return fmt.Errorf("data directory was made with %d shard bits, not %d", got[1], f.db.opts.ShardBits)
	}
	f.features = got[0] - formatVersion
	f.db.shardBits.Store(uint32(got[1]))
	f.db.mixedWidths.Store(f.features&withWidths != 0)
	return nil
}

// add marks the data directory as one that has something earlier releases can't read.
func (f *formatMark) add(with byte) error {
	format := f.features | with
	if format == f.features {
		return nil
	}
	if err := f.db.store.Set(keys.Format(), []byte{formatVersion + format, f.db.ShardBits()}, pebble.Sync); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	f.features = format
	f.db.mixedWidths.Store(format&withWidths != 0)
	return nil
}

// upgradeLog makes the log take less space than that of release 0.1.0.
func (f *formatMark) upgradeLog() error {
	if f.logUpgraded {
		return nil
	}
	// On a full disk the mark would wait for space, and hold up the maintenance that frees some.
	if later := f.features&withDeltas == 0 && f.db.storeRoom() != nil; later {
		return nil
	}
	if err := f.add(withDeltas); err != nil {
		return err
	}
	f.db.encoder.Upgrade()
	f.logUpgraded = true
	return nil
}
