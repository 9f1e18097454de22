package scrape

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// heldStore answers a write when the test tells it to. A batch is known by its timestamp.
type heldStore struct {
	t     *testing.T
	queue *queue

	mu      sync.Mutex
	writing map[int64]chan error
}

func newHeldStore(t *testing.T, backlogBytes int64) *heldStore {
	h := &heldStore{t: t, writing: map[int64]chan error{}}
	h.queue = newWorld(t, "[]", func(o *Options) { o.Appender, o.BacklogBytes = h, backlogBytes }).queue
	return h
}

func (h *heldStore) Append(_ context.Context, b *ingest.Batch) (ingest.Result, error) {
	answer := make(chan error)
	h.mu.Lock()
	h.writing[b.Times[0]] = answer
	h.mu.Unlock()
	select {
	case err := <-answer:
		return ingest.Result{}, err
	case <-h.t.Context().Done():
		return ingest.Result{}, nil
	}
}

// add adds a scrape that fills a batch.
func (h *heldStore) add(id int64, target uint64, ends bool) {
	s := new(exposition.Series)
	h.queue.add(target, func(b *batch) {
		b.ends = ends
		for range mostSamples {
			b.Add(s, id, 1)
		}
	})
}

func (h *heldStore) answer(id int64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writing[id] <- err
	delete(h.writing, id)
}

// expect checks which batches are being written once the queue has had time for a retry.
func (h *heldStore) expect(ids ...int64) {
	h.t.Helper()
	synctest.Sleep(time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	require.Equal(h.t, ids, slices.Sorted(maps.Keys(h.writing)))
}

func TestSeveralBatchesInFlight(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHeldStore(t, 0)
		h.add(1, 1, false)
		h.expect(1)
		for id := range int64(4) {
			h.add(2+id, uint64(2+id), false)
		}
		h.expect(1, 2, 3, 4)
		h.answer(3, nil)
		h.expect(1, 2, 4, 5)
	})
}

func TestBatchesOfATargetStayInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHeldStore(t, 0)
		h.add(1, 1, false)
		h.add(2, 2, false)
		h.add(3, 1, false)
		h.add(4, 3, true)
		h.expect(1, 2)
		h.answer(1, errDown)
		h.expect(2)
		h.answer(2, nil)
		h.expect(1)
		h.answer(1, nil)
		h.expect(3) // The end of a target waits for all earlier batches.
		h.answer(3, nil)
		h.expect(4)
	})
}

// Batches that are being written count against the limit, and are not the ones that are dropped.
func TestBatchesInFlightShareTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 32 << 20
		h := newHeldStore(t, limit)
		h.add(1, 1, false)
		h.add(2, 2, false)
		h.expect(1, 2)
		for id := range int64(40) {
			h.add(3+id, 1, false)
		}
		m := h.queue.metrics
		require.LessOrEqual(t, testutil.ToFloat64(m.waitingBytes), float64(limit))
		lost := int64(testutil.ToFloat64(m.lost.WithLabelValues(lostFull))) / mostSamples
		require.Positive(t, lost)
		require.EqualValues(t, (42-lost)*mostSamples, testutil.ToFloat64(m.waitingSamples))
		h.answer(1, nil)
		h.expect(2, 3+lost)
	})
}
