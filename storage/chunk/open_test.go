//go:build !race

package chunk_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

// openSamples returns samples whose times and values go on in one of many ways, which may change at any of them.
func openSamples(r *rand.Rand, n int) (ts []int64, vs []float64) {
	t, v := r.Int64N(1<<41)-1<<40, math.Round(r.Float64()*1e5)
	step, jitter, kind := int64(1+r.IntN(60_000)), int64(r.IntN(20)*r.IntN(2)), r.IntN(8)
	grid := t
	for range n {
		if r.IntN(40) == 0 {
			kind = r.IntN(8)
		}
		switch r.IntN(80) {
		case 0:
			step = int64(1 + r.IntN(600_000))
		case 1:
			jitter = int64(r.IntN(20) * r.IntN(2))
		case 2:
			grid += step * int64(r.IntN(4))
		}
		grid += step
		t = max(t+1, grid+r.Int64N(jitter+1))
		switch kind {
		case 0, 1:
		case 2:
			v += float64(r.IntN(500))
		case 3:
			v = math.Round(v*100+float64(r.IntN(300))) / 100
		case 4:
			v = (math.Round(v*1000) + float64(r.IntN(7000))) * 0.001
		case 5:
			v += r.NormFloat64()
		case 6:
			v = math.Round(v/4096)*4096 + float64(r.IntN(9)-4)*4096
		default:
			v = []float64{0, v, math.Copysign(0, -1), math.Inf(1), math.Float64frombits(value.StaleNaN), 1e300, 17}[r.IntN(7)]
		}
		ts, vs = append(ts, t), append(vs, v)
	}
	return ts, vs
}

func bitsOf(vs []float64) (out []uint64) {
	for _, v := range vs {
		out = append(out, math.Float64bits(v))
	}
	return out
}

func TestOpen(t *testing.T) {
	require.LessOrEqual(t, unsafe.Sizeof(chunk.Open{}), uintptr(64), "a cache line")
	quick, smallest := 0, 0
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 1))
		ts, vs := openSamples(r, 1+r.IntN(chunk.MaxSamples))
		var o, again chunk.Open
		same := func(c chunk.Chunk, n int) {
			require.Equal(t, [3]int64{int64(n), ts[0], ts[n-1]}, [3]int64{int64(c.Samples), c.MinT, c.MaxT})
			gotT, gotV, err := chunk.Decode(nil, nil, c)
			require.NoError(t, err)
			require.Equal(t, ts[:n], gotT, "seed %d", seed)
			require.Equal(t, bitsOf(vs[:n]), bitsOf(gotV), "seed %d", seed)
		}
		for i := range ts {
			o.Append(ts[i], vs[i])
			require.Equal(t, [3]int64{int64(i + 1), ts[0], ts[i]}, [3]int64{int64(o.Len()), o.MinT(), o.LastT()})
			require.Equal(t, math.Float64bits(vs[i]), math.Float64bits(o.LastV()))
			if r.IntN(20) == 0 {
				c, _ := o.Snapshot(nil)
				same(c, i+1)
				require.NoError(t, again.Resume(c))
				from := r.IntN(i + 1)
				c, _ = o.SnapshotFrom(nil, ts[from]-r.Int64N(2), r.IntN(2) == 0)
				newT, newV, err := chunk.Decode(nil, nil, c)
				require.NoError(t, err)
				left := i + 1 - len(newT)
				require.LessOrEqual(t, left, from)
				if c.Enc != chunk.Raw && from > 0 && ts[from-1] < ts[from]-1 {
					require.Equal(t, from, left, "seed %d", seed)
				}
				require.Equal(t, ts[left:i+1], newT)
				require.Equal(t, bitsOf(vs[left:i+1]), bitsOf(newV))
			}
		}
		if n := again.Len(); n > 0 { // Resumed chunks go on as if nothing had happened.
			require.Equal(t, len(ts)-n, again.AppendRun(ts[n:], vs[n:], math.MaxInt64))
			c, _ := again.Snapshot(nil)
			same(c, len(ts))
		}
		snapshot, _ := o.Snapshot(nil)
		raw, _ := o.Raw(nil)
		require.Equal(t, chunk.Raw, raw.Enc)
		same(raw, len(ts))
		library, err := chunk.ToLibrary(raw)
		require.NoError(t, err)
		require.Equal(t, chunk.XOR, library[0].Enc)
		same(library[0], min(len(ts), chunk.MaxSamples))
		it, n := chunk.NewIterator([]chunk.Chunk{raw}), 0
		for ; it.Next() != chunkenc.ValNone; n++ {
			gotT, gotV := it.At()
			require.Equal(t, [2]uint64{uint64(ts[n]), math.Float64bits(vs[n])}, [2]uint64{uint64(gotT), math.Float64bits(gotV)})
		}
		require.NoError(t, it.Err())
		require.Equal(t, len(ts), n)
		c, _ := o.Close(nil)
		same(c, len(ts))
		require.Equal(t, c, chunk.Finish(raw))
		require.Equal(t, c, chunk.Finish(c))
		quick, smallest = quick+len(snapshot.Data), smallest+len(c.Data)
		require.Zero(t, o.Len())
	}
	t.Logf("%d bytes, snapshots have %d", smallest, quick)
	require.Less(t, smallest, quick)
}

// Half of all series stand still.
func TestOpenStandsStill(t *testing.T) {
	var o chunk.Open
	require.Zero(t, testing.AllocsPerRun(10, func() {
		o = chunk.Open{}
		for i := range int64(chunk.MaxSamples) {
			o.Append(1_700_000_000_000+15_000*i, 1500)
		}
	}))
	require.Zero(t, o.Allocated())
	c, _ := o.Snapshot(nil)
	require.Len(t, c.Data, 4)
}

func TestOpenAppendRun(t *testing.T) {
	var o chunk.Open
	require.Equal(t, 2, o.AppendRun([]int64{1, 2, 2, 3}, []float64{1, 2, 3, 4}, 10))
	require.Equal(t, 1, o.AppendRun([]int64{3, 10, 11}, []float64{1, 2, 3}, 10))
	require.Equal(t, 3, o.Len())
}

func TestOpenResumeRejects(t *testing.T) {
	var o chunk.Open
	c, _ := chunk.EncodeFloats(nil, make([]int64, 1), make([]float64, 1))
	c.Samples = 7
	require.Error(t, o.Resume(c))
	var long []int64
	for i := range int64(chunk.MaxSamples + 1) {
		long = append(long, i)
	}
	c, _ = chunk.EncodeFloats(nil, long, make([]float64, len(long)))
	require.ErrorIs(t, o.Resume(c), chunk.ErrCorrupt)
	require.Zero(t, o.Len())
}
