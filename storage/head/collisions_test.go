package head_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestColliding(t *testing.T) {
	const interval = 15 * time.Second
	for name, c := range map[string]struct {
		// The second sender's samples are behind the first one's, and have larger values.
		behind   time.Duration
		larger   float64
		skips    int // rounds between two of them
		isHint   bool
		collides bool
	}{
		"interleaved":       {behind: 1700 * time.Millisecond, larger: 1000, collides: true},
		"winning conflicts": {larger: 1000, collides: true},
		"losing conflicts":  {larger: -1000, collides: true},
		"handovers":         {larger: 1000, skips: 1},
		"retries":           {},
		"a delayed copy":    {behind: interval, larger: -1},
		"equal values":      {behind: time.Second},
		"a backlog":         {behind: 5 * time.Minute, larger: 1000},
		"hints":             {behind: time.Second, larger: 1000, isHint: true},
	} {
		bubble.Test(t, func(t *testing.T) {
			h := head.New(head.Options{OutOfOrderWindow: -1, SlotMillis: 2 * time.Hour.Milliseconds()})
			refs := mustRefs(t, h, set(1))
			write := func(at time.Time, v float64, isHint bool) {
				require.Empty(t, h.Append(&frame.Frame{Refs: refs, Times: []int64{at.UnixMilli()}, Values: []float64{v}, Hint: isHint}))
			}

			var example series.Labels
			for began, v := time.Now(), 5000.0; time.Since(began) < 3*time.Minute; v++ {
				write(time.Now(), v, false)
				if int(v)%(c.skips+1) == 0 {
					write(time.Now().Add(-c.behind), v+c.larger, c.isHint)
				}
				var collides bool
				example, collides = h.Colliding()
				require.Equal(t, c.collides && time.Since(began) >= time.Minute, collides, "%s after %s", name, time.Since(began))
				time.Sleep(interval)
			}
			if c.collides {
				require.Equal(t, set(1), example)
			}

			time.Sleep(time.Minute)
			_, collides := h.Colliding()
			require.False(t, collides, name)
		})
	}
}
