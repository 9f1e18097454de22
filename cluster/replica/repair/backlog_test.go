package repair

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Left reports everything that the node lacks, minus the compared part of the current gap, until all is repaired.
func TestBacklog(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		others := func(dead bool) {
			w.change(func() {
				for id, n := range w.nodes {
					n.dead = dead && id != one.id
				}
			})
		}
		others(true)
		defer w.startAll()()
		require.Zero(t, one.Backlog())
		now := time.Now().UnixMilli()
		gap := task{from: now - 4*dayMillis + 1, to: now}
		require.NoError(t, one.Lacks(Gap{From: gap.from, To: gap.to}))
		time.Sleep(lookEvery + time.Second) // The repair fails.
		require.Equal(t, Backlog{Gaps: 1, Days: 4}, one.Backlog())

		giveBack := one.take(gap, gap.from, gap.to)
		one.come(gap.from, now-2*dayMillis+1, now, 0.5)
		require.Equal(t, Backlog{Gaps: 1, Days: 3}, one.Backlog())
		giveBack()
		require.Equal(t, Backlog{Gaps: 1, Days: 4}, one.Backlog())

		others(false)
		w.wait("the gap is repaired", time.Hour, func() bool { return one.Backlog() == Backlog{} })
	})
}
