package gather

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// floats returns a frame with a sample at t for each of n series, from number from on.
func floats(from, n int, t int64) *frame.Frame {
	f := &frame.Frame{}
	for i := range n {
		f.Refs = append(f.Refs, series.MakeRef(uint32(from+i), 1))
		f.Times, f.Values = append(f.Times, t), append(f.Values, float64(i))
	}
	return f
}

// store accepts each batch when gate says so, or at once if gate is nil.
type store struct {
	gate    chan struct{}
	batches [][]int64 // the timestamps in each batch
}

func (s *store) append(_ context.Context, f *frame.Frame, _ func()) ([]frame.Rejected, error) {
	s.batches = append(s.batches, slices.Compact(slices.Clone(f.Times)))
	if s.gate != nil {
		<-s.gate
	}
	return nil, nil
}

func taken(wg *sync.WaitGroup) Done {
	wg.Add(1)
	return func([]frame.Rejected, error) func() { return wg.Done }
}

// Frames that arrive while a batch is written form the next one, in order. A single frame does not wait; four wait for the
// fifth to return.
func TestGathers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &store{gate: make(chan struct{})}
		g := New(s.append, Options{})
		var wg sync.WaitGroup
		begin := time.Now()
		for i := range 5 {
			require.NoError(t, g.Add(t.Context(), floats(0, 3, int64(i)), 100, taken(&wg)))
			synctest.Wait()
		}
		require.Zero(t, time.Since(begin))
		require.Len(t, s.batches, 1)
		close(s.gate)
		wg.Wait()
		require.Equal(t, gatherTime, time.Since(begin))
		require.Equal(t, [][]int64{{0}, {1, 2, 3, 4}}, s.batches)
		require.EqualValues(t, 5, testutil.ToFloat64(g.metrics.frames))
		require.EqualValues(t, 2, testutil.ToFloat64(g.metrics.batches))
	})
}

// If there were several frames at once recently, the next one waits for as many, but only once and not for long.
func TestWaitsForTheCrowd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &store{gate: make(chan struct{})}
		g := New(s.append, Options{})
		var wg sync.WaitGroup
		for i := range 3 {
			require.NoError(t, g.Add(t.Context(), floats(0, 3, int64(i)), 100, taken(&wg)))
			synctest.Wait()
		}
		close(s.gate)
		wg.Wait()
		synctest.Wait()
		s.batches = nil
		for _, want := range []time.Duration{gatherTime, 0} {
			begin := time.Now()
			_, err := g.Append(t.Context(), floats(0, 3, 7))
			require.NoError(t, err)
			require.Equal(t, want, time.Since(begin))
		}
		require.Equal(t, [][]int64{{7}, {7}}, s.batches)
	})
}

// Add waits while the batch is full, until it is taken or the context ends.
func TestFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &store{gate: make(chan struct{})}
		g := New(s.append, Options{})
		var wg sync.WaitGroup
		add := func(ctx context.Context, t int64) error {
			return g.Add(ctx, floats(0, 3, t), maxBytes, func([]frame.Rejected, error) func() { return wg.Done })
		}
		wg.Add(3)
		require.NoError(t, add(t.Context(), 0))
		synctest.Wait()
		require.NoError(t, add(t.Context(), 1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, add(ctx, 2), context.DeadlineExceeded)
		go func() {
			_ = add(context.WithoutCancel(ctx), 3)
		}()
		synctest.Wait()
		require.Len(t, s.batches, 1)
		require.EqualValues(t, 2, testutil.ToFloat64(g.metrics.waits))
		close(s.gate)
		wg.Wait()
		require.Equal(t, [][]int64{{0}, {1}, {3}}, s.batches)
	})
}

// Append ends with its context. Large frames, and those with more than floats, are not batched.
func TestAppend(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &store{gate: make(chan struct{})}
		g := New(s.append, Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := g.Append(ctx, floats(0, 3, 1))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		close(s.gate)
		synctest.Wait()
		_, err = g.Append(t.Context(), floats(0, large, 2))
		require.NoError(t, err)
		_, err = g.Append(t.Context(), &frame.Frame{Exemplars: []frame.Exemplar{{Ref: 1}}})
		require.NoError(t, err)
		require.EqualValues(t, 1, testutil.ToFloat64(g.metrics.frames))
	})
}

// A large batch is applied while earlier ones are synced, and is answered only after its own sync. The reported delay and the
// busy time leave the disk out.
func TestAppliesWhileSyncing(t *testing.T) {
	const applying, syncing = 10 * time.Millisecond, time.Second
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var order []int64
		var delays, answered []time.Duration
		began := time.Now()
		g := New(func(_ context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
			order = append(order, f.Times[0]) // The race detector checks that turns do not overlap.
			time.Sleep(applying)
			applied()
			time.Sleep(syncing)
			return nil, nil
		}, Options{Delayed: func(d time.Duration) {
			mu.Lock()
			defer mu.Unlock()
			delays = append(delays, d)
		}})
		var wg sync.WaitGroup
		add := func(n int64, bytes int) {
			wg.Add(1)
			require.NoError(t, g.Add(t.Context(), floats(0, 1, n), bytes, func([]frame.Rejected, error) func() {
				mu.Lock()
				defer mu.Unlock()
				answered = append(answered, time.Since(began))
				return wg.Done
			}))
		}
		for n := range int64(maxSyncingBytes/maxBytes + 1) {
			add(n, maxBytes)
		}
		wg.Wait()
		require.Equal(t, []int64{0, 1, 2, 3, 4}, order)
		require.Equal(t, []time.Duration{
			applying + syncing, 2*applying + syncing, 3*applying + syncing, 4*applying + syncing,
			2*applying + 2*syncing, // It had to wait for the first sync.
		}, answered)
		require.LessOrEqual(t, slices.Max(delays), 3*applying)
		require.Equal(t, applying, delays[0])
		require.InDelta(t, 5*applying.Seconds(), testutil.ToFloat64(g.metrics.busy), 1e-9)

		add(5, maxBytes)
		synctest.Wait()
		add(6, 1)
		time.Sleep(slowSync)
		add(7, 1)
		wg.Wait()
		require.Equal(t, []int64{5, 6}, order[5:], "small frames gather while the disk is busy")
		require.Equal(t, slowSync+gatherTime, answered[6]-answered[5], "but not for all of a slow sync")
	})
}

// An error applies to all frames in the batch.
func TestError(t *testing.T) {
	full := errors.New("full")
	g := New(func(context.Context, *frame.Frame, func()) ([]frame.Rejected, error) { return nil, full }, Options{})
	_, err := g.Append(t.Context(), floats(0, 3, 1))
	require.ErrorIs(t, err, full)
}

// random returns a frame with all kinds of elements.
func random(r *rand.Rand) *frame.Frame {
	f := &frame.Frame{}
	ref := func() series.Ref { return series.MakeRef(r.Uint32N(1000), 1) }
	starts := r.IntN(2) == 0
	for range r.IntN(5) {
		f.Refs, f.Times, f.Values = append(f.Refs, ref()), append(f.Times, r.Int64N(100)), append(f.Values, r.Float64())
		if starts {
			f.Starts = append(f.Starts, r.Int64N(100))
		}
	}
	for range r.IntN(3) {
		f.Histograms = append(f.Histograms, frame.Histogram{Ref: ref(), T: r.Int64N(100)})
	}
	for range r.IntN(3) {
		f.Exemplars = append(f.Exemplars, frame.Exemplar{Ref: ref(), T: r.Int64N(100)})
	}
	for range r.IntN(2) {
		f.Metadata = append(f.Metadata, frame.Metadata{Metric: fmt.Sprint(r.IntN(10))})
	}
	return f
}

// elements prints everything in a frame that can be rejected, in order.
func elements(f *frame.Frame) (all []string) {
	for i, ref := range f.Refs {
		start := int64(0)
		if len(f.Starts) > 0 {
			start = f.Starts[i]
		}
		all = append(all, fmt.Sprint("float ", ref, f.Times[i], f.Values[i], start))
	}
	for _, h := range f.Histograms {
		all = append(all, fmt.Sprint("histogram ", h.Ref, h.T))
	}
	for _, e := range f.Exemplars {
		all = append(all, fmt.Sprint("exemplar ", e.Ref, e.T))
	}
	return all
}

// Rejections in a batch are returned to the frames that they belong to, with positions in that frame.
func TestRefusals(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	b := &batch{}
	for range 200 {
		var want, got [][]string
		metadata := 0
		for range 1 + r.IntN(6) {
			f := random(r)
			metadata += len(f.Metadata)
			i, own := len(want), elements(f)
			want, got = append(want, nil), append(got, nil)
			b.add(f, 1, func(rejected []frame.Rejected, _ error) func() {
				for _, x := range rejected {
					got[i] = append(got[i], own[x.Index])
				}
				return nil
			})
			want[i] = own
		}
		require.Len(t, b.frame.Metadata, metadata)
		var rejected []frame.Rejected
		refused := map[string]bool{}
		for i, e := range elements(&b.frame) {
			if r.IntN(3) == 0 {
				rejected = append(rejected, frame.Rejected{Index: i, Reason: frame.TooOld})
				refused[e] = true
			}
		}
		b.answer(rejected, nil)
		n := 0
		for i := range want {
			want[i] = slices.DeleteFunc(want[i], func(e string) bool { return !refused[e] })
			if len(want[i]) == 0 {
				want[i] = nil
			}
			n += len(got[i])
		}
		require.Equal(t, len(rejected), n)
		require.Equal(t, want, got)
		b.reset()
		require.Empty(t, elements(&b.frame))
	}
}
