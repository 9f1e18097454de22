package general

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/wallclock"
)

func TestProbationSurvivesCrashes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const path = "data/" + probationFile
		m, ahead := newMachine(t), time.Duration(0)

		// The clock jumps during the first run, and stays ahead.
		leftAfter := func(uptime time.Duration) time.Duration {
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
