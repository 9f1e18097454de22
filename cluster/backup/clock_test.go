package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestExpiryWaitsADayAfterAJump(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var ahead time.Duration
		wall := wallclock.New(func() time.Time { return time.Now().Add(ahead) })
		b := &Backup{opts: Options{Now: wall.Now, Clock: wall}}
		b.clock = newClock(b.now(), b.now())
		reachedAhead := func() time.Duration {
			reached, _ := b.reached(b.now())
			return time.Until(time.UnixMilli(reached))
		}

		ahead = 60 * days
		require.Zero(t, reachedAhead())
		time.Sleep(wallclock.Probation - time.Second)
		require.Zero(t, reachedAhead())
		time.Sleep(time.Second)
		require.Equal(t, ahead, reachedAhead())
	})
}
