package storage

import (
	"context"
	"math"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func bits(v float64) uint64 { return math.Float64bits(v) }

// key returns the labels of a series that define has created.
func key(i string) string { return string(series.FromStrings("__name__", "m", "i", i)) }

func TestDelete(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	refs := define(t, db.DB, 2)
	for i := range int64(4) {
		put(t, db.DB, row(refs, longAgo+i, float64(i)))
	}
	require.Error(t, db.Delete(ctx, longAgo, longAgo))
	require.NoError(t, db.Delete(ctx, longAgo+1, longAgo+2, equal("i", "0")))
	hidden := map[string]written{
		key("0"): {longAgo: bits(0), longAgo + 3: bits(3)},
		key("1"): {longAgo: bits(0), longAgo + 1: bits(1), longAgo + 2: bits(2), longAgo + 3: bits(3)},
	}
	require.Equal(t, hidden, readAll(t, db.DB), "right after the deletion")
	count := func(db *DB, mint, maxt int64) int {
		set, err := db.Select(ctx, series.Selector{
			Mint: mint, Maxt: maxt, SkipChunks: true, Matchers: []*labels.Matcher{equal("__name__", "m")},
		})
		require.NoError(t, err)
		n := 0
		for set.Next() {
			require.Empty(t, set.At().Chunks)
			n++
		}
		return n
	}
	require.Equal(t, 2, count(db.DB, longAgo, longAgo+3))

	db.stop()
	db = run(t, mem, Options{Retention: century})
	require.Equal(t, hidden, readAll(t, db.DB), "after a restart")

	put(t, db.DB, row(define(t, db.DB, 1), longAgo+1, 7))
	hidden[key("0")][longAgo+1] = bits(7)
	require.Equal(t, hidden, readAll(t, db.DB), "later samples are visible")
	require.NoError(t, db.Flush(ctx))
	require.Equal(t, hidden, readAll(t, db.DB), "later samples are visible after a flush")

	samples := func() (n int64) {
		for _, p := range db.Stats(1).Parts {
			n += p.Samples
		}
		return n
	}
	require.EqualValues(t, 9, samples())
	require.NoError(t, db.CleanTombstones(ctx))
	require.EqualValues(t, 7, samples(), "the disk no longer has the deleted samples")
	require.Equal(t, hidden, readAll(t, db.DB))
	require.Empty(t, db.deletes.all())

	require.NoError(t, db.Delete(ctx, longAgo, longAgo+3, equal("i", "1")))
	delete(hidden, key("1"))
	require.Equal(t, hidden, readAll(t, db.DB))
	require.Equal(t, 1, count(db.DB, longAgo, longAgo+3), "a series without samples has no labels")

	require.NoError(t, db.Delete(ctx, math.MinInt64, math.MaxInt64, equal("__name__", "m")))
	require.NoError(t, db.CleanTombstones(ctx))
	require.Empty(t, db.Stats(1).Parts)
	db.stop()
	db = run(t, mem, Options{Retention: century})
	require.Empty(t, readAll(t, db.DB))
	put(t, db.DB, row(define(t, db.DB, 1), longAgo, 8))
	require.NoError(t, db.Flush(ctx))
	require.Equal(t, map[string]written{key("0"): {longAgo: bits(8)}}, readAll(t, db.DB))
}

// A chunk extends beyond the requested range. Deleted samples there must not reappear when it is merged with others.
func TestDeletedBesideRange(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: century})
	refs := define(t, db.DB, 1)
	for i := range int64(10) {
		put(t, db.DB, row(refs, longAgo+i, float64(i)))
	}
	require.NoError(t, db.Delete(ctx, longAgo+5, longAgo+9, equal("i", "0")))
	set, err := db.Select(ctx, series.Selector{Mint: longAgo, Maxt: longAgo + 2, Matchers: []*labels.Matcher{equal("i", "0")}})
	require.NoError(t, err)
	require.True(t, set.Next())
	it := chunk.NewIterator(set.At().Chunks)
	n := 0
	for it.Next() != chunkenc.ValNone {
		require.Less(t, it.AtT(), longAgo+5)
		n++
	}
	require.Equal(t, 5, n)
}

// A tombstone outlives its parts. Parts flushed after a restart must not be confused with them.
func TestTombstoneOutlivesParts(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, 1), longAgo, 1))
	require.NoError(t, db.Flush(ctx))
	require.NoError(t, db.Delete(ctx, longAgo, longAgo, equal("i", "0")))
	db.stop()
	db = run(t, mem, Options{Retention: century})
	put(t, db.DB, row(define(t, db.DB, 1), longAgo, 2))
	require.NoError(t, db.Flush(ctx))
	require.Equal(t, map[string]written{key("0"): {longAgo: bits(2)}}, readAll(t, db.DB))
}

// Power is lost at each write of CleanTombstones. Deleted samples stay hidden, and the others exist.
func TestPowerLossWhileCleaning(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	ctx := context.Background()
	mem := crashfs.New()
	var armed bool
	var mu sync.Mutex
	var crashes []*crashfs.Disk
	hook := errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpRename, errorfs.OpRemove, errorfs.OpLink:
			mu.Lock()
			defer mu.Unlock()
			if armed {
				crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{}))
			}
		}
		return nil
	})
	db, err := Open("data", Options{FS: errorfs.Wrap(mem, hook), Retention: century})
	require.NoError(t, err)
	r := start(db)
	defer r.stop()
	refs := define(t, db, 3)
	for i := range int64(6) {
		put(t, db, row(refs, longAgo+i*testSlot/2, float64(i)))
	}
	require.NoError(t, db.Delete(ctx, longAgo, longAgo+testSlot, equal("i", "0")))
	require.NoError(t, db.Delete(ctx, longAgo+2*testSlot, math.MaxInt64, equal("__name__", "m")))
	want := readAll(t, db)
	require.Len(t, want, 3)
	mu.Lock()
	armed = true
	mu.Unlock()
	require.NoError(t, db.CleanTombstones(ctx))
	mu.Lock()
	armed = false
	mu.Unlock()
	require.Equal(t, want, readAll(t, db))
	r.stop()
	require.Greater(t, len(crashes), 5)
	for _, fs := range crashes {
		again := run(t, fs, Options{Retention: century})
		require.Equal(t, want, readAll(t, again.DB))
		require.NoError(t, again.CleanTombstones(ctx))
		require.Equal(t, want, readAll(t, again.DB))
		again.stop()
		again = run(t, fs, Options{Retention: century})
		require.Equal(t, want, readAll(t, again.DB))
		again.stop()
	}
}

func TestTombstoneLimit(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{})
	db.deletes.mu.Lock()
	for i := range uint64(maxTombstones) {
		db.deletes.mu.stones = append(db.deletes.mu.stones, &tombstone{Seq: i, Mint: 1, Maxt: 0})
	}
	db.deletes.mu.next = maxTombstones
	db.deletes.mu.Unlock()
	require.ErrorContains(t, db.Delete(ctx, 0, 1, equal("a", "b")), "clean them first")
	require.NoError(t, db.CleanTombstones(ctx))
	require.NoError(t, db.Delete(ctx, 0, 1, equal("a", "b")))
}

// TestDeleteOnce checks that repeating a deletion does not delete samples written after it.
func TestDeleteOnce(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	refs := define(t, db.DB, 1)
	put(t, db.DB, row(refs, longAgo, 1))
	require.Zero(t, db.Deleted())
	require.NoError(t, db.DeleteOnce(ctx, 3, longAgo, longAgo+9, equal("i", "0")))
	require.Empty(t, readAll(t, db.DB))
	put(t, db.DB, row(define(t, db.DB, 1), longAgo+1, 2))
	later := map[string]written{key("0"): {longAgo + 1: bits(2)}}
	for range 2 {
		require.Equal(t, uint64(3), db.Deleted())
		for number := range uint64(3) {
			require.NoError(t, db.DeleteOnce(ctx, number+1, longAgo, longAgo+9, equal("i", "0")))
		}
		require.Equal(t, later, readAll(t, db.DB))
		db.stop()
		db = run(t, mem, Options{Retention: century})
	}
	require.NoError(t, db.CleanTombstones(ctx))
	require.NoError(t, db.SetDeleted(7))
	require.NoError(t, db.SetDeleted(5))
	db.stop()
	db = run(t, mem, Options{Retention: century})
	require.Equal(t, uint64(7), db.Deleted(), "the number is kept without tombstones")
	require.Equal(t, later, readAll(t, db.DB))
}

func TestDeletedSeriesStopCounting(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	refs := define(t, db.DB, 4)
	put(t, db.DB, row(refs, longAgo, 1))
	require.NoError(t, db.Delete(t.Context(), math.MinInt64, math.MaxInt64, labels.MustNewMatcher(labels.MatchRegexp, "i", "[012]")))
	put(t, db.DB, row(refs[:1], longAgo+1, 1))
	require.NoError(t, db.CleanTombstones(t.Context()))
	require.Equal(t, 2, db.Active(), "one series was not deleted, and one has a new sample")

	put(t, db.DB, row(define(t, db.DB, 2), longAgo+2, 1))
	db.stop()
	db = run(t, mem, Options{Retention: century})
	require.Equal(t, 3, db.Active())
	require.Zero(t, db.ActiveWith(series.FromStrings("i", "2"), nil))
}
