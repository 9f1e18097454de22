package backoff

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSleep(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		start := time.Now()
		require.True(t, Sleep(ctx, time.Minute))
		require.Equal(t, time.Minute, time.Since(start))
		require.False(t, Sleep(ctx, time.Minute))
		require.Equal(t, 90*time.Second, time.Since(start))
		require.False(t, Sleep(ctx, 0))
	})
}

func TestDelay(t *testing.T) {
	p := Policy{Initial: time.Second, Max: 5 * time.Second}
	for failures, want := range map[int]time.Duration{math.MinInt: 1, 0: 1, 1: 1, 2: 2, 3: 4, 4: 5, 64: 5, math.MaxInt: 5} {
		require.Equal(t, want*time.Second, p.Delay(failures), "after %d failures", failures)
	}
	require.Equal(t, time.Millisecond, Policy{Initial: time.Second, Max: time.Millisecond}.Delay(1))
	require.Equal(t, time.Duration(math.MaxInt64), Policy{Initial: time.Second, Max: math.MaxInt64}.Delay(40))
	require.Zero(t, Policy{}.Delay(3))
}

func TestJitter(t *testing.T) {
	p := Policy{Initial: time.Second, Max: time.Minute, Jitter: 0.25}
	require.Equal(t, 4*time.Second, p.DelayWith(3, 0))
	require.Equal(t, 3*time.Second, p.DelayWith(3, 1))
	seen := map[time.Duration]bool{}
	for range 100 {
		d := p.Delay(3)
		require.GreaterOrEqual(t, d, 3*time.Second)
		require.LessOrEqual(t, d, 4*time.Second)
		seen[d] = true
	}
	require.Greater(t, len(seen), 1)
}
