package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// pagedMem is a store whose pages have a hundredth of all prefixes.
type pagedMem struct {
	*queriertest.Mem
	extent series.Extent
	// Pages wait for gate. reading is the memory that they may take.
	gate    *sync.WaitGroup
	reading atomic.Int64
}

func (m *pagedMem) SelectPage(ctx context.Context, sel series.Selector, maxBytes int64) (chunk.Page, error) {
	m.reading.Add(maxBytes)
	defer m.reading.Add(-maxBytes)
	m.gate.Wait()

	end := series.Prefixes
	for first := range sel.Shards.All() {
		end = min(end, int(first)*(series.Prefixes>>sel.Shards.Bits)+series.Prefixes/100)
		break
	}
	sel.Shards = sel.Shards.Between(0, end)
	page, err := leaf.New(m.Mem).SelectPage(ctx, sel, maxBytes)
	page.End = end
	return page, err
}

func (m *pagedMem) Extents(context.Context, series.Selector) ([]series.Extent, error) {
	return []series.Extent{m.extent}, nil
}

const pagedSeries, copyBytes = 200, 1 << 20

// pagedCluster returns two nodes with half of the series each, on which no query has enough memory.
func pagedCluster(t *testing.T, gate *sync.WaitGroup) (*queriertest.Cluster, []*pagedMem) {
	mems := []*pagedMem{{Mem: &queriertest.Mem{}, gate: gate}, {Mem: &queriertest.Mem{}, gate: gate}}
	c := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1]}, 1, querier.Options{MaxQueryBytes: 1, MaxBytes: 1, CopyBytes: copyBytes})
	for i := range pagedSeries {
		ls := series.FromStrings("__name__", "up", "i", fmt.Sprint(i))
		for n, m := range mems {
			if c.Holds(n, ls) {
				require.NoError(t, m.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: 1000, V: 1}}))
			}
		}
	}
	return c, mems
}

func everyShard() *series.ShardSet {
	all := &series.ShardSet{}
	all.Add(0)
	return all
}

func countSeries(set chunk.SeriesSet) (n int, err error) {
	for set.Next() {
		n++
	}
	return n, errors.Join(set.Err(), set.Close())
}

// Many copies that each read both nodes wait for the budget, without a deadlock and whatever the limits of queries are.
func TestCopiesShareOneBudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var gate sync.WaitGroup
		gate.Add(1)
		c, mems := pagedCluster(t, &gate)

		counts := make([]int, 12)
		var copies errgroup.Group
		for i := range counts {
			copies.Go(func() error {
				set, err := c.Engines[i%2].Shards().Copy(t.Context(), everyShard(), 0, math.MaxInt64)
				if err == nil {
					counts[i], err = countSeries(set)
				}
				return err
			})
		}
		synctest.Wait()
		peak := max(mems[0].reading.Load(), mems[1].reading.Load())
		gate.Done()

		require.NoError(t, copies.Wait())
		require.EqualValues(t, copyBytes, peak)
		for _, n := range counts {
			require.Equal(t, pagedSeries, n)
		}
	})
}

func TestCopyFailsIfItsSenderDiesBetweenPages(t *testing.T) {
	c, _ := pagedCluster(t, &sync.WaitGroup{})
	set, err := c.Engines[0].Shards().Copy(t.Context(), everyShard(), 0, math.MaxInt64)
	require.NoError(t, err)

	c.Kill(1)
	_, err = countSeries(set)
	require.ErrorContains(t, err, "connection refused")
}

func TestExtentsOfSeveralSendersAreJoined(t *testing.T) {
	c, mems := pagedCluster(t, nil)
	month := series.Span{Mint: 0, Maxt: 29}
	mems[0].extent = series.Extent{Mint: 3, Maxt: 3, Bytes: 1}
	mems[1].extent = series.Extent{Span: month, Bytes: 30}

	extents, err := c.Engines[0].Shards().Extents(t.Context(), everyShard(), series.Always())
	require.NoError(t, err)
	require.Equal(t, []series.Extent{{Span: month, Bytes: 31}}, extents)
}
