package buffers

import (
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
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

func TestOnlyScratchTakesLargerBuffer(t *testing.T) {
	testenv.NoRace(t)
	// A pool loses its buffers in a collection, and keeps one for each processor.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	const size = 1 << 20
	b := Get(size)
	Put(b)
	require.NotSame(t, b, Get(size/4))
	require.NotSame(t, b, Scratch(size+1))
	require.Same(t, b, Scratch(size/4))
}

func TestHugeBufferIsNotKept(t *testing.T) {
	b := Get(2 * MaxSize)
	Put(b)
	require.NotSame(t, b, Get(2*MaxSize))
}
