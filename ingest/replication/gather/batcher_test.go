package gather

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	testDelay = 100 * time.Millisecond
	// Samples with these timestamps make their batch fail, make it slow, or are rejected.
	failing, slow, tooOld = -1, -2, -3
)

var errNoQuorum = errors.New("no quorum")

// replicas is a store that takes a millisecond, and records the size of each batch.
type replicas struct {
	mu    sync.Mutex
	sizes []int
}

func (r *replicas) append(ctx context.Context, f *frame.Frame) (rejected []frame.Rejected, err error) {
	r.mu.Lock()
	r.sizes = append(r.sizes, len(f.Refs))
	r.mu.Unlock()
	time.Sleep(time.Millisecond)
	for i, t := range f.Times {
		switch t {
		case failing:
			return nil, errNoQuorum
		case slow:
			time.Sleep(time.Second)
		case tooOld:
			rejected = append(rejected, frame.Rejected{Index: i, Reason: frame.TooOld})
		}
	}
	return rejected, ctx.Err()
}

// busyBatcher returns a Batcher that has just seen two writes overlap, at the start of an interval.
func busyBatcher(t *testing.T) (*Batcher, *replicas) {
	r := &replicas{}
	b := NewBatcher(r.append, func(f *frame.Frame, _ error) bool { return f.Times[0] != failing }, nil)
	var writes sync.WaitGroup
	for range 2 {
		writes.Go(func() { _, _ = b.Append(t.Context(), floats(0, 1, 1), testDelay) })
	}
	writes.Wait()
	time.Sleep(time.Until(time.Now().Truncate(testDelay).Add(testDelay)))
	r.sizes = nil
	return b, r
}

type batched struct {
	rejected []frame.Rejected
	err      error
	took     time.Duration
}

// appendEach appends the frames concurrently, with a pause between their starts. The first one has its own context.
func appendEach(first context.Context, b *Batcher, pause time.Duration, frames ...*frame.Frame) []batched {
	results := make([]batched, len(frames))
	var writes sync.WaitGroup
	for i, f := range frames {
		ctx := first
		if i > 0 {
			ctx = context.WithoutCancel(first)
		}
		writes.Go(func() {
			began := time.Now()
			results[i].rejected, results[i].err = b.Append(ctx, f, testDelay)
			results[i].took = time.Since(began)
		})
		time.Sleep(pause)
	}
	writes.Wait()
	return results
}

func TestBatcherJoinsFrames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, r := busyBatcher(t)
		frames := slices.Repeat([]*frame.Frame{floats(0, 10, 1)}, 8)
		frames[2] = floats(0, 10, 1)
		frames[2].Times[4] = tooOld
		for i, res := range appendEach(t.Context(), b, 30*time.Millisecond, frames...) {
			require.NoError(t, res.err)
			require.LessOrEqual(t, res.took, testDelay+time.Millisecond)
			if i == 2 {
				require.Equal(t, []frame.Rejected{{Index: 4, Reason: frame.TooOld}}, res.rejected)
			} else {
				require.Empty(t, res.rejected)
			}
		}
		require.Equal(t, []int{40, 30, 10}, r.sizes)
	})
}

func TestBatcherDoesNotWaitInVain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, r := busyBatcher(t)
		half := floats(0, large/2, 1)
		results := appendEach(t.Context(), b, 2*time.Millisecond, floats(0, large, 1), half, half)
		require.Equal(t, []batched{{took: time.Millisecond}, {took: 3 * time.Millisecond}, {took: time.Millisecond}}, results)
		require.Equal(t, []int{large, large}, r.sizes)

		time.Sleep(busyFor)
		for range 5 {
			require.Equal(t, time.Millisecond, appendEach(t.Context(), b, 0, floats(0, 1, 1))[0].took, "a single client")
		}
	})
}

func TestBatcherIsolatesFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, r := busyBatcher(t)
		good := floats(0, 1, 1)
		results := appendEach(t.Context(), b, time.Millisecond, good, floats(0, 1, failing), good)
		require.Equal(t, []error{nil, errNoQuorum, nil}, []error{results[0].err, results[1].err, results[2].err})
		require.Equal(t, []int{3, 1, 1}, r.sizes, "the frame that has caused the failure is not repeated")

		r.sizes = nil
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		results = appendEach(canceled, b, time.Millisecond, good, good)
		require.Equal(t, []error{nil, nil}, []error{results[0].err, results[1].err})
		require.Equal(t, []int{2}, r.sizes, "a batch does not depend on its first caller")

		results = appendEach(t.Context(), b, testDelay+time.Millisecond, floats(0, 1, slow), good)
		require.Greater(t, results[0].took, time.Second)
		require.LessOrEqual(t, results[1].took, testDelay+time.Millisecond, "a slow batch does not delay the next")
	})
}
