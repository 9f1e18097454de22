package storage

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
)

// Limits of Options.ShardBits.
const (
	DefaultShardBits = 8
	maxShardBits     = 16
)

// ErrShardsFixed is returned by SetShardBits if the data directory has parts.
var ErrShardsFixed = errors.New("the number of shards of a data directory with samples can't be changed")

// ShardBits returns the number of bits of the directory's shards; see Options.ShardBits.
func (db *DB) ShardBits() uint8 { return uint8(db.shardBits.Load()) }

// SetShardBits changes the number of shards to 1<<bits, durably. Only parts are divided into shards, so that is possible
// until the first flush or import. Afterwards the error is ErrShardsFixed, unless the number stays the same.
func (db *DB) SetShardBits(bits uint8) error {
	if bits < 1 || bits > maxShardBits {
		return fmt.Errorf("%d shard bits: must be from 1 to %d", bits, maxShardBits)
	}

	// A node calls this at each start, which must not wait for the flush that its stop has interrupted.
	if bits == db.ShardBits() {
		return nil
	}
	fixed := fmt.Errorf("%w: it has %d", ErrShardsFixed, 1<<db.ShardBits())
	if len(db.parts.snapshot()) > 0 {
		return fixed
	}

	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	if len(db.parts.snapshot())+len(db.parts.builds)+db.obsolete.count()+len(db.reclaimer.dropped) > 0 {
		return fixed
	}
	if err := db.store.Set(keys.Format(), []byte{formatVersion + db.format.features, bits}, pebble.Sync); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	db.shardBits.Store(uint32(bits))
	return nil
}
