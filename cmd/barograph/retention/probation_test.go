package retention

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestProbationSurvivesCrashes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const path = "data/" + probationFile
		m, ahead := newMachine(t), time.Duration(0)

		// The clock jumps during the first run, and stays ahead.
		leftAfter := func(uptime time.Duration) time.Duration {
			m.idle = -ahead
			clock := wallclock.New(func() time.Time { return time.Now().Add(ahead) })
			k := New(Options{FS: m, Dir: "data", Clock: clock, Logger: slog.New(slog.DiscardHandler)})
			ahead = 60 * day
			k.Configure(settingsOf(t, timeFlag+"1y", ""))
			k.Open(m)

			ctx, cancel := context.WithTimeout(t.Context(), uptime+time.Millisecond)
			defer cancel()
			require.NoError(t, k.Run(ctx))
			return k.Status().ClockProbation
		}
		require.Equal(t, 23*time.Hour, leftAfter(time.Hour))
		require.Equal(t, 22*time.Hour, leftAfter(time.Hour))

		require.NoError(t, durable.Replace(m, path, []byte("corrupt")))
		require.Equal(t, 23*time.Hour, leftAfter(time.Hour))
		require.Zero(t, leftAfter(23*time.Hour))
		_, err := m.Stat(path)
		require.ErrorIs(t, err, os.ErrNotExist)
	})
}

func TestGapAtTheStartIsOnProbation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, ahead := newMachine(t), time.Duration(0)
		var k *Keeper
		run := func(uptime time.Duration) (doubted time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), uptime+time.Millisecond)
			defer cancel()
			require.NoError(t, k.Run(ctx))
			now := k.opts.Clock.Now()
			return now.Sub(k.opts.Clock.Reached(now)).Round(time.Minute)
		}
		start := func(idle time.Duration) {
			m.idle = idle
			clock := wallclock.New(func() time.Time { return time.Now().Add(ahead) })
			k = New(Options{FS: m, Dir: "data", Clock: clock, Logger: slog.New(slog.DiscardHandler)})
			k.Configure(settingsOf(t, timeFlag+"1y", ""))
			k.Open(m)
		}

		start(59 * time.Minute)
		require.Zero(t, run(time.Minute))

		start(60 * day)
		require.Equal(t, 60*day, run(time.Hour))
		require.Zero(t, k.Status().ClockProbation, "a long stop is no problem")

		// By now the node has stored samples with the new date.
		start(0)
		require.Equal(t, 60*day, run(22*time.Hour))
		require.Zero(t, k.Status().ClockProbation)
		require.Zero(t, run(2*time.Hour))

		start(60 * day)
		ahead = 2 * time.Hour
		run(time.Minute)
		require.NotZero(t, k.Status().ClockProbation, "a real jump is reported")
	})
}
