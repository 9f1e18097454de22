package querier_test

import (
	"context"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestDifferentialOfRegions compares three regions with one node that has all samples. The label g, which random expressions
// use in all places, is the regions'.
func TestDifferentialOfRegions(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	computed, left := 0, 0
	for seed := range dataSets(t, *differentialTime, func() { require.Greater(t, 10*computed, left) }) {
		d := newDifferential(t, seed, false)
		ask := d.openRegions("g", "a", "b", "c")
		// Regions put their series in an order of their own, which decides between equal ones.
		opts := d.opts
		opts.Plain = true
		again, err := querier.New(&fixedStore{series: d.store.series, shuffled: true}, opts)
		require.NoError(t, err)
		d.again = again
		for range 100 {
			q, err := ask("all", false)
			require.NoError(t, err)
			d.columns = []*querier.Engine{q.Engine}
			d.compare()
			require.False(t, q.Again())
			require.Empty(t, q.Warnings())
		}
		computed += d.counted("barograph_querier_pushed_parts_total", "computed")
		left += d.counted("barograph_querier_pushed_parts_total", "left")
	}
	t.Logf("%d parts computed in their regions, %d left", computed, left)
}

// openRegions gives each region the series that have its name in the label, without that label. The first region asks. The
// second one is a cluster.
func (d *differential) openRegions(label string, names ...string) func(string, bool) (*regions.Request, error) {
	var all []*regions.Regions
	var others []regions.Region
	for i, name := range names {
		store := &fixedStore{}
		for _, s := range d.store.series {
			if string(s.Labels.Get(label)) != name {
				continue
			}
			s.Labels = without(s.Labels, label)
			s.Fingerprint = s.Labels.Fingerprint()
			store.series = append(store.series, s)
		}
		sortSeries(store.series)
		engine := d.columns[0].Over(querier.Cluster{
			View:  func() plan.View { return plan.Single(plan.Node{Name: name}) },
			Reach: func(plan.Node) (leaf.Node, error) { return leaf.New(store), nil },
		})
		if i == 1 {
			nodes := &differential{t: d.t, seed: d.seed, rng: d.rng, store: store}
			engine = nodes.openCluster(d.opts)[0]
		}
		r := regions.New(regions.Options{Region: name, Engine: engine.Apart()})
		server := httptest.NewServer(r)
		d.t.Cleanup(server.Close)
		all = append(all, r)
		others = append(others, regions.Region{Name: name, URLs: []string{server.URL}, Client: server.Client()})
	}
	all[0].Set(label, others)
	return all[0].Ask
}

func without(ls series.Labels, label string) (out series.Labels) {
	for name, value := range ls.All() {
		if string(name) != label {
			out = series.AppendPair(out, name, value)
		}
	}
	return out
}

func sortSeries(all []chunk.Series) {
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
}

// TestRegionOfSeveralNodes computes partial results where the series are, unless these must have the region's label first.
func TestRegionOfSeveralNodes(t *testing.T) {
	c := threeNodes(t, 1, querier.Options{})
	var sent atomic.Int64
	for n := 1; n <= 2; n++ {
		c.Tap(n, func(_ int, msg []byte) error {
			sent.Add(int64(len(msg)))
			return nil
		})
	}
	other := regions.New(regions.Options{Region: "b", Engine: c.Engines[0].Apart()})
	server := httptest.NewServer(other)
	defer server.Close()
	here, err := querier.New(&queriertest.Mem{}, querier.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, here.Close()) }()
	own := regions.New(regions.Options{Region: "a", Engine: here.Apart()})
	own.Set("region", []regions.Region{{Name: "b", URLs: []string{server.URL}, Client: server.Client()}})
	ask := func(expr string) (bytes int64) {
		q, err := own.Ask("all", false)
		require.NoError(t, err)
		sent.Store(0)
		n, err := count(context.Background(), t, q.Engine, expr)
		require.NoError(t, err, expr)
		require.Equal(t, 100.0, n, expr)
		return sent.Load()
	}
	series := ask("count(sort(up))")
	for _, expr := range []string{"count(up)", "count by (region) (up)", `sum by (region, job) (up{region="b"})`} {
		require.Less(t, ask(expr), series/2, expr)
	}
}
