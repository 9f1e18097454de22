package querier_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	churnSum    = "sum by (node) (sum_over_time(pod_info[6h]))"
	churnSeries = churnDays * churnPods
	selectTime  = time.Millisecond
)

// slowStore seems to have 24 MB for churnSum, and takes selectTime for each selection.
type slowStore struct {
	*churnStore
	selections, selected atomic.Int64
	// failing is the number of a selection that fails after those beside it have been evaluated.
	failing int64
	hangs   bool
	delay   time.Duration // in addition to selectTime
}

func (s *slowStore) EstimateBytes(ctx context.Context, sel series.Selector) (int64, error) {
	bytes, err := s.churnStore.EstimateBytes(ctx, sel)
	return 10 * bytes, err
}

func (s *slowStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if s.hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if s.selections.Add(1) == s.failing {
		backoff.Sleep(ctx, 2*selectTime)
		return nil, errors.New("no memory")
	}
	backoff.Sleep(ctx, selectTime+s.delay)
	bytes, _ := s.churnStore.EstimateBytes(ctx, sel) // The selection returns the same error.
	s.selected.Add(bytes / churnSeriesBytes)
	return s.churnStore.Select(ctx, sel)
}

// timeChurnGraph compares a graph with that of Prometheus' engine, and returns how long it took.
func timeChurnGraph(ctx context.Context, t *testing.T, e *querier.Engine, expr string) time.Duration {
	oracle := openChurnEngine(t, newChurnStore(t), querier.Options{Plain: true})
	want, began := churnGraph(ctx, t, oracle, expr, querier.QueryOptions{}), time.Now()
	require.Empty(t, difference(want.Value, churnGraph(ctx, t, e, expr, querier.QueryOptions{}).Value))
	return time.Since(began)
}

func TestCoresShareAnAggregation(t *testing.T) {
	for cores, shares := range map[int]int64{1: 1, 2: 1, 8: 2, 16: 4, 64: 8} {
		bubble.Test(t, func(t *testing.T) {
			store := &slowStore{churnStore: newChurnStore(t)}
			e := openChurnEngine(t, store, querier.Options{MaxSeries: churnSeries})
			e.SetCores(cores)
			require.Equal(t, selectTime, timeChurnGraph(t.Context(), t, e, churnSum))
			require.Equal(t, shares, store.selections.Load())

			if shares > 1 { // The second attempt must not count any series again.
				store.failing = shares + 1
				timeChurnGraph(t.Context(), t, e, churnSum)
				require.Equal(t, 2*shares+1, store.selections.Load())
			}

			tight := openChurnEngine(t, store, querier.Options{MaxSeries: churnSeries - 1})
			tight.SetCores(cores)
			_, err := tight.Range(t.Context(), churnSum, churnWindow, querier.QueryOptions{})
			require.ErrorContains(t, err, "too many series")
		})
	}
}

func TestSlicesRunTogether(t *testing.T) {
	const selectors = 2
	for _, cores := range []int{1, 2, 16} {
		bubble.Test(t, func(t *testing.T) {
			store := &slowStore{churnStore: newChurnStore(t)}
			e := openChurnEngine(t, store, querier.Options{})
			e.SetCores(cores)
			e.SetSliceSizes(slicing.Sizes{Day: churnDay, Bytes: 6 << 20})
			took := timeChurnGraph(t.Context(), t, e, churnJoin)
			slices := e.SliceCount("computed")
			require.Greater(t, slices, 4)
			require.Equal(t, time.Duration((slices+cores-1)/cores)*selectors*selectTime, took)

			if cores > 1 {
				store.failing = store.selections.Load() + 2
				require.Greater(t, timeChurnGraph(t.Context(), t, e, churnJoin), took)
			}
		})
	}
}

// newSlowCluster has three replicas of each shard.
func newSlowCluster(t *testing.T, nodes int) (c *queriertest.Cluster, slow []*slowStore) {
	var stores []leaf.Store
	for i := range nodes {
		slow = append(slow, &slowStore{churnStore: newChurnStore(t)})
		stores = append(stores, slow[i])
	}
	return queriertest.NewCluster(t, stores, 3, querier.Options{}), slow
}

func TestReplicasShareAnAggregation(t *testing.T) {
	for nodes, maxShare := range map[int]float64{3: 0.45, 6: 0.3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c, stores := newSlowCluster(t, nodes)
				timeChurnGraph(t.Context(), t, c.Engines[0], churnSum)
				for _, s := range stores {
					require.Less(t, float64(s.selected.Load()), maxShare*churnSeries)
				}

				stores[1].hangs = true
				require.Less(t, timeChurnGraph(t.Context(), t, c.Engines[0], churnSum), time.Second)
				c.Kill(1)
				timeChurnGraph(t.Context(), t, c.Engines[0], churnSum)
			})
		})
	}
}

func TestReplicaHangsAfterLongQueries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, stores := newSlowCluster(t, 3)
		for _, s := range stores {
			s.delay = time.Second
		}
		for range 9 { // Their hedges lose, and use up the credit.
			churnGraph(t.Context(), t, c.Engines[0], churnSum, querier.QueryOptions{})
		}
		c.Wait()
		stores[1].hangs = true
		require.InDelta(t, 9.5, timeChurnGraph(t.Context(), t, c.Engines[0], churnSum).Seconds(), 0.5)
	})
}

func TestWhatDoesNotSpread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, stores := newSlowCluster(t, 3)
		timeChurnGraph(querier.AskedBy(t.Context(), querier.Asker{Rule: true}), t, c.Engines[0], churnSum)
		timeChurnGraph(t.Context(), t, c.Engines[0], churnJoin)
		timeChurnGraph(t.Context(), t, c.Engines[0], "sum(node_info)")
		require.Zero(t, stores[1].selections.Load()+stores[2].selections.Load())

		c.AddGap(1, churnDay, 2*churnDay)
		timeChurnGraph(t.Context(), t, c.Engines[0], churnSum)
		require.Zero(t, stores[1].selections.Load())
		require.Positive(t, stores[2].selections.Load())
	})
}
