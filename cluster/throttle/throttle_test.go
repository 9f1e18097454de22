package throttle

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Two concurrent users share the rate.
func TestShared(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th, begin := New(1000), time.Now()
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				for range 50 {
					if err := th.Take(t.Context(), 100); err != nil {
						t.Error(err)
					}
				}
			})
		}
		both.Wait()
		require.InDelta(t, 10, time.Since(begin).Seconds(), 0.2)
		time.Sleep(time.Hour)
		begin = time.Now()
		require.NoError(t, th.Take(t.Context(), 2000))
		require.Equal(t, 2*time.Second, time.Since(begin), "an unused rate is not saved up")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, th.Take(ctx, 5000), context.Canceled)
	})
}

func TestYielding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		slowdown := 10
		th, begin := NewYielding(1000, func() int { return slowdown }), time.Now()
		require.NoError(t, th.Take(t.Context(), 1000))
		require.Equal(t, 10*time.Second, time.Since(begin))
		slowdown = 1
		require.NoError(t, th.Take(t.Context(), 1000))
		require.Equal(t, 11*time.Second, time.Since(begin))
	})
}
