package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSettleTime(t *testing.T) {
	type ahead = []time.Duration
	readings := func(offsets ahead) (all []wallclock.Reading) {
		for _, by := range offsets {
			all = append(all, wallclock.Reading{Time: time.Now().Add(by), At: time.Now()})
		}
		return all
	}

	for name, c := range map[string]struct {
		confirmed   bool
		walls, kept ahead
		want        time.Duration
		disputed    bool
	}{
		"this node has restarted": {walls: ahead{time.Hour}, kept: ahead{-time.Hour}, want: -time.Hour},
		"the other has restarted": {confirmed: true, walls: ahead{time.Hour}},
		"this node was suspended": {confirmed: true, walls: ahead{time.Hour}, kept: ahead{time.Hour}, want: time.Hour},
		"the other was suspended": {confirmed: true, walls: ahead{-time.Hour}, kept: ahead{-time.Hour}},
		"three have restarted":    {walls: ahead{time.Hour, time.Hour}, want: time.Hour},
		"two have restarted":      {walls: ahead{time.Hour}, disputed: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				clock := wallclock.New(nil)
				if c.confirmed {
					clock.Confirm(wallclock.Read(nil))
				}
				settleTime(clock, readings(c.walls), readings(c.kept))
				require.Equal(t, c.want, time.Until(clock.Now()))
				require.Equal(t, c.disputed, clock.Disputed())
			})
		})
	}
}
