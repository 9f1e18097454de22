package storage

import (
	"math"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/series"
)

// eagerPool divides any work among so many workers.
type eagerPool struct {
	workers int
	runs    atomic.Int64
}

func (p *eagerPool) Count(items, _ int) int { return max(1, min(items, p.workers)) }

func (p *eagerPool) Run(_ string, n int, do func(int) error) error {
	p.runs.Add(1)
	var g errgroup.Group
	for i := range n {
		g.Go(func() error { return do(i) })
	}
	return g.Wait()
}

func TestWorkersSelectWhatOneDoes(t *testing.T) {
	s := newBandedStore(t, oldDisk(t, "no-bands"))
	s.flush()
	s.write()

	for _, shards := range []*series.ShardSet{nil, shardRange(30, 100)} {
		var taken atomic.Int64
		sel := series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, Shards: shards}
		sel.Take = func(n int64) error {
			taken.Add(n)
			return nil
		}
		want, err := s.selectSeries(t.Context(), sel, true)
		require.NoError(t, err)
		takenByOne := taken.Swap(0)

		for _, workers := range []int{2, 3} {
			pool := &eagerPool{workers: workers}
			sel.Workers = pool
			got, err := s.selectSeries(t.Context(), sel, true)
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.EqualValues(t, 4, pool.runs.Load(), "two parts, and gathering and sorting in the head")
			require.LessOrEqual(t, taken.Swap(0), takenByOne)
		}
	}
}
