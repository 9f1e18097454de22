package stream

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// hintStore records for each timestamp whether its frame was a hint.
type hintStore struct {
	Store
	hints sync.Map
}

func (s *hintStore) Add(ctx context.Context, f *frame.Frame, bytes int, done func([]frame.Rejected, error) func()) error {
	s.hints.Store(f.Times[0], f.Hint)
	return s.Store.Add(ctx, f, bytes, done)
}

// Each frame keeps its mark, even if hints and other frames wait together.
func TestHintsKeepTheirMark(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &harness{}
		store := &hintStore{Store: gathered(newFakeStore(true))}
		receiver, err := NewReceiver(store, ReceiverOptions{})
		require.NoError(t, err)
		senders, err := NewSenders(Options{Labels: labelsOf})
		require.NoError(t, err)
		h.set(receiver)
		h.sender = senders.New(peerNode, "peer", h.open)

		marks := []bool{true, false, false, true, true, false}
		var pending sync.WaitGroup
		for i, hint := range marks {
			f := row(0, 5, int64(1+i))
			f.Hint = hint
			pending.Add(1)
			require.NoError(t, h.sender.Send(f, func(_ []frame.Rejected, err error) {
				assert.NoError(t, err)
				pending.Done()
			}))
		}
		defer h.run()()
		pending.Wait()
		for i, want := range marks {
			got, _ := store.hints.Load(int64(1 + i))
			require.Equal(t, want, got, i)
		}
	})
}
