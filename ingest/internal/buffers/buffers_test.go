package buffers

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRoundUp(t *testing.T) {
	for n, want := range map[int]int{0: 0, 1: 1, 1000: 1024, 1024: 1024, 1025: 2048, MaxSize: MaxSize, MaxSize + 1: MaxSize + 1} {
		require.Equal(t, want, RoundUp(n), "%d bytes", n)
	}
}

func TestBufferIsEmptyAndHasTheCapacity(t *testing.T) {
	for _, capacity := range []int{0, 1, 3072, 1024, 1024, 2048, 3072} {
		b := Get(capacity)
		require.Empty(t, *b)
		require.Equal(t, capacity, cap(*b))
		*b = (*b)[:capacity]
		Put(b)
	}
}

func TestHugeBufferIsNotKept(t *testing.T) {
	b := Get(2 * MaxSize)
	Put(b)
	require.NotSame(t, b, Get(2*MaxSize))
}
