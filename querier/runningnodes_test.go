package querier_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// stuck is a store whose selections run until they are cancelled.
type stuck struct{ *queriertest.Mem }

func (stuck) Select(ctx context.Context, _ series.Selector) (chunk.SeriesSet, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A node also lists its work for another node's query. Ending this work ends the query.
func TestRunningForOthers(t *testing.T) {
	for _, opts := range []querier.QueryOptions{{}, {NoPushDown: true}} {
		t.Run(fmt.Sprint("fetched: ", opts.NoPushDown), func(t *testing.T) {
			c := queriertest.NewCluster(t, []leaf.Store{&queriertest.Mem{}, stuck{&queriertest.Mem{}}, &queriertest.Mem{}}, 1, querier.Options{})
			ended := make(chan error, 1)
			go func() {
				_, err := c.Engines[0].Instant(context.Background(), "count(up)", time.Unix(10, 0), opts)
				ended <- err
			}()
			var theirs []querier.Running
			require.Eventually(t, func() bool {
				theirs = c.Engines[1].Running()
				return len(theirs) == 1 && theirs[0].Query != ""
			}, time.Minute, time.Millisecond)
			require.Equal(t, `{__name__="up"}`, theirs[0].Query)
			require.Len(t, c.Engines[0].Running(), 1)
			require.True(t, c.Engines[1].End(theirs[0].ID))
			err := <-ended
			require.ErrorContains(t, err, "err-barograph-query-ended")
			require.Equal(t, querier.Canceled, querier.KindOf(err))
			c.Wait()
			for _, e := range c.Engines {
				require.Empty(t, e.Running())
			}
		})
	}
}
