package head_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// replica is a head that gets whole scrapes, and spills to files.
type replica struct {
	*head.Head
	t    *testing.T
	reg  *prometheus.Registry
	refs []series.Ref
	add  func(f *frame.Frame, ref series.Ref, t, round int64)
}

func newReplica(t *testing.T, n int, kind string) *replica {
	r := &replica{t: t, reg: prometheus.NewRegistry(), add: kinds[kind]}
	r.Head = head.New(head.Options{
		OutOfOrderWindow: -1, MaxExemplars: -1, Registerer: r.reg, Spill: head.SpillOptions{FS: vfs.Default, Dir: t.TempDir(), Bytes: 1 << 20},
	})
	t.Cleanup(r.Close)
	r.refs = mustRefs(t, r.Head, fleet(n)...)
	return r
}

func (r *replica) scrape(round int64) {
	for from := 0; from < len(r.refs); from += perRequest {
		f := &frame.Frame{}
		for _, ref := range r.refs[from:min(from+perRequest, len(r.refs))] {
			r.add(f, ref, round*interval, round*int64(ref.Index()%2)) // Half of the series are constant.
		}
		require.Empty(r.t, r.Append(f))
		require.NoError(r.t, r.Spill())
	}
}

func (r *replica) buffered() float64 {
	families, err := r.reg.Gather()
	require.NoError(r.t, err)
	for _, f := range families {
		if f.GetName() == "barograph_head_out_of_order_buffer_bytes" {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return math.NaN()
}

// requireComplete checks that some series have exactly the samples of that many rounds, in chunks that are not short.
func (r *replica) requireComplete(rounds int64, perChunk int) {
	sel := everything()
	sel.Shards = &series.ShardSet{Bits: 8}
	sel.Shards.Add(3)
	found, err := r.Select(sel)
	require.NoError(r.t, err)
	require.NotEmpty(r.t, found)
	for _, s := range found {
		ref, want := r.Find(nil, []series.Labels{s.Labels})[0], &frame.Frame{}
		for round := range rounds {
			r.add(want, ref, round*interval, round*int64(ref.Index()%2))
		}
		got := samples(r.t, s.Chunks)
		require.Len(r.t, got, int(rounds))
		for i, x := range got {
			require.Zero(r.t, series.CompareValues(sampleOf(want, i), x))
			require.Equal(r.t, int64(i)*interval, x.T)
		}
		require.LessOrEqual(r.t, len(s.Chunks), 3+int(rounds)/perChunk)
	}
}

// sampleOf returns a sample of a frame that has only floats or only histograms.
func sampleOf(f *frame.Frame, i int) series.Sample {
	if len(f.Histograms) > 0 {
		return series.Sample{T: f.Histograms[i].T, H: f.Histograms[i].H}
	}
	s := series.Sample{T: f.Times[i], V: f.Values[i]}
	if len(f.Starts) > 0 {
		s.ST = f.Starts[i]
	}
	return s
}

// A replica that was away gets live samples first, and then those that it missed. They take little memory, and only for a while.
func TestCatchingUpTakesLittleMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const before = 20
	for _, c := range []struct {
		kind     string
		series   int
		away     int64
		peak     float64 // bytes for each series
		perChunk int
	}{
		{"floats", 60_000, 40, 130, 30},
		{"floats", 50_000, 240, 130, 30},
		{"starts", 60_000, 40, 160, 30},
		{"histograms", 10_000, 12, 1300, 4},
	} {
		t.Run(fmt.Sprintf("%s/%d", c.kind, c.away), func(t *testing.T) {
			r := newReplica(t, c.series, c.kind)
			for round := range int64(before) {
				r.scrape(round)
			}
			r.scrape(before + c.away)
			base, peak := heap(), 0.0
			for round := range c.away {
				r.scrape(before + round)
				if round%8 == 2 {
					peak = max(peak, heap()-base)
				}
			}
			const spilling = 2 << 20 // closed chunks, and buffers for writing them
			t.Logf("%.0f bytes a series at the peak", peak/float64(c.series))
			require.Less(t, peak, c.peak*float64(c.series)+spilling)
			r.requireComplete(before+c.away+1, c.perChunk)

			r.Shrink(t.Context())
			r.Shrink(t.Context())
			require.LessOrEqual(t, r.buffered(), float64(4<<20))
			require.Less(t, heap()-base, r.buffered()*1.5+2*spilling)
			r.requireComplete(before+c.away+1, c.perChunk)
			require.EqualValues(t, int64(c.series)*(before+c.away+1), r.Stats().Samples)
			runtime.KeepAlive(r)
		})
	}
}

// Beyond the budget, Shrink frees the buffers that have stopped growing, and no others.
func TestIdleBuffersAreFreed(t *testing.T) {
	testenv.NoRace(t)
	r := newReplica(t, 70_000, "floats")
	r.scrape(3)
	r.scrape(0)
	r.Shrink(t.Context())
	require.Zero(t, r.Stats().Chunks)
	r.refs = r.refs[:1000]
	r.scrape(1)
	r.Shrink(t.Context())
	require.EqualValues(t, 69_000, r.Stats().Chunks)
	left := r.buffered()
	require.InDelta(t, 80_000, left, 10_000)
	r.Shrink(t.Context())
	require.Equal(t, left, r.buffered(), "within the budget, buffers wait for more samples")
	r.StartFlush(math.MaxInt64).Done()
	require.Zero(t, r.buffered())
}

// Late samples in any order, of any kind and far apart are read back exactly, and their buffers are counted.
func TestLateSamplesInAnyOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	r := &replica{t: t, reg: prometheus.NewRegistry()}
	opts := options()
	opts.Registerer = r.reg
	r.Head = head.New(opts)
	refs, want := mustRefs(t, r.Head, set(0), set(1), set(2), set(3)), model{}
	for n := range 4000 {
		i, f := n%len(refs), &frame.Frame{}
		at := rng.Int64N(3 * slot)
		if n < len(refs) {
			at = 1 << 40
		} else if i == 3 {
			at += rng.Int64N(3) << 31
		}
		kind := []string{"floats", "starts", "histograms"}[[]int{0, 1, rng.IntN(3), 0}[i]]
		kinds[kind](f, refs[i], at, rng.Int64N(3))
		want.add(set(i), sampleOf(f, 0))
		require.Empty(t, r.Append(f))
		if n%500 == 499 {
			require.Positive(t, r.buffered())
			requireSame(t, want, contents(t, r.Head))
			requireSame(t, want, contents(t, reload(t, r.Head, rng)))
		}
	}
	f, flushed := r.StartFlush(math.MaxInt64), model{}
	require.NoError(t, f.Series(nil, func(s chunk.Series) error { flushed.addSeries(t, s); return nil }))
	f.Done()
	requireSame(t, want, flushed)
	require.Zero(t, r.buffered())
	require.Zero(t, r.Stats().Samples)
}
