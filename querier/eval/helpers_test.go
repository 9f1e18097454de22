package eval

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestRunsShareHelpers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const runs, cores = 10, 8
		var (
			helpers Helpers
			started atomic.Int32
			done    [runs][cores]int
			all     sync.WaitGroup
		)
		release := make(chan struct{})
		for r := range runs {
			all.Go(func() {
				_ = helpers.Run(t.Context(), "piece", cores, cores-1, func(_ context.Context, piece int) error {
					started.Add(1)
					<-release
					done[r][piece]++
					return nil
				})
			})
		}
		synctest.Wait()
		require.EqualValues(t, runs+cores-1, started.Load())
		close(release)
		all.Wait()
		for _, pieces := range done {
			require.Equal(t, [cores]int{1, 1, 1, 1, 1, 1, 1, 1}, pieces)
		}
		require.Zero(t, helpers.busy.Load())
	})
}

func TestFirstErrorOfAPieceEndsTheRun(t *testing.T) {
	var helpers Helpers
	broken := errors.New("broken")
	err := helpers.Run(t.Context(), "piece", 3, 2, func(ctx context.Context, piece int) error {
		if piece == 1 {
			return broken
		}
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, broken)
	require.Zero(t, helpers.busy.Load())
}
