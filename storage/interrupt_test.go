package storage

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

// tripwire is a context that calls a function when it is checked for the nth time.
type tripwire struct {
	context.Context
	left atomic.Int64
	trip func()
}

func newTripwire(ctx context.Context, n int, trip func()) *tripwire {
	w := &tripwire{Context: ctx, trip: trip}
	w.left.Store(int64(n))
	return w
}

func (w *tripwire) Err() error {
	if w.left.Add(-1) == 0 {
		w.trip()
	}
	return w.Context.Err()
}

func (w *tripwire) tripped() bool { return w.left.Load() <= 0 }

// putTwoSlots writes three samples to each of some series, of which one is in the second slot of a day.
func putTwoSlots(t *testing.T, db *DB, series int) {
	refs := define(t, db, series)
	for i, offset := range []int64{0, 15_000, testSlot} {
		put(t, db, row(refs, midnight+offset, float64(i)))
	}
}

// A flush, its checkpoint and a seal are interrupted at each of their steps. Then the power fails, or the node stops.
func TestCrashAfterEachInterruption(t *testing.T) {
	for name, interrupt := range map[string]func(*DB, context.CancelFunc){
		"by the context": func(_ *DB, cancel context.CancelFunc) { cancel() },
		"by Interrupt":   func(db *DB, _ context.CancelFunc) { db.Interrupt() },
	} {
		t.Run(name, func(t *testing.T) {
			failures := 0
			for step, tripped := 1, true; tripped; step++ {
				fs := crashfs.New()
				opts := Options{Retention: century, ClosedBytes: 1}
				opts.Events.Background = func(what string, err error) { t.Errorf("step %d: %s: %v", step, what, err) }
				db := run(t, fs, opts)
				putTwoSlots(t, db.DB, 3)
				want := readAll(t, db.DB)

				ctx, cancel := context.WithCancel(t.Context())
				wire := newTripwire(ctx, step, func() { interrupt(db.DB, cancel) })
				if err := db.Seal(wire); err != nil {
					require.ErrorIs(t, err, context.Canceled)
					failures++
				}
				cancel()
				tripped = wire.tripped()
				require.Equal(t, want, readAll(t, db.DB), "step %d", step)

				crashed := fs.CrashClone(vfs.CrashCloneCfg{})
				db.stop()
				leftovers, err := fs.List(db.path(buildDir))
				require.NoError(t, err)
				require.Empty(t, leftovers, "step %d", step)

				for _, disk := range []vfs.FS{fs, crashed} {
					again := run(t, disk, opts)
					require.NoError(t, again.Seal(t.Context()))
					require.Equal(t, want, readAll(t, again.DB), "step %d", step)
					again.stop()
				}
			}
			require.Greater(t, failures, 30)
		})
	}
}

func TestInterruptLeavesWritesAlone(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	db.Interrupt()
	putTwoSlots(t, db.DB, 3)
	require.ErrorIs(t, db.Flush(t.Context()), ErrClosed)
	require.ErrorIs(t, db.checkpointer.checkpoint(t.Context()), ErrClosed)
	require.EqualValues(t, 9, db.Stats(1).Head.Samples)
}

func TestCrashAfterEachInterruptionOfAReplay(t *testing.T) {
	fs := crashfs.New()
	opts := Options{FS: fs, Retention: century}
	db := run(t, fs, opts)
	putTwoSlots(t, db.DB, 3)
	require.NoError(t, db.checkpointer.checkpoint(t.Context()))
	putTwoSlots(t, db.DB, 5)
	want := readAll(t, db.DB)
	db.stop()

	for step := 1; ; step++ {
		ctx, cancel := context.WithCancel(t.Context())
		opened, err := OpenContext(newTripwire(ctx, step, cancel), "data", opts)
		cancel()
		if err == nil {
			require.Greater(t, step, 5)
			require.Equal(t, want, readAll(t, opened))
			require.NoError(t, opened.Close())
			return
		}
		require.ErrorIs(t, err, context.Canceled)

		again := run(t, fs.CrashClone(vfs.CrashCloneCfg{}), opts)
		require.Equal(t, want, readAll(t, again.DB), "step %d", step)
		again.stop()
	}
}

func TestInterruptEndsSpills(t *testing.T) {
	s := newSpilledStore(t)
	require.NoError(t, s.Flush(t.Context()))
	s.Interrupt()
	s.fill(t, 260, 520)

	files, err := s.fs.List(s.path(buildDir))
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestInterruptEndsTheSearchForDamage(t *testing.T) {
	s := newSpilledStore(t)
	s.damage(t, buildDir, ".chunks", 999)
	_, before := s.wal.Segments()
	s.Interrupt()

	_, err := read(s.DB, longAgo, maxTime, equal("__name__", "m"))
	require.ErrorIs(t, err, context.Canceled)
	_, after := s.wal.Segments()
	require.Equal(t, before, after, "the log is cut only after a complete search")
}

// checkpointsAfterStart starts a DB, maintains it twice, stops it, and returns the number of checkpoints that it has written.
func checkpointsAfterStart(t *testing.T, fs vfs.FS, opts Options) (n int) {
	opts.Events.WAL.Checkpointed = func(wal.CheckpointInfo) { n++ }
	db := run(t, fs, opts)
	defer db.stop()
	for range 2 {
		db.Maintain(t.Context(), time.UnixMilli(midnight))
	}
	return n
}

func TestStartRepeatsAnInterruptedCheckpoint(t *testing.T) {
	fs := vfs.NewMem()
	var db *running
	db = run(t, fs, Options{Retention: century, Events: Events{Flushed: func(FlushInfo) { db.Interrupt() }}})
	putTwoSlots(t, db.DB, 3)
	require.NoError(t, db.Flush(t.Context()))
	db.stop()

	require.Equal(t, 1, checkpointsAfterStart(t, fs, Options{Retention: century}))
	require.Zero(t, checkpointsAfterStart(t, fs, Options{Retention: century}))
}

func TestStartKeepsACheckpointThatIsLargerThanTheLog(t *testing.T) {
	fs := vfs.NewMem()
	opts := Options{Retention: century, CheckpointBytes: 1}
	db := run(t, fs, opts)
	putTwoSlots(t, db.DB, 5000)
	require.NoError(t, db.checkpointer.checkpoint(t.Context()))
	db.stop()

	require.Zero(t, checkpointsAfterStart(t, fs, opts))
}

func TestParallelFlushAndSealWriteTheSameParts(t *testing.T) {
	testenv.Slow(t)
	const series = 17_000
	require.Equal(t, 3, encodingWorkers(series, 16))

	flush := func(cores int) []PartStats {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
		db := run(t, vfs.NewMem(), Options{Retention: century, ClosedBytes: 64 << 10})
		defer db.stop()
		putTwoSlots(t, db.DB, series)
		want := readAll(t, db.DB)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		require.ErrorIs(t, db.Flush(newTripwire(ctx, 1000, cancel)), context.Canceled)
		require.NoError(t, db.Flush(t.Context()))
		flushed := db.Stats(1).Parts
		require.NoError(t, db.Seal(t.Context()))
		require.Equal(t, want, readAll(t, db.DB))
		return append(flushed, db.Stats(1).Parts...)
	}
	require.Equal(t, flush(1), flush(16))
}
