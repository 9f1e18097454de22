package storage

import (
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// follower has the stamps of both views of the journal.
type follower struct{ writes, history changes.Stamp }

func follow(t *testing.T, db *running) follower {
	t.Helper()
	now, _, err := db.Writes(t.Context(), changes.Stamp{})
	require.NoError(t, err)
	h, err := db.History(t.Context(), changes.Stamp{})
	require.NoError(t, err)
	return follower{writes: now, history: h.Now}
}

func (f follower) since(t *testing.T, db *running) ([]series.Span, changes.History) {
	t.Helper()
	_, written, err := db.Writes(t.Context(), f.writes)
	require.NoError(t, err)
	h, err := db.History(t.Context(), f.history)
	require.NoError(t, err)
	return written, h
}

// minuteAt returns the start of the nth minute after longAgo.
func minuteAt(n int64) int64 { return longAgo + n*time.Minute.Milliseconds() }

// startsOf returns the first moments of some minutes.
func startsOf(length time.Duration, minutes ...int64) (spans []series.Span) {
	for _, n := range minutes {
		spans = append(spans, series.Aligned(minuteAt(n), length.Milliseconds()))
	}
	return spans
}

func writeMinute(t *testing.T, db *running, n int64) {
	t.Helper()
	put(t, db.DB, row(define(t, db.DB, 1), minuteAt(n), 1))
}

func sampleOfMinute(n int64) []chunk.Series {
	ls := series.FromStrings("__name__", "m", "i", "0")
	c, _ := chunk.EncodeFloats(nil, []int64{minuteAt(n)}, []float64{1})
	return []chunk.Series{{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}}}
}

// After a power loss at any disk operation, every stamp that was handed out is valid, and exactly the later changes are reported.
func TestJournalSurvivesEveryCrash(t *testing.T) {
	testenv.NoRace(t)
	ctx := t.Context()
	disk := crashfs.New()
	type crash struct {
		disk *crashfs.Disk
		step int64
	}
	var (
		mu        sync.Mutex
		crashes   []crash
		followers []follower // from before each step
	)
	rng := rand.New(rand.NewPCG(1, 2))
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && len(followers) > 0 {
			cfg := vfs.CrashCloneCfg{}
			if strings.Contains(op.Path, walDir) {
				cfg = vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}
			}
			crashes = append(crashes, crash{disk.CrashClone(cfg), int64(len(followers) - 1)})
		}
		return nil
	}))
	db := run(t, fs, Options{Retention: century})

	// Step n changes minute n.
	steps := []string{"write", "hint", "backfill", "flush", "write", "move", "restart", "write", "repair", "delete", "write", "restart"}
	writeMinute(t, db, int64(slices.Index(steps, "delete")))
	for i, step := range steps {
		f := follow(t, db)
		mu.Lock()
		followers = append(followers, f)
		mu.Unlock()

		var err error
		switch n := int64(i); step {
		case "write", "hint":
			samples := row(define(t, db.DB, 1), minuteAt(n), 1)
			samples.Hint = step == "hint"
			put(t, db.DB, samples)
		case "backfill":
			_, err = db.Backfill(ctx, sampleOfMinute(n), nil)
		case "move":
			_, err = db.Import(ctx, chunk.SetOf(sampleOfMinute(n)))
		case "repair":
			_, err = db.Mend(ctx, chunk.SetOf(sampleOfMinute(n)), series.Selector{Maxt: math.MaxInt64})
		case "delete":
			err = db.Delete(ctx, minuteAt(n), minuteAt(n), equal("i", "0"))
		case "flush":
			err = db.Flush(ctx)
		case "restart":
			db.stop()
			db = run(t, fs, Options{Retention: century})
		}
		require.NoError(t, err, step)
	}
	db.stop()
	t.Logf("%d crashes", len(crashes))

	for _, c := range crashes {
		db := run(t, c.disk, Options{Retention: century})
		samples, err := read(db.DB, minuteAt(c.step), minuteAt(c.step), equal("i", "0"))
		require.NoError(t, err)
		tookEffect := (len(samples) > 0) != (steps[c.step] == "delete")

		for from := range c.step + 1 {
			check := func(got []series.Span, width time.Duration, causes ...string) {
				var want []series.Span
				for n := from; n <= c.step; n++ {
					// The interrupted step may be reported although it has had no effect.
					if slices.Contains(causes, steps[n]) && (n < c.step || tookEffect || len(got) > len(want)) {
						want = append(want, startsOf(width, n)...)
					}
				}
				require.Equal(t, want, got, "%v since step %d, after a crash in step %d", causes, from, c.step)
			}
			written, h := followers[from].since(t, db)
			check(written, time.Second, "write")
			check(h.Added, 10*time.Second, "write", "hint", "backfill", "repair")
			check(h.Copied, 10*time.Second, "move")
			check(h.Rewritten, 10*time.Second, "delete")
		}
		db.stop()
	}
}

// flipLast corrupts the last occurrence of some bytes in the newest file of the WAL with a suffix.
func flipLast(t *testing.T, fs vfs.FS, suffix, find string) {
	names, err := fs.List("data/wal")
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
	f, err := fs.OpenReadWrite("data/wal/"+slices.Max(names), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	content, err := io.ReadAll(f)
	require.NoError(t, err)
	at := strings.LastIndex(string(content), find)
	require.Positive(t, at)
	_, err = f.WriteAt([]byte{^content[at]}, int64(at))
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestJournalNoticesLosses(t *testing.T) {
	const changeRecord = "\xf8\xb4\xfe\x02" // the marker and the kind
	for _, loss := range []string{"rollback", "record", "last record", "record of an import", "checkpoint", "WAL", "store", "snapshot"} {
		t.Run(loss, func(t *testing.T) {
			disk := crashfs.New()
			db := run(t, disk, Options{Retention: century})
			writeMinute(t, db, 0)
			snapshot, err := db.Snapshot(t.Context(), false, nil)
			require.NoError(t, err)
			earlier := disk.CrashClone(vfs.CrashCloneCfg{})
			writeMinute(t, db, 1)
			before := follow(t, db)
			if loss == "record of an import" {
				donor, _ := newDonor(t, []series.Labels{series.FromStrings("__name__", "m", "i", "a")}, midnight, midnight+testSlot)
				_, err := db.Import(t.Context(), everythingOf(t, donor))
				require.NoError(t, err)
			}
			if loss == "record" {
				flipLast(t, disk, ".wal", changeRecord)
				writeMinute(t, db, 2)
			}
			db.stop()

			switch loss {
			case "rollback":
				disk = earlier
			case "last record", "record of an import":
				flipLast(t, disk, ".wal", changeRecord)
			case "checkpoint":
				flipLast(t, disk, ".checkpoint", "BCHG")
			case "WAL":
				require.NoError(t, disk.RemoveAll("data/wal"))
			case "store":
				require.NoError(t, disk.RemoveAll("data/store"))
			case "snapshot":
				require.NoError(t, disk.RemoveAll("data/store"))
				require.NoError(t, disk.Rename("data/snapshots/"+snapshot+"/store", "data/store"))
			}

			// Neither new entries nor further restarts make the stamps valid again.
			for n := range int64(3) {
				db = run(t, disk, Options{Retention: century})
				require.NoError(t, db.ForgetRestored())
				written, h := before.since(t, db)
				require.True(t, changes.Unknown(written))
				require.True(t, changes.Unknown(h.Added))
				writeMinute(t, db, 10+n)
				db.stop()
			}
		})
	}
}

// The fixture was stopped cleanly after the minutes 0 and 1, and first is from between them.
func TestJournalBecomesDurable(t *testing.T) {
	opts, first := Options{Retention: century}, follower{writes: changes.Stamp{Life: 0x995e5cad5895e67f, Count: 1}}
	disk := oldDisk(t, "volatile-writes")
	metered := &meteredFS{FS: disk}
	db := run(t, metered, opts)
	second := follow(t, db)
	require.Zero(t, db.format.features&withChanges, "the disk is full")

	metered.free.Store(1 << 30)
	follow(t, db)
	require.NotZero(t, db.format.features&withChanges)
	db.checkSpace()
	writeMinute(t, db, 2)

	db = run(t, disk.CrashClone(vfs.CrashCloneCfg{}), opts)
	written, h := first.since(t, db)
	require.Equal(t, startsOf(time.Second, 1, 2), written)
	require.True(t, changes.Unknown(h.Added), "the old release has kept only the writes")
	_, h = second.since(t, db)
	require.Equal(t, startsOf(10*time.Second, 2), h.Added)
}

func TestRetentionOnFullDiskIsRecorded(t *testing.T) {
	disk := crashfs.New()
	var full atomic.Bool
	db := run(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, walDir) {
			return syscall.ENOSPC
		}
		return nil
	})), Options{Retention: century})
	writeMinute(t, db, 0)
	require.NoError(t, db.Flush(t.Context()))
	before := follow(t, db)

	full.Store(true)
	_, err := db.Backfill(t.Context(), sampleOfMinute(1), nil)
	require.ErrorIs(t, err, ErrFull, "samples are not added without a record")
	db.supersede(db.parts.snapshot())
	require.Empty(t, readAll(t, db.DB))
	_, h := before.since(t, db)
	require.Equal(t, startsOf(10*time.Second, 0), h.Rewritten)

	full.Store(false)
	require.NoError(t, db.obsolete.dropAll(t.Context()))
	_, h = before.since(t, run(t, disk.CrashClone(vfs.CrashCloneCfg{}), Options{Retention: century}))
	require.Equal(t, startsOf(10*time.Second, 0), h.Rewritten)
}
