package querier_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestSlicedDifferential compares range queries in slices with Prometheus' engine over the whole range. Pods live for minutes, and a
// day is shrunk to a minute or so, so that most queries have several borders.
func TestSlicedDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const queries, maxPodLife = 20, workloadMillis / 4

	run := func(name string, compare func(*testing.T, uint64, *sliceCounter)) {
		t.Run(name, func(t *testing.T) {
			var n sliceCounter
			for seed := range dataSets(t, *differentialTime/8, func() {}) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) { compare(t, seed, &n) })
			}
			t.Logf("%d queries, of which %d ran in %d slices", n.queries, n.sliced, n.slices)
			require.Greater(t, n.sliced, n.queries/5)
		})
	}

	for name, compare := range workloadComparisons {
		run(name, func(t *testing.T, seed uint64, n *sliceCounter) {
			d := newDifferentialOf(t, seed, newWorkload(seed, maxPodLife))
			d.slices, d.queries = n, queries
			compare(d)
		})
	}
	run("all functions", func(t *testing.T, seed uint64, n *sliceCounter) {
		d := newDifferential(t, seed, false)
		d.slices = n

		// The order of groups, which decides ties, depends on the series that a slice has.
		opts := d.opts
		opts.Plain = true
		again, err := querier.New(&fixedStore{series: d.store.series, shuffled: true}, opts)
		require.NoError(t, err)
		d.again = again
		for range 3 * queries {
			d.compare()
		}
	})
}

type sliceCounter struct{ queries, sliced, slices int }

var hasSubquery = regexp.MustCompile(`\[\w+:`)

// askInSlices runs a query, with slices of a random size if the test is about them. It reports whether there were any.
func (d *differential) askInSlices(e *querier.Engine, q request) (_ *querier.Result, sliced bool, _ error) {
	if d.slices == nil {
		res, err := q.ask(e, querier.QueryOptions{})
		return res, false, err
	}

	e.SetSliceSizes(slicing.Sizes{Day: 15_000 << d.rng.IntN(4), Bytes: 1 << d.rng.IntN(20)})
	before := e.SliceCount("computed")
	res, err := q.ask(e, querier.QueryOptions{})
	slices := e.SliceCount("computed") - before

	d.slices.queries++
	d.slices.slices += slices
	if slices > 0 {
		d.slices.sliced++
	}
	return res, slices > 0, err
}

// isErrorOfFirstSteps reports whether promql fails with an error if the query ends earlier. Of several errors, promql returns that of
// the operator that it evaluates first, and a query in slices that of the earliest slice.
func (d *differential) isErrorOfFirstSteps(q request, err error) bool {
	if d.slices == nil || err == nil {
		return false
	}
	for w := q.window; w.End.After(w.Start); w.End = w.End.Add(-w.Step) {
		res, wantErr := d.rangeQuery(q.expr, w).ask(d.plain, querier.QueryOptions{})
		if wantErr == nil {
			res.Close()
			return false
		}
		if errorText(wantErr) == errorText(err) {
			return true
		}
	}
	return false
}

// dense is a store whose estimates grow with the time range, even if the samples are in the head. Ranges of hours need batches.
type dense struct{ *storage.DB }

func (dense) EstimateBytes(_ context.Context, sel series.Selector) (int64, error) {
	return 2 * (sel.Maxt - sel.Mint), nil
}
