package gather

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// recordingStore records each batch, and fails some of them. Of the others it rejects every third element.
type recordingStore struct{ batches []string }

func (s *recordingStore) append(_ context.Context, f *frame.Frame) (rejected []frame.Rejected, err error) {
	s.batches = append(s.batches, reuse.Text(f))
	if len(f.Refs)%5 == 0 {
		return nil, errNoQuorum
	}
	for i := 0; i < len(elements(f)); i += 3 {
		rejected = append(rejected, frame.Rejected{Index: i, Reason: frame.TooOld})
	}
	return rejected, nil
}

// appendTogether appends some random frames at the same moment, in a fixed order, and returns their results.
func appendTogether(r *rand.Rand, appendFrame func(*frame.Frame) ([]frame.Rejected, error)) []any {
	results := make([]any, 1+r.IntN(4))
	var writes sync.WaitGroup
	for i := range results {
		f := random(r)
		writes.Go(func() {
			rejected, err := appendFrame(f)
			results[i] = []any{rejected, err}
		})
		synctest.Wait()
	}
	writes.Wait()
	return results
}

func TestReusedBatchOfBatcher(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reuse.Test(t, func() reuse.Subject {
			store := &recordingStore{}
			b := NewBatcher(store.append, func(*frame.Frame, error) bool { return false }, nil)

			return func(r *rand.Rand) any {
				store.batches = nil
				b.mu.busyUntil = time.Now().Add(busyFor) // So even the first frame waits for others.
				results := appendTogether(r, func(f *frame.Frame) ([]frame.Rejected, error) { return b.Append(t.Context(), f, testDelay) })
				return []any{results, store.batches}
			}
		})
	})
}

func TestReusedBatchOfGatherer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reuse.Test(t, func() reuse.Subject {
			store := &recordingStore{}
			g := New(func(ctx context.Context, f *frame.Frame, _ func()) ([]frame.Rejected, error) {
				return store.append(ctx, f)
			}, Options{})

			// How frames are joined depends on the earlier load, so they come one by one.
			return func(r *rand.Rand) any {
				store.batches = nil
				rejected, err := g.Append(t.Context(), random(r))
				synctest.Wait()
				return []any{rejected, err, store.batches}
			}
		})
	})
}
