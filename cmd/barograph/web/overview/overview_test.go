package overview

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMeter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := NewMeter()
		m.add("", 10)
		require.InDelta(t, 10, m.rate(""), 0, "there is a rate in the first second")
		for range 2 * windowSeconds {
			time.Sleep(time.Second)
			require.InDelta(t, 10, m.rate(""), 0)
			m.add("", 7)
			m.add("a", 3)
		}
		require.InDelta(t, 3, m.rate("a"), 0)
		require.Zero(t, m.rate("b"))

		time.Sleep((windowSeconds/2 + 1) * time.Second)
		require.InDelta(t, 5, m.rate(""), 0)
		time.Sleep(time.Hour)
		require.Zero(t, m.rate(""))
		require.Zero(t, m.rate("a"))
		m.add("", 1)
		require.Empty(t, m.mu.scopes, "idle scopes are forgotten")
	})
}

func TestCache(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c cache[int]
		calls := 0
		get := func(key string, takes time.Duration) int {
			n, err := c.get(t.Context(), key, func(context.Context) (int, error) {
				time.Sleep(takes)
				calls++
				return calls, nil
			})
			if err != nil {
				t.Error(err)
			}
			return n
		}
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() { get("a", time.Second) })
		}
		all.Wait()
		time.Sleep((reuseFactor - 1) * time.Second)
		require.Equal(t, 1, get("a", 0))
		require.Equal(t, 2, get("b", 0))
		time.Sleep(time.Second)
		require.Equal(t, 3, get("a", time.Minute))
		time.Sleep(maxReuse)
		require.Equal(t, 4, get("a", 0))

		time.Sleep(time.Hour)
		_, err := c.get(t.Context(), "c", func(context.Context) (int, error) {
			time.Sleep(time.Second)
			return 0, io.EOF
		})
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, 5, get("c", 0), "errors are not kept")
		require.Len(t, c.entries, 1, "unused entries are forgotten")
	})
}
