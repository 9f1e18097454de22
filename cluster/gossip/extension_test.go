package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestExtension(t *testing.T) {
	const ms = time.Millisecond
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	falseDeaths := func(n int) func(*extension) {
		return func(e *extension) {
			for range n {
				e.falseDeath(now)
			}
		}
	}
	for _, c := range []struct {
		name    string
		members int
		event   func(*extension)
		want    time.Duration
	}{
		{"small and healthy", 12, func(e *extension) { e.tick(now.Add(-200 * ms)); e.tick(now); e.answered(now, 150*ms) }, 0},
		{"large", 48, falseDeaths(0), 1440 * ms},
		{"very large", 1000, falseDeaths(0), 2000 * ms},
		{"scheduling delay", 3, func(e *extension) { e.tick(now.Add(-700 * ms)); e.tick(now) }, 1500 * ms},
		{"no ticks while alone", 1, func(e *extension) { e.tick(now.Add(-time.Hour)); e.setMembers(2); e.tick(now) }, 0},
		{"slow answer", 3, func(e *extension) { e.answered(now, 1150*ms); e.answered(now, 200*ms) }, 3000 * ms},
		{"slow answer a while ago", 3, func(e *extension) { e.answered(now.Add(-30*time.Second), 1150*ms) }, 750 * ms},
		{"two false deaths", 3, falseDeaths(2), 0},
		{"five false deaths", 3, falseDeaths(5), 1500 * ms},
		{"limit", 48, falseDeaths(100), 10_000 * ms},
	} {
		var e extension
		e.setMembers(c.members)
		c.event(&e)
		require.Equal(t, c.want, e.at(now), c.name)
	}
}
