package outbox

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func openTest(t testing.TB, fs vfs.FS, change ...func(*Options)) *Outbox {
	t.Helper()
	opts := Options{Dir: "outbox", FS: fs}
	for _, c := range change {
		c(&opts)
	}
	o, err := Open(opts)
	require.NoError(t, err)
	return o
}

func peer(i byte) placement.NodeID { return placement.NodeID{15: i} }

func labelsOf(ref series.Ref) series.Labels {
	return series.FromStrings("__name__", "m", "index", fmt.Sprint(ref.Index()), "generation", fmt.Sprint(ref.Generation()))
}

// frameAt returns a frame with a sample at t for each series.
func frameAt(t int64, refs ...series.Ref) *frame.Frame {
	f := &frame.Frame{}
	for _, ref := range refs {
		f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, t), append(f.Values, float64(t)/10+float64(ref.Index()))
	}
	return f
}

// inbox has the delivered samples.
type inbox struct{ got map[string]float64 }

func newInbox() *inbox { return &inbox{got: map[string]float64{}} }

func sampleKey(ls series.Labels, t int64) string { return fmt.Sprintf("%s@%d", ls, t) }

func (b *inbox) add(f *frame.Frame, labels Labels) {
	for i, ref := range f.Refs {
		b.got[sampleKey(labels(ref), f.Times[i])] = f.Values[i]
	}
	for _, h := range f.Histograms {
		b.got["histogram "+sampleKey(labels(h.Ref), h.T)] = h.H.Sum
	}
	for _, e := range f.Exemplars {
		b.got["exemplar "+sampleKey(labels(e.Ref), e.T)] = e.V
	}
	for _, m := range f.Metadata {
		b.got["metadata "+m.Metric] = 1
	}
}

func (b *inbox) send(_ context.Context, f *frame.Frame, labels Labels) error {
	b.add(f, labels)
	return nil
}

// Deliver delivers the frames of a peer to a send that returns once the peer has its frame.
func (o *Outbox) Deliver(ctx context.Context, peer placement.NodeID, send Send) error {
	return o.deliver(ctx, peer, send, func(context.Context) error { return nil })
}

func TestDelivers(t *testing.T) {
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	want := newInbox()
	put := func(f *frame.Frame) {
		want.add(f, labelsOf)
		require.NoError(t, o.Put(peer(1), f, labelsOf))
	}
	put(frameAt(2000, 3, 1, series.MakeRef(2, 7)))
	put(frameAt(1000, 3, 1, series.MakeRef(2, 8))) // Another series has got the index in the meantime.
	put(&frame.Frame{
		Histograms: []frame.Histogram{{Ref: 9, T: 3000, H: &histogram.Histogram{Sum: 5}}},
		Exemplars:  []frame.Exemplar{{Ref: 10, T: 5000, V: 1, Labels: series.FromStrings("trace", "x")}},
		Metadata:   []frame.Metadata{{Metric: "m", Type: "counter"}},
	})
	require.Equal(t, []placement.Gap{{Node: peer(1), Mint: 1000, Maxt: math.MaxInt64}}, o.Gaps())
	require.Equal(t, []placement.NodeID{peer(1)}, o.Waiting())
	require.Positive(t, o.Bytes(peer(1)))
	<-o.Wake()
	got := newInbox()
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Equal(t, want, got)
	require.Empty(t, o.Gaps())
	require.Empty(t, o.Waiting())
	require.Zero(t, o.Bytes(peer(1)))
	<-o.Wake()
	require.NoError(t, o.Deliver(t.Context(), peer(1), func(context.Context, *frame.Frame, Labels) error {
		return errors.New("there is nothing")
	}))
}

// Random frames for three peers are delivered in pieces, with crashes in between: every peer gets all frames, and has a gap
// until then.
func TestRandomLife(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			fs := vfs.NewCrashableMem()
			small := func(o *Options) { o.SegmentBytes = 2000 }
			o := openTest(t, fs, small)
			want, got := map[byte]*inbox{}, map[byte]*inbox{}
			for i := range byte(3) {
				want[i], got[i] = newInbox(), newInbox()
			}
			for range 150 {
				i := byte(rng.IntN(3))
				switch rng.IntN(12) {
				case 0: // The machine loses power.
					crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
					require.NoError(t, o.Close())
					fs = crashed
					o = openTest(t, fs, small)
				case 1:
					left := rng.IntN(20)
					err := o.Deliver(t.Context(), peer(i), func(_ context.Context, f *frame.Frame, labels Labels) error {
						if left--; left < 0 {
							return os.ErrDeadlineExceeded
						}
						return got[i].send(t.Context(), f, labels)
					})
					if err != nil {
						require.ErrorIs(t, err, os.ErrDeadlineExceeded)
						require.Contains(t, o.Waiting(), peer(i))
					}
				default:
					f, generation := &frame.Frame{}, uint32(rng.IntN(2))
					for range rng.IntN(100) {
						ref := series.MakeRef(uint32(rng.IntN(200)), generation)
						f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, rng.Int64N(1e6)), append(f.Values, rng.NormFloat64())
					}
					want[i].add(f, labelsOf)
					require.NoError(t, o.Put(peer(i), f, labelsOf))
				}
				for i := range byte(3) {
					if missing(want[i], got[i]) {
						require.Contains(t, o.Waiting(), peer(i))
					}
				}
			}
			for i := range byte(3) {
				require.NoError(t, o.Deliver(t.Context(), peer(i), got[i].send))
				require.Equal(t, want[i], got[i])
			}
			require.Empty(t, o.Gaps())
			require.NoError(t, o.Close())
		})
	}
}

func missing(want, got *inbox) bool {
	for k := range want.got {
		if _, ok := got.got[k]; !ok {
			return true
		}
	}
	return false
}

func TestGivesUpTheOldest(t *testing.T) {
	fs := vfs.NewMem()
	bounds := func(o *Options) { o.SegmentBytes, o.MaxBytes = 1000, 5000 }
	o := openTest(t, fs, bounds)
	const frames = 300
	for i := range int64(frames) {
		refs := make([]series.Ref, 20)
		for j := range refs {
			refs[j] = series.Ref(i*20 + int64(j))
		}
		require.NoError(t, o.Put(peer(1), frameAt(i, refs...), labelsOf))
	}
	gaps := o.Gaps()
	require.Len(t, gaps, 2)
	require.Equal(t, placement.Gap{Node: peer(1), Mint: 0, Maxt: math.MaxInt64}, gaps[0])
	lost := gaps[1]
	require.Zero(t, lost.Mint)
	require.Less(t, lost.Maxt, int64(frames))

	require.NoError(t, o.Close())
	o = openTest(t, fs, bounds)
	require.Equal(t, gaps, o.Gaps())
	got := newInbox()
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Len(t, got.got, int(frames-1-lost.Maxt)*20, "all frames but the lost ones")
	require.Equal(t, []placement.Gap{lost}, o.Gaps())
	l, ok := o.Lost(peer(1))
	require.True(t, ok)
	require.Equal(t, placement.HintLoss{From: lost.Mint, To: lost.Maxt, Number: l.Number}, l)
	older := l
	older.Number--
	require.NoError(t, o.Repaired(peer(1), older), "more frames of the same time were lost since")
	require.Len(t, o.Gaps(), 1)
	require.NoError(t, o.Repaired(peer(1), l))
	require.Empty(t, o.Gaps())
	_, ok = o.Lost(peer(1))
	require.False(t, ok)
	require.NoError(t, o.Repaired(peer(1), l))

	require.NoError(t, o.Close())
	o = openTest(t, fs, bounds)
	require.Empty(t, o.Gaps())
	require.NoError(t, o.Close())
}

func TestForget(t *testing.T) {
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	require.NoError(t, o.Put(peer(1), frameAt(1, 1), labelsOf))
	require.NoError(t, o.Put(peer(2), frameAt(1, 1), labelsOf))
	require.NoError(t, o.Forget(peer(1)))
	require.Equal(t, []placement.NodeID{peer(2)}, o.Waiting())
	require.NoError(t, o.Forget(peer(3)), "nothing is buffered for this peer")
}

// TestGiveUp drops the segments in a time range for all peers.
func TestGiveUp(t *testing.T) {
	fs := vfs.NewMem()
	o := openTest(t, fs, func(o *Options) { o.SegmentBytes = 1 })
	for i := range int64(4) {
		require.NoError(t, o.Put(peer(byte(i%2)), frameAt(10*i, 1), labelsOf))
	}
	require.NoError(t, o.GiveUp(11, 20))
	l, ok := o.Lost(peer(0))
	require.True(t, ok)
	require.Equal(t, []int64{20, 20}, []int64{l.From, l.To})
	_, ok = o.Lost(peer(1))
	require.False(t, ok)
	require.NoError(t, o.Close())
	o = openTest(t, fs)
	defer o.Close()
	for i, want := range []int{1, 2} {
		got := newInbox()
		require.NoError(t, o.Deliver(t.Context(), peer(byte(i)), got.send))
		require.Len(t, got.got, want)
	}
	require.Equal(t, []placement.Gap{{Node: peer(0), Mint: 20, Maxt: 20}}, o.Gaps())
}

// meteredFS is a disk that reports a given size and free space.
type meteredFS struct {
	vfs.FS
	free, total atomic.Uint64
}

func (m *meteredFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: m.free.Load(), TotalBytes: m.total.Load()}, nil
}

func openMetered(t *testing.T, free, total uint64, edit ...func(*Options)) (*Outbox, *meteredFS) {
	disk := &meteredFS{FS: vfs.NewMem()}
	disk.free.Store(free)
	disk.total.Store(total)
	o := openTest(t, disk, edit...)
	t.Cleanup(func() { require.NoError(t, o.Close()) })
	return o, disk
}

// The outbox accepts frames as long as the storage accepts samples, and reports when it does not.
func TestFullDisk(t *testing.T) {
	var log bytes.Buffer
	o, disk := openMetered(t, 250<<20, 1<<40, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	require.ErrorIs(t, o.Put(peer(1), frameAt(7, 1), labelsOf), ErrFull)
	require.Empty(t, o.Gaps(), "a failed write leaves no gap")
	require.Empty(t, o.Waiting())
	require.Equal(t, 1.0, o.isFull())
	require.Equal(t, 1, strings.Count(log.String(), "Disk nearly full"))
	disk.free.Store(400 << 20)
	require.Zero(t, o.isFull())
	require.NoError(t, o.Put(peer(1), frameAt(7, 1), labelsOf))
	require.Contains(t, log.String(), "Disk space is available again")

	o, _ = openMetered(t, 190<<20, 200<<20)
	require.NoError(t, o.Put(peer(1), frameAt(7, 1), labelsOf), "an empty small volume is not full")
}

// Frames buffered for a dead node do not fill the disk: the oldest are dropped before writes become impossible.
func TestScarceDisk(t *testing.T) {
	o, disk := openMetered(t, 1<<30, 1<<40, func(o *Options) { o.SegmentBytes = 1 })
	for i := range int64(16) {
		require.NoError(t, o.Put(peer(1), frameAt(i, 1), labelsOf))
	}
	_, lost := o.Lost(peer(1))
	require.False(t, lost)
	disk.free.Store(500 << 20)
	require.Zero(t, o.isFull())
	for i := range int64(8) {
		require.NoError(t, o.Put(peer(1), frameAt(16+i, 1), labelsOf))
	}
	l, lost := o.Lost(peer(1))
	require.True(t, lost, "the dropped frames are left to repair")
	require.Zero(t, l.From)
	require.Greater(t, l.To, int64(16))
	got := newInbox()
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Less(t, len(got.got), 4)
	require.NotEmpty(t, got.got)
}

// At each write of the store the disk is completely full for a moment, in spite of the reserve: the outbox waits, and
// nothing is lost.
func TestWaitsForRoom(t *testing.T) {
	for n := int64(1); ; n++ {
		mem := vfs.NewMem()
		var ops, hits atomic.Int64
		o := openTest(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpCreate && op.Kind != errorfs.OpFileWrite {
				return nil
			}
			if i := ops.Add(1); i < n || i >= n+3 {
				return nil
			}
			hits.Add(1)
			return syscall.ENOSPC
		})), func(o *Options) { o.SegmentBytes = 1 })
		for i := range int64(3) {
			require.NoError(t, o.Put(peer(1), frameAt(i, 1, 2), labelsOf))
		}
		require.NoError(t, o.db.Flush())
		ops.Store(math.MaxInt64 / 2) // Writes of a store being closed don't wait.
		require.NoError(t, o.Close())
		o = openTest(t, mem)
		got := newInbox()
		require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
		require.Len(t, got.got, 6)
		require.NoError(t, o.Close())
		if hits.Load() == 0 {
			require.Greater(t, n, int64(10))
			return
		}
	}
}

// A corrupt segment is lost, and nothing else.
func TestDamage(t *testing.T) {
	fs := vfs.NewMem()
	small := func(o *Options) { o.SegmentBytes = 1 }
	o := openTest(t, fs, small)
	for i := range int64(5) {
		require.NoError(t, o.Put(peer(1), frameAt(i, 1, 2), labelsOf))
	}
	bad := extent{span: span{2, 2}, bytes: 1}.append(nil)
	require.NoError(t, o.db.Set(key(peer(1), 3, 0), append(bad, "no frame"...), pebble.Sync))
	require.NoError(t, o.Close())
	o = openTest(t, fs, small)
	defer o.Close()
	got := newInbox()
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Len(t, got.got, 8)
	require.Equal(t, []placement.Gap{{Node: peer(1), Mint: 2, Maxt: 2}}, o.Gaps())
}

// Whatever happens to a file, the outbox opens or returns instructions, and a peer with buffered frames has a gap, or Known
// returns false.
func TestDamagedStore(t *testing.T) {
	kept := vfs.NewMem()
	o := openTest(t, kept)
	require.False(t, o.Known())
	require.NoError(t, o.Begin(nil, 0, 0))
	for i := range int64(100) {
		require.NoError(t, o.Put(peer(1), frameAt(i, 1, 2, 3), labelsOf))
		if i == 50 {
			require.NoError(t, o.db.Flush())
		}
	}
	require.NoError(t, o.Close())
	names, err := kept.List("outbox")
	require.NoError(t, err)
	rng := rand.New(rand.NewPCG(1, 1))
	anew, refused := 0, 0
	damage := map[string]func([]byte) []byte{
		"empty": func([]byte) []byte { return nil }, "cut": func(b []byte) []byte { return b[:len(b)/2] },
	}
	for i := range 30 {
		damage[fmt.Sprint("bit ", i)] = func(b []byte) []byte { b[rng.IntN(len(b))] ^= 1 << rng.IntN(8); return b }
	}
	for _, name := range names {
		f, err := kept.Open("outbox/" + name)
		require.NoError(t, err)
		content, err := io.ReadAll(f)
		require.NoError(t, errors.Join(err, f.Close()))
		if len(content) == 0 {
			continue
		}
		for how, change := range damage {
			fs := vfs.NewMem()
			_, err := vfs.Clone(kept, fs, "outbox", "outbox")
			require.NoError(t, err)
			g, err := fs.Create("outbox/"+name, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			_, err = g.Write(change(slices.Clone(content)))
			require.NoError(t, errors.Join(err, g.Close()))
			o, err := Open(Options{Dir: "outbox", FS: fs})
			if err != nil {
				refused++
				require.ErrorContains(t, err, "remove outbox", "%s %s", name, how)
				require.NoError(t, fs.RemoveAll("outbox"))
				o = openTest(t, fs)
			}
			if !o.Known() {
				anew++
				require.NoError(t, o.Begin([]placement.NodeID{peer(1)}, 0, 200))
			}
			require.NotEmpty(t, o.Gaps(), "%s %s", name, how)
			got := newInbox()
			require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
			if gaps := o.Gaps(); len(got.got) < 300 {
				require.Equal(t, []placement.Gap{{Node: peer(1), Mint: 0, Maxt: gaps[0].Maxt}}, gaps, "%s %s", name, how)
				require.GreaterOrEqual(t, gaps[0].Maxt, int64(99))
			}
			require.NoError(t, o.Close())
		}
	}
	require.Positive(t, anew)
	require.Positive(t, refused)
}

func TestConcurrently(t *testing.T) {
	o := openTest(t, vfs.NewMem(), func(o *Options) { o.SegmentBytes = 500 })
	defer o.Close()
	want, got := newInbox(), newInbox()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for w := range uint32(4) {
		wg.Go(func() {
			for i := range int64(100) {
				f := frameAt(i, series.Ref(w), series.Ref(w+10))
				mu.Lock()
				want.add(f, labelsOf)
				mu.Unlock()
				if err := o.Put(peer(1), f, labelsOf); err != nil {
					t.Error(err)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		default:
		}
		require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
		o.Gaps()
	}
	require.Equal(t, want, got)
}

func TestOptions(t *testing.T) {
	for _, o := range []Options{
		{},
		{Dir: "x", MaxBytes: 1, SegmentBytes: 2},
		{Dir: "x", Reserve: -1},
	} {
		_, err := Open(o)
		require.Error(t, err)
	}
}

// The format of the first version can be read forever.
func TestGolden(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.txt")
	require.NoError(t, err)
	fs := vfs.NewMem()
	require.NoError(t, openTest(t, fs).Close())
	db, err := pebble.Open("outbox", &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatNewest})
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		k, v, ok := strings.Cut(strings.TrimSpace(line), " ")
		require.True(t, ok)
		rawKey, err := hex.DecodeString(k)
		require.NoError(t, err)
		rawValue, err := hex.DecodeString(v)
		require.NoError(t, err)
		require.NoError(t, db.Set(rawKey, rawValue, pebble.NoSync))
	}
	require.NoError(t, db.Close())
	o := openTest(t, fs)
	defer o.Close()
	require.Equal(t, []placement.Gap{{Node: peer(1), Mint: 1000, Maxt: math.MaxInt64}, {Node: peer(2), Mint: -5, Maxt: 5}}, o.Gaps())
	want, got := newInbox(), newInbox()
	want.add(frameAt(1000, 1, 2), labelsOf)
	want.add(frameAt(2000, 1, 2, 3), labelsOf)
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Equal(t, want, got)
}

func FuzzRecord(f *testing.F) {
	f.Add(extent{span: span{-1, 5}, bytes: 7}.append(nil))
	f.Add(extent{span: nothing}.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, rest, err := parseRecord(b)
		if err != nil {
			return
		}
		again, tail, err := parseRecord(append(e.append(nil), rest...))
		require.NoError(t, err)
		require.Equal(t, e, again)
		require.Equal(t, rest, tail)
	})
}

func FuzzGap(f *testing.F) {
	f.Add(gapRecord{from: 5, lost: nothing}.append(nil))
	f.Add(gapRecord{from: -5, lost: span{1, 2}}.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		g, err := parseGap(b)
		if err != nil {
			return
		}
		again, err := parseGap(g.append(nil))
		require.NoError(t, err)
		require.Equal(t, g, again)
	})
}

// A loss survives a power failure, and ends only by a repair that began after the last one.
func TestLose(t *testing.T) {
	fs := vfs.NewCrashableMem()
	o := openTest(t, fs)
	require.NoError(t, o.Lose([]placement.NodeID{peer(1), peer(2)}, 10, 20))
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, o.Close())
	o = openTest(t, crashed)
	defer o.Close()
	require.Equal(t, []placement.Gap{{Node: peer(1), Mint: 10, Maxt: 20}, {Node: peer(2), Mint: 10, Maxt: 20}}, o.Gaps())

	l, _ := o.Lost(peer(1))
	require.NoError(t, o.Lose([]placement.NodeID{peer(1)}, 12, 13))
	require.NoError(t, o.Repaired(peer(1), l))
	require.True(t, o.HasGap(peer(1)))
	l, _ = o.Lost(peer(1))
	require.NoError(t, o.Repaired(peer(1), l))
	require.NoError(t, o.Forget(peer(2)))
	require.Empty(t, o.Gaps())

	full, _ := openMetered(t, 0, 1<<40)
	require.ErrorIs(t, full.Lose([]placement.NodeID{peer(1)}, 10, 20), ErrFull)
}
