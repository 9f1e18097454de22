package storage

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// overfull writes more closed chunks than 16 KiB take, and returns the samples.
func overfull(t *testing.T, db *DB) map[string]written {
	refs, rng := define(t, db, 50), rand.New(rand.NewPCG(1, 1))
	for at := range int64(250) {
		put(t, db, row(refs, longAgo+at*1000, rng.Float64()))
	}
	all := readAll(t, db)
	require.Len(t, all, 50)
	return all
}

func spillFiles(t *testing.T, fs vfs.FS) []string {
	names, err := fs.List("data/" + buildDir)
	require.NoError(t, err)
	return names
}

// A start spills too, whether it reads the log or a checkpoint, so that it needs no more memory than the node had.
func TestSpillAtStart(t *testing.T) {
	fs, opts := vfs.NewMem(), Options{Retention: century, ClosedBytes: 16 << 10}
	db := run(t, fs, opts)
	want := overfull(t, db.DB)
	require.Eventually(t, func() bool { return len(spillFiles(t, fs)) > 0 }, time.Minute, time.Millisecond)
	for _, checkpoint := range []bool{false, true} {
		if checkpoint {
			db.maintenance.Lock()
			require.NoError(t, db.checkpointer.checkpoint(context.Background()))
			db.maintenance.Unlock()
		}
		db.stop()
		require.Empty(t, spillFiles(t, fs))
		opts.FS = fs
		opened, err := Open("data", opts)
		require.NoError(t, err)
		require.NotEmpty(t, spillFiles(t, fs))
		db = start(opened)
		t.Cleanup(db.stop)
		require.Equal(t, want, readAll(t, db.DB))
	}
	require.NoError(t, db.Flush(context.Background()))
	require.Empty(t, spillFiles(t, fs))
	require.Equal(t, want, readAll(t, db.DB))
}

// The disk's reserve is not used for spilling, not even by a flush.
func TestNoSpillOnFullDisk(t *testing.T) {
	disk := &meteredFS{FS: vfs.NewMem()}
	disk.free.Store(1 << 30)
	db := run(t, disk, Options{Retention: century, ClosedBytes: 1})
	put(t, db.DB, row(define(t, db.DB, 50), longAgo, 1))
	disk.free.Store(100 << 20)
	require.Eventually(t, db.full.Load, time.Minute, time.Millisecond)
	db.head.StartFlush(maxTime).Abort()
	db.spill()
	require.Empty(t, spillFiles(t, disk))

	disk.free.Store(1 << 30)
	require.Eventually(t, func() bool { db.spill(); return len(spillFiles(t, disk)) == 1 }, time.Minute, time.Millisecond)
}

// A start does not spill into the reserve either.
func TestNoSpillAtStartOnFullDisk(t *testing.T) {
	disk := &meteredFS{FS: vfs.NewMem()}
	disk.free.Store(1 << 30)
	opts := Options{Retention: century, ClosedBytes: 16 << 10}
	db := run(t, disk, opts)
	want := overfull(t, db.DB)
	db.stop()

	disk.free.Store(100 << 20)
	db = run(t, disk, opts)
	require.Empty(t, spillFiles(t, disk))
	require.Equal(t, want, readAll(t, db.DB))
}

// A failed spill is reported, not tried again at once, and does not fail writes.
func TestSpillFails(t *testing.T) {
	var failures atomic.Int64
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".chunks") {
			return syscall.ENOSPC
		}
		return nil
	}))
	db := run(t, fs, Options{Retention: century, ClosedBytes: 16 << 10, Events: Events{Background: func(what string, err error) {
		if what != "spill" || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", what, err)
		}
		failures.Add(1)
	}}})
	begin := time.Now()
	want := overfull(t, db.DB)
	require.Eventually(t, func() bool { return failures.Load() > 0 }, time.Minute, time.Millisecond)
	db.spill()
	require.LessOrEqual(t, failures.Load(), 1+int64(time.Since(begin)/spillPause))
	require.NoError(t, db.Flush(context.Background()))
	require.Equal(t, want, readAll(t, db.DB))
}
