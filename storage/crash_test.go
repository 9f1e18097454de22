package storage

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	firstCrashes   = 15
	sampledCrashes = 60
)

// ledger has the frames that were written, in order.
type ledger struct {
	labels []series.Labels
	frames []frame.Frame
	acked  atomic.Int64 // number of acknowledged frames
}

// expect returns the samples of the first n frames by series.
func (l *ledger) expect(n int64, refs map[series.Ref]int) map[int]written {
	out := map[int]written{}
	for _, f := range l.frames[:n] {
		for i, r := range f.Refs {
			s := refs[r]
			if out[s] == nil {
				out[s] = written{}
			}
			v := f.Values[i]
			if old, ok := out[s][f.Times[i]]; ok && !series.Better(v, math.Float64frombits(old)) {
				continue
			}
			out[s][f.Times[i]] = math.Float64bits(v)
		}
	}
	return out
}

// Power is lost before every sync of a file. Everything acknowledged by then must exist exactly.
func TestPowerLossAtEverySync(t *testing.T) {
	testenv.Slow(t)
	const (
		nSeries = 20
		nFrames = 60
		slot    = int64(7_200_000)
	)
	// With a budget of one byte, chunks close early.
	for _, c := range []struct{ unsynced, seriesBytes int }{{0, 0}, {50, 0}, {50, 1}} {
		unsynced, seriesBytes := c.unsynced, int64(c.seriesBytes)
		t.Run(fmt.Sprintf("unsynced=%d,budget=%d", unsynced, seriesBytes), func(t *testing.T) {
			mem := crashfs.New()
			rng := rand.New(rand.NewPCG(uint64(unsynced), 7))
			lost := rand.New(rand.NewPCG(uint64(unsynced), 8)) // mu guards it
			l := &ledger{}
			type crash struct {
				fs    *crashfs.Disk
				acked int64
				at    errorfs.Op
			}
			var mu sync.Mutex
			var crashes []crash
			hook := errorfs.InjectorFunc(func(op errorfs.Op) error {
				switch op.Kind {
				case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo, errorfs.OpRename, errorfs.OpRemove:
					acked := l.acked.Load()
					mu.Lock()
					crashes = append(crashes, crash{
						mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsynced, RNG: lost}), acked, op,
					})
					mu.Unlock()
				}
				return nil
			})
			db := run(t, errorfs.Wrap(mem, hook), Options{WALSegmentBytes: 4 << 10, CheckpointBytes: 16 << 10, SeriesBytes: seriesBytes})
			refs := map[series.Ref]int{}
			for i := range nSeries {
				l.labels = append(l.labels, series.FromStrings("__name__", "m", "i", fmt.Sprint(i)))
			}
			got, err := db.Refs(context.Background(), nil, l.labels)
			require.NoError(t, err)
			for i, r := range got {
				refs[r] = i
			}
			begin := time.Now().UnixMilli()/slot*slot - 2*slot
			for n := range nFrames {
				f := frame.Frame{}
				for i, r := range got {
					late := int64(0)
					if rng.IntN(4) == 0 {
						late = int64(rng.IntN(int(slot)))
					}
					f.Refs = append(f.Refs, r)
					f.Times = append(f.Times, begin+int64(n)*slot/20-late)
					f.Values = append(f.Values, float64(i*1000+n)+rng.Float64())
				}
				l.frames = append(l.frames, f)
				rejected, err := db.Append(context.Background(), &f)
				require.NoError(t, err)
				require.Empty(t, rejected)
				l.acked.Add(1)
				if n%15 == 14 {
					db.Maintain(context.Background(), time.UnixMilli(begin+int64(n)*slot/20))
				}
			}
			require.NoError(t, db.Flush(context.Background()))
			db.stop()
			require.Greater(t, len(crashes), nFrames)
			for i, c := range crashes {
				if !*thorough && i >= firstCrashes && rng.IntN(len(crashes)) >= sampledCrashes {
					continue
				}
				again := run(t, c.fs, Options{WALSegmentBytes: 4 << 10, SeriesBytes: seriesBytes})
				all := readAll(t, again.DB)
				for s, want := range l.expect(c.acked, refs) {
					have := all[string(l.labels[s])]
					for ts, bits := range want {
						got, ok := have[ts]
						// A later frame with a better value may have been written, too.
						if !ok || (got != bits && !series.Better(math.Float64frombits(got), math.Float64frombits(bits))) {
							t.Fatalf("crash %d at %v %s: series %d at %d: have %x (%v), acknowledged %x",
								i, c.at.Kind, c.at.Path, s, ts, got, ok, bits)
						}
					}
				}
				again.stop()
			}
			t.Logf("%d crashes", len(crashes))
		})
	}
}

// Power is lost, and lost again while the log is replayed.
func TestPowerLossDuringRecovery(t *testing.T) {
	testenv.Slow(t)
	mem := crashfs.New()
	db := run(t, mem, Options{WALSegmentBytes: 2 << 10})
	ls := []series.Labels{series.FromStrings("__name__", "m")}
	refs, err := db.Refs(context.Background(), nil, ls)
	require.NoError(t, err)
	now := time.Now().UnixMilli()
	want := written{}
	for n := range int64(200) {
		f := frame.Frame{Refs: refs, Times: []int64{now + n}, Values: []float64{float64(n)}}
		_, err := db.Append(context.Background(), &f)
		require.NoError(t, err)
		want[now+n] = math.Float64bits(float64(n))
	}
	after := mem.CrashClone(vfs.CrashCloneCfg{})
	for range 3 {
		var crashed atomic.Pointer[crashfs.Disk]
		disk := after
		hook := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				crashed.Store(disk.CrashClone(vfs.CrashCloneCfg{}))
			}
			return nil
		})
		again, err := Open("data", Options{FS: errorfs.Wrap(disk, hook)})
		require.NoError(t, err)
		require.Equal(t, want, readAll(t, again)[string(ls[0])])
		require.NoError(t, again.Close())
		require.NotNil(t, crashed.Load())
		after = crashed.Load()
	}
}
