package stream

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A receiver that must not accept frames of an epoch any more rejects them, even one that is being stored at that moment;
// and it learns of newer epochs.
func TestEpochs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var epoch, fence atomic.Uint64
		epoch.Store(7)
		store := newFakeStore(true)
		storing, store2 := make(chan struct{}), make(chan struct{})
		store.append = func(context.Context, *frame.Frame) error {
			storing <- struct{}{}
			<-store2
			return nil
		}
		h := started(t, Options{Beats: NewBeats(epoch.Load, func(placement.NodeID) bool { return false })}, ReceiverOptions{Stale: func(e uint64) bool { return e < fence.Load() }}, store, nil)
		stale := func(err error) {
			t.Helper()
			var refused *RefusedError
			require.ErrorAs(t, err, &refused)
			require.Equal(t, Stale, refused.Code)
		}
		done := make(chan error, 1)
		once := func() {
			require.NoError(t, h.sender.Send(row(0, 5, 1), func(_ []frame.Rejected, err error) { done <- err }))
		}

		once()
		<-storing
		require.Equal(t, uint64(7), h.receiver.opts.Beats.Received()[0].Epoch)
		store2 <- struct{}{}
		require.NoError(t, <-done)

		once()
		<-storing
		fence.Store(8)
		store2 <- struct{}{}
		stale(<-done)

		once()
		stale(<-done) // The frame was not stored.

		epoch.Store(9)
		once()
		<-storing
		require.Equal(t, uint64(9), h.receiver.opts.Beats.Received()[0].Epoch)
		store2 <- struct{}{}
		require.NoError(t, <-done)
		require.Len(t, h.connections(), 1)
	})
}
