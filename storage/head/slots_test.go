package head

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// A flush takes the samples of a batch that has yet to count them, and so cancels the count of a later batch.
func TestSlotsWhoseSumIsZeroInBetween(t *testing.T) {
	const start = 1000
	var s slots
	s.init(1000)
	count := func(samples, minT int64, byFlush bool) {
		s.apply(map[int64]*slotStats{start: {samples: samples, minT: minT, flushedMinT: math.MaxInt64}}, byFlush)
	}
	const fastPath = math.MaxInt64

	count(5, 1100, false)
	require.True(t, s.beginAfter(start-1))

	s.beginFlush()
	count(3, 1500, false)
	count(-(5 + 3), math.MaxInt64, true)
	s.raiseFloor(math.MaxInt64)
	s.endFlush()
	require.False(t, s.beginAfter(1500), "the later batch has been acknowledged")

	count(3, fastPath, false)
	require.LessOrEqual(t, s.oldest(), int64(1500))

	s.beginFlush()
	count(-3, math.MaxInt64, true)
	s.raiseFloor(math.MaxInt64)
	s.endFlush()
	require.True(t, s.beginAfter(math.MaxInt64-1))
}
