package wallclock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const day = 24 * time.Hour

// machine has a wall clock that is ahead of the simulated time.
type machine struct {
	*Clock
	ahead time.Duration
}

func onMachine(t *testing.T, test func(*testing.T, *machine)) {
	bubble.Test(t, func(t *testing.T) {
		m := &machine{}
		m.Clock = New(func() time.Time { return time.Now().Add(m.ahead) })
		test(t, m)
	})
}

// reachedAhead returns how far Reached is ahead of the simulated time.
func (m *machine) reachedAhead() time.Duration { return time.Until(m.Reached(m.Now())) }

func peerAhead(by time.Duration) Reading { return Reading{Time: time.Now().Add(by), At: time.Now()} }

func TestUnconfirmedJump(t *testing.T) {
	for name, c := range map[string]struct {
		by, reached time.Duration
		onTrial     bool
	}{
		"a step of NTP": {by: time.Minute, reached: time.Minute},
		"an hour ahead": {by: time.Hour, reached: time.Hour, onTrial: true},
		"over an hour":  {by: time.Hour + time.Second, onTrial: true},
		"years ahead":   {by: 3650 * day, onTrial: true},
		"years behind":  {by: -3650 * day, reached: -3650 * day, onTrial: true},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, func(t *testing.T, m *machine) {
				m.ahead = c.by
				require.Equal(t, c.by, time.Until(m.Now()))

				time.Sleep(Trial - time.Second)
				_, onTrial := m.Jumps()
				require.Equal(t, c.onTrial, onTrial)
				time.Sleep(time.Second)
				_, onTrial = m.Jumps()
				require.False(t, onTrial)

				time.Sleep(Probation - Trial - time.Second)
				require.Equal(t, c.reached, m.reachedAhead())
				time.Sleep(time.Second)
				require.Equal(t, c.by, m.reachedAhead())
				require.Zero(t, m.Bound())
			})
		})
	}
}

func TestSecondJumpWaitsAWholeDay(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.ahead = day
		require.Zero(t, m.reachedAhead())
		time.Sleep(Probation - time.Hour)
		m.ahead = 60 * day
		require.Zero(t, m.reachedAhead())

		time.Sleep(time.Hour)
		require.Equal(t, day, m.reachedAhead())
		time.Sleep(Probation)
		require.Equal(t, 60*day, m.reachedAhead())
	})
}

func TestProbationEndsEarly(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.ahead = day
		require.NotZero(t, m.Bound())
		m.ahead = 0
		require.Zero(t, m.Bound(), "the clock was corrected")

		m.ahead = day
		m.Confirm(peerAhead(day))
		require.Equal(t, day, m.reachedAhead(), "other nodes confirm the date")
	})
}

func TestConfirmedClockIgnoresSteps(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.Confirm(peerAhead(Tolerance))
		for _, ahead := range []time.Duration{0, time.Second, -time.Hour, 0, 60 * day} {
			m.ahead = ahead
			require.Zero(t, time.Until(m.Now()))
			m.Confirm(peerAhead(Tolerance / 4))
			require.Zero(t, time.Until(m.Now()), "an inexact comparison changes nothing")
		}
		jumps, _ := m.Jumps()
		require.Zero(t, jumps)

		m.Release()
		require.Equal(t, 60*day, time.Until(m.Now()))
		require.Zero(t, m.reachedAhead())
	})
}

func TestDispute(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.Dispute(time.Second)
		require.False(t, m.Disputed())
		m.Dispute(day)
		require.True(t, m.Disputed())
		require.Equal(t, -day, m.reachedAhead())

		m.Confirm(peerAhead(0))
		require.False(t, m.Disputed())
		require.Zero(t, m.reachedAhead())
	})
}
