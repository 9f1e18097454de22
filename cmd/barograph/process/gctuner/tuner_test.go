package gctuner

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPercentFollowsTheHeap(t *testing.T) {
	for live, want := range map[int64]int{0: 400, 1 << 20: 400, 24 << 20: 100, 48 << 20: 50, 120 << 20: 20, 8 << 30: 20} {
		require.Equal(t, want, percentFor(live, 1<<40), live)
	}
	for live, want := range map[int64]int{0: 400, 10 << 20: 100, 50 << 20: 20, 8 << 30: 8} {
		require.Equal(t, want, percentFor(live, 0), "%d bytes, and nothing is allocated", live)
	}
	require.Equal(t, 12, percentFor(1000<<20, 120<<20))
}

func TestTunerTakesWhatIsSet(t *testing.T) {
	before := debug.SetGCPercent(100)
	t.Cleanup(func() { debug.SetGCPercent(before) })
	t.Setenv("GOGC", "")
	current := func() int {
		p := debug.SetGCPercent(100)
		debug.SetGCPercent(p)
		return p
	}
	var c Tuner
	c.Set(60)
	c.adapt()
	require.Equal(t, 60, current())
	c.Set(0)
	require.NotEqual(t, 60, current())
	t.Setenv("GOGC", "75")
	c.Set(0)
	followed := current()
	c.adapt()
	require.Equal(t, followed, current())
}

func TestHeapGrowsForQueries(t *testing.T) {
	const mib = 1 << 20
	for name, tc := range map[string]struct {
		live, used, maxBytes, maxHeap int64 // in MiB
		percent                       int
	}{
		"no queries":           {live: 100, maxBytes: 1000, maxHeap: 8000, percent: 0},
		"a few queries":        {live: 100, used: 30, maxBytes: 1000, maxHeap: 8000, percent: 30},
		"many on a small heap": {live: 100, used: 9000, maxBytes: 1000, maxHeap: 8000, percent: 256},
		"many on a large heap": {live: 2000, used: 9000, maxBytes: 1000, maxHeap: 8000, percent: 100},
		"little room":          {live: 4000, used: 9000, maxBytes: 1000, maxHeap: 8000, percent: 60},
		"no room":              {live: 7500, used: 9000, maxBytes: 1000, maxHeap: 8000, percent: 0},
		"an unknown budget":    {live: 100, used: 9000, maxBytes: 1000, percent: 0},
	} {
		t.Run(name, func(t *testing.T) {
			var tuner Tuner
			used := int64(0)
			tuner.Follow(Queries{Used: func() int64 { return used }, MaxBytes: tc.maxBytes * mib, MaxHeap: tc.maxHeap * mib})
			used += tc.used * mib
			require.Equal(t, tc.percent, tuner.percentForQueriesLocked(tc.live*mib))

			const idleSeconds = 30
			for range idleSeconds {
				tuner.percentForQueriesLocked(tc.live * mib)
			}
			require.Less(t, tuner.percentForQueriesLocked(tc.live*mib), minPercent, "after the queries")
		})
	}
}
