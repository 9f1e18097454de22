package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Requests of all sizes and several owners reserve memory piece by piece. None deadlocks or fails, and the limit holds.
func TestBudgetServesAnyBurst(t *testing.T) {
	for seed := range uint64(20) {
		bubble.Test(t, func(t *testing.T) {
			b := newBudget("bodies", testBudget, NewMetrics(nil))
			var requests sync.WaitGroup
			for i := range uint64(100) {
				random := rand.New(rand.NewPCG(seed, i))
				total := 1 + random.Int64N(2*testBudget>>random.IntN(12))
				isKnown := random.IntN(2) == 0
				c := &claim{budget: b, owner: fmt.Sprint(random.IntN(3)), interrupt: func() { t.Error("a fast client was interrupted") }}
				requests.Go(func() {
					defer c.release()
					for held := int64(8 << 10); held < 2*total; held *= 2 {
						planned := total
						if !isKnown {
							planned = estimateSize(held, total)
						}
						assert.Nil(t, c.reserve(t.Context(), held, planned), "seed %d", seed)
						assert.LessOrEqual(t, usedBytes(b), int64(testBudget), "seed %d", seed)
						time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)
					}
				})
			}
			requests.Wait()
			require.Zero(t, usedBytes(b))
			require.Empty(t, b.mu.owners)
		})
	}
}

// hold reserves a whole request without waiting, and reports whether it fits.
func hold(b *Budget, owner string, bytes int64) bool {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	c := &claim{budget: b, owner: owner}
	return c.reserve(ctx, bytes, bytes) == nil && c.received() == nil
}

func TestBudgetLeavesRoomForOthers(t *testing.T) {
	const large, small = 1 << 20, 20 << 10
	b := newBudget("bodies", testBudget, NewMetrics(nil))
	for hold(b, "greedy", large) {
	}
	require.True(t, hold(b, "greedy", small), "a smaller request of the same owner")
	for hold(b, "greedy", small) {
	}
	require.LessOrEqual(t, usedBytes(b), int64(testBudget/4*3))
	require.True(t, hold(b, "other", large))
}

func TestLargestWaiterGivesWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const large, small = 1 << 20, 20 << 10
		b := newBudget("bodies", testBudget, NewMetrics(nil))
		for hold(b, "", small) {
		}

		// Two claims fill the list.
		refusals := make(chan int64, 3)
		for _, bytes := range []int64{large, small, small} {
			c := &claim{budget: b, buffered: testBudget - connectionBytes}
			defer c.release()
			go func() {
				if refusal := c.reserve(context.Background(), bytes, bytes); refusal.Cause == NoMemory {
					assert.Contains(t, refusal.Text, fmt.Sprint("limit is ", testBudget))
					refusals <- bytes
				}
			}()
			synctest.Wait()
		}
		require.Len(t, refusals, 1)
		require.EqualValues(t, large, <-refusals)
	})
}
