package querier_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// heavyStore needs ten seconds to select the metric heavy.
type heavyStore struct{ queriertest.Mem }

func (s *heavyStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if sel.Matchers[0].Value == "heavy" && !backoff.Sleep(ctx, 10*time.Second) {
		return nil, ctx.Err()
	}
	return s.Mem.Select(ctx, sel)
}

func TestPeersKeepASlotForSmallQueries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		stores := []leaf.Store{&queriertest.Mem{}, &queriertest.Mem{}, &queriertest.Mem{}, &heavyStore{}}
		c := queriertest.NewCluster(t, stores, 1, querier.Options{MaxConcurrency: 4})
		ask := func(node int, expr string) error {
			res, err := c.Engines[node].Instant(t.Context(), expr, time.Unix(0, 0), querier.QueryOptions{})
			if err == nil {
				res.Close()
			}
			return err
		}

		var heavy errgroup.Group
		for i := range 6 { // Two nodes send the last one more than it has slots.
			heavy.Go(func() error { return ask(i%2, "sum(heavy)") })
		}
		time.Sleep(time.Second)

		began := time.Now()
		require.NoError(t, ask(2, "sum(light)"))
		require.Zero(t, time.Since(began))
		require.NoError(t, heavy.Wait())
	})
}
