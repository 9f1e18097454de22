package remote

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestWatchdog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, w := NewWatchdog(t.Context(), 2*time.Second)
		defer w.Close()
		time.Sleep(time.Minute)
		w.Start()
		for range 5 {
			time.Sleep(time.Second)
			_, err := io.ReadAll(w.Reader(strings.NewReader("keep-alive")))
			require.NoError(t, err)
		}
		w.Stop()
		w.Reset()
		time.Sleep(time.Minute)
		require.NoError(t, ctx.Err(), "a stopped watchdog does not fire")
		require.NoError(t, w.Err())

		w.Start()
		start := time.Now()
		<-ctx.Done()
		require.Equal(t, 2*time.Second, time.Since(start))
		require.EqualError(t, w.Err(), "no sign of life for 2s")
		require.Equal(t, w.Err(), context.Cause(ctx))
	})
}

func TestWatchdogClosed(t *testing.T) {
	ctx, w := NewWatchdog(t.Context(), time.Hour)
	w.Start()
	w.Close()
	require.ErrorIs(t, ctx.Err(), context.Canceled)
	require.NoError(t, w.Err())
}
