package head_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// spilling returns a head with that much memory for closed chunks.
func spilling(fs vfs.FS, bytes int64) *head.Head {
	o := options()
	o.Spill.FS, o.Spill.Bytes = fs, bytes
	return head.New(o)
}

// fileBytes returns the size of all files.
func fileBytes(t *testing.T, fs vfs.FS) (n int64) {
	t.Helper()
	names, err := fs.List("")
	require.NoError(t, err)
	for _, name := range names {
		info, err := fs.Stat(name)
		require.NoError(t, err)
		n += info.Size()
	}
	return n
}

// noisy appends samples of n series that can't be compressed, each 2 ms in a time range.
func noisy(t *testing.T, h *head.Head, n int, from, to int64, want model) {
	t.Helper()
	rng := rand.New(rand.NewPCG(uint64(from), 1))
	for i := range n {
		ref, f := mustRefs(t, h, set(i))[0], &frame.Frame{}
		for at := from; at < to; at += 2 {
			s := series.Sample{T: at, V: rng.Float64()}
			f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, s.T), append(f.Values, s.V)
			want.add(set(i), s)
		}
		require.Empty(t, h.Append(f))
	}
}

// A head that spills answers as one that does not, whatever is asked and whenever it is flushed.
func TestSpillChangesNoAnswer(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(3) {
		fs := vfs.NewMem()
		plain, h := head.New(options()), spilling(fs, 1<<(6*seed))
		src, want := newSource(t, plain, seed, 300), model{}
		require.Equal(t, src.refs, mustRefs(t, h, src.sets...))
		spilled := int64(0)
		for step := range 24 {
			f := src.frame(1000, want)
			require.Empty(t, plain.Append(f))
			require.Empty(t, h.Append(f))
			if step%8 == 7 {
				before := src.now[0] / slot * slot
				a, b := plain.StartFlush(before), h.StartFlush(before)
				require.NoError(t, h.Spill())
				requireSame(t, flushedBy(t, a, 0), flushedBy(t, b, uint8(step/4)))
				if step == 15 {
					a.Abort()
					b.Abort()
				} else {
					a.Done()
					b.Done()
				}
			}
			require.NoError(t, h.Spill())
			spilled = max(spilled, fileBytes(t, fs))
			sel := series.Selector{Mint: src.now[step] - src.rng.Int64N(2*slot), Raw: step%2 == 0}
			sel.Maxt = sel.Mint + src.rng.Int64N(3*slot)
			if step%3 == 0 {
				sel.Shards = &series.ShardSet{Bits: 3}
				sel.Shards.Add(series.Shard(step % 8))
			}
			requireSame(t, within(t, plain, sel), within(t, h, sel))
			found := len(selected(t, h, sel))
			sel.SkipChunks = true
			require.Len(t, selected(t, h, sel), found)
		}
		require.Greater(t, spilled, int64(50_000))
		requireSame(t, contents(t, plain), contents(t, h))
		requireSame(t, contents(t, plain), contents(t, reload(t, h, src.rng)))
		h.StartFlush(math.MaxInt64).Done()
		require.Equal(t, head.Stats{Series: 300, MinTime: math.MaxInt64, MaxTime: plain.Stats().MaxTime}, h.Stats())
		require.Zero(t, fileBytes(t, fs))
	}
}

// flushedBy returns the samples of a flush, which is read in 1<<bits ranges of shards.
func flushedBy(t *testing.T, f *head.Flush, bits uint8) model {
	m := model{}
	for n := range 1 << bits {
		shards := &series.ShardSet{Bits: bits}
		shards.Add(series.Shard(n))
		require.NoError(t, f.Series(shards, func(s chunk.Series) error { m.addSeries(t, s); return nil }))
	}
	return m
}

// within returns the selected samples without those that chunks have outside of the range.
func within(t *testing.T, h *head.Head, sel series.Selector) model {
	m := model{}
	for _, s := range selected(t, h, sel) {
		for _, x := range samples(t, s.Chunks) {
			if sel.Mint <= x.T && x.T <= sel.Maxt {
				m.add(s.Labels, x)
			}
		}
	}
	return m
}

func TestSpillBeginsAtTheLimit(t *testing.T) {
	testenv.NoRace(t)
	const n, limit = 600, 1 << 20
	fs, want := vfs.NewMem(), model{}
	h := spilling(fs, limit)
	noisy(t, h, n, 0, 250, want) // One closed chunk of each series.
	require.False(t, h.SpillIsDue())
	require.NoError(t, h.Spill())
	require.Zero(t, fileBytes(t, fs))

	noisy(t, h, n, 250, 900, want)
	require.Len(t, h.SpillDue(), 1)
	require.True(t, h.SpillIsLate())
	stats, closed := h.Stats(), h.BytesBefore(slot)
	require.NoError(t, h.Spill())
	require.False(t, h.SpillIsDue())
	require.Greater(t, fileBytes(t, fs), closed-limit/2)
	require.Less(t, fileBytes(t, fs), closed, "the last page stays in memory")
	require.Equal(t, stats, h.Stats())
	require.Equal(t, closed, h.BytesBefore(slot))
	requireSame(t, want, contents(t, h))

	all := &series.ShardSet{Bits: 0}
	all.Add(0)
	counts, err := h.Count(all, 1, nil)
	require.NoError(t, err)
	require.EqualValues(t, 3*n, counts.Chunks)

	taken := int64(0)
	_, err = h.Select(series.Selector{Maxt: slot, Take: func(n int64) error { taken += n; return nil }})
	require.NoError(t, err)
	require.Greater(t, taken, closed, "copies of spilled chunks count")
	_, err = h.Select(series.Selector{Maxt: slot, Take: func(n int64) error {
		if taken -= 4 * n; taken < 0 {
			return errEnough
		}
		return nil
	}})
	require.ErrorIs(t, err, errEnough)

	h.Close()
	require.Zero(t, fileBytes(t, fs))
}

// A series whose samples are all spilled is still there: for look-ups of labels, for GC, and for a checkpoint from the line.
func TestSeriesWithOnlySpilledSamples(t *testing.T) {
	h, want := spilling(vfs.NewMem(), 0), model{}
	noisy(t, h, 1, slot, slot+100, want)
	h.StartFlush(math.MaxInt64).Abort() // That closes the chunk.
	require.NoError(t, h.Spill())
	require.Zero(t, h.GC()+h.GC())
	for mint, want := range map[int64][]string{slot + 98: {"0"}, slot + 99: nil} {
		got, err := h.LabelValues("i", series.Selector{Mint: mint, Maxt: 2 * slot}, nil)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	fromLine := func(line int64) *head.Head {
		h.DrawLine(line)
		again := head.New(options())
		require.NoError(t, h.CheckpointFromLine(func(r []byte) error { return again.LoadCheckpoint(r, nil) }))
		return again
	}
	requireSame(t, want, contents(t, fromLine(slot)))
	again := fromLine(2 * slot)
	require.Empty(t, contents(t, again))
	last, _ := again.MaxTime()
	require.EqualValues(t, slot-1, last, "samples that the log restores are in order")
}

func TestReplayMovesSpilledChunks(t *testing.T) {
	ref := series.MakeRef
	h := spilling(vfs.NewMem(), 0)
	replay(t, h, define(ref(3, 1), set(0)), define(ref(4, 1), set(1)),
		floats(ref(3, 1), 1, 1, ref(3, 1), slot, 2, ref(4, 1), 1, 3, ref(4, 1), slot, 4))
	require.NoError(t, h.Spill())
	want := contents(t, h)
	replay(t, h, define(ref(900, 2), set(0)), define(ref(3, 3), set(2)))
	requireSame(t, want, contents(t, h))
	require.Len(t, want[string(set(0))], 2)

	all := &series.ShardSet{Bits: 0} // The pages between the two don't exist.
	all.Add(0)
	counts, err := h.Count(all, 1, nil)
	require.NoError(t, err)
	require.Equal(t, [2]uint64{3, 2}, [2]uint64{counts.Series, counts.Chunks})

	h.StartFlush(math.MaxInt64).Done()
	require.Equal(t, head.Stats{Series: 3, MinTime: math.MaxInt64, MaxTime: slot}, h.Stats())
}

func TestFailedSpillLosesNothing(t *testing.T) {
	testenv.NoRace(t)
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite} {
		var failing atomic.Bool
		mem, broken, want := vfs.NewMem(), errors.New("broken"), model{}
		h := spilling(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && failing.Load() {
				return broken
			}
			return nil
		})), 0)
		noisy(t, h, 300, 0, slot+250, want)
		failing.Store(true)
		require.ErrorIs(t, h.Spill(), broken)
		require.True(t, h.SpillIsDue())
		requireSame(t, want, contents(t, h))

		h.StartFlush(slot).Done() // Also of chunks that wait to be written.
		rest := contents(t, h)
		failing.Store(false)
		require.NoError(t, h.Spill())
		require.Positive(t, fileBytes(t, mem))
		requireSame(t, rest, contents(t, h))
		require.Len(t, rest[string(set(0))], 125)
		h.StartFlush(math.MaxInt64).Done()
		require.Zero(t, fileBytes(t, mem))
	}
}

// No corrupt chunk is returned, flushed or written to a checkpoint.
func TestDamagedSpillFile(t *testing.T) {
	fs := vfs.NewMem()
	h := spilling(fs, 0)
	noisy(t, h, 20, 0, 250, model{})
	require.NoError(t, h.Spill())
	file, err := fs.OpenReadWrite("00000001.chunks", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	defer file.Close()
	flip := func(at int64) {
		var b [1]byte
		_, err := file.ReadAt(b[:], at)
		require.NoError(t, err)
		_, err = file.WriteAt([]byte{b[0] ^ 4}, at)
		require.NoError(t, err)
	}
	for at := int64(0); at < fileBytes(t, fs); at += 97 {
		flip(at)
		_, err := h.Select(everything())
		require.ErrorContains(t, err, "00000001.chunks at offset", fmt.Sprint(at))
		require.Error(t, h.Checkpoint(func([]byte) error { return nil }))
		require.Len(t, selected(t, h, series.Selector{Mint: 240, Maxt: slot}), 20, "newer samples are still read")
		flip(at)
	}
	flip(0)
	f := h.StartFlush(slot)
	require.Error(t, f.Series(nil, func(chunk.Series) error { return nil }))
	f.Abort()
}
