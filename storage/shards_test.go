package storage

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// The number of shards can be set until the first flush, and is that of the directory from then on.
func TestSetShardBits(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	require.EqualValues(t, DefaultShardBits, db.ShardBits())
	put(t, db.DB, row(define(t, db.DB, 3), longAgo, 1))
	want := readAll(t, db.DB)
	require.Error(t, db.SetShardBits(0))
	require.Error(t, db.SetShardBits(17))
	require.NoError(t, db.SetShardBits(10))
	db.stop()

	db = run(t, mem, Options{Retention: century})
	require.EqualValues(t, 10, db.ShardBits())
	require.NoError(t, db.Flush(t.Context()))
	require.NoError(t, db.SetShardBits(10))
	require.ErrorIs(t, db.SetShardBits(12), ErrShardsFixed)
	require.Equal(t, want, readAll(t, db.DB))
}

// The calls of a starting node are made here from within a flush, so they would never return if they waited for it.
func TestShardBitsDuringAFlush(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	putTwoSlots(t, db.DB, 3)
	require.NoError(t, db.Flush(t.Context()))
	putTwoSlots(t, db.DB, 5)

	duringFlush := newTripwire(t.Context(), 1, func() {
		assert.EqualValues(t, DefaultShardBits, db.ShardBits())
		assert.NoError(t, db.SetShardBits(DefaultShardBits))
		assert.ErrorIs(t, db.SetShardBits(DefaultShardBits+1), ErrShardsFixed)
	})
	require.NoError(t, db.Flush(duringFlush))
	require.True(t, duringFlush.tripped())
}

// A node gives up every other one of 1024 shards. That frees space only if its directory has as many.
func TestDropOf1024Shards(t *testing.T) {
	moved := &series.ShardSet{Bits: 10}
	for s := range series.Shard(512) {
		moved.Add(2 * s)
	}
	for _, bits := range []uint8{8, 10} {
		db := run(t, vfs.NewMem(), Options{Retention: century})
		require.NoError(t, db.SetShardBits(bits))
		fillDays(t, db.DB, 2)
		require.NoError(t, db.Seal(t.Context()))
		all, before := readAll(t, db.DB), db.DataBytes()
		drop(t, db.DB, moved)
		maintain(db.DB, longAgo+30*dayMillis)
		if bits == 8 {
			require.Equal(t, before, db.DataBytes())
			continue
		}
		require.Equal(t, without(all, moved), readAll(t, db.DB))
		require.Less(t, db.DataBytes(), before)
		parts := db.Stats(0).Parts
		require.NotEmpty(t, parts)
		for _, p := range parts {
			require.EqualValues(t, len(without(all, moved)), p.Series, "the part was rewritten without the dropped series")
		}
	}
}
