package querier_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestGoldenPlans(t *testing.T) {
	sum, fetch := "sum by (job) (rate(up[1m]))", querier.QueryOptions{NoPushDown: true}
	for _, tc := range []struct {
		name            string
		nodes, replicas int // 0 nodes: a single one without a cluster
		expr            string
		steps           int // of a range query
		opts            querier.QueryOptions
		change          func(*queriertest.Cluster)
	}{
		{name: "alone", expr: sum},
		{name: "by-nodes", nodes: 3, replicas: 1, expr: sum},
		{name: "all-replicas-here", nodes: 3, replicas: 3, expr: sum},
		{name: "told-to-fetch", nodes: 3, replicas: 1, expr: sum, opts: fetch},
		{name: "operation", nodes: 3, replicas: 1, expr: "topk(3, up) / on () group(down) + scalar(sort(avg(up)))"},
		{name: "subquery", nodes: 3, replicas: 1, expr: "max_over_time(sum(up)[30s:10s])"},
		{name: "too-many-steps", nodes: 3, replicas: 1, expr: "quantile(0.9, up) > 0", steps: 100},
		{name: "engine", nodes: 3, replicas: 1, expr: "sort(up)"},
		{name: "dead", nodes: 3, replicas: 1, expr: sum, change: func(c *queriertest.Cluster) { c.Bury(2) }},
		{name: "gaps", nodes: 3, replicas: 2, expr: sum, change: func(c *queriertest.Cluster) {
			c.AddLoss(0, 60_000, 70_000)
			c.AddLoss(1, 75_000, 80_000)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var text string
			bubble.Test(t, func(t *testing.T) {
				var e *querier.Engine
				if tc.nodes == 0 {
					e = aloneEngine(t)
				} else {
					c, _ := placed(t, tc.nodes, tc.replicas, false)
					if tc.change != nil {
						tc.change(c)
					}
					e = c.Engines[0]
				}
				tc.opts.Plan = true
				at := time.Unix(100, 0)
				r, err := e.Instant(context.Background(), tc.expr, at, tc.opts)
				if tc.steps > 0 {
					w := querier.Window{Start: at, End: at.Add(time.Duration(tc.steps) * time.Second), Step: time.Second}
					r, err = e.Range(context.Background(), tc.expr, w, tc.opts)
				}
				require.NoError(t, err)
				defer r.Close()
				text = r.Plan.String()
			})
			golden.Equal(t, "testdata/plans/"+tc.name+".txt", text)
		})
	}
}

// TestPlanReadsNothing uses a store that panics.
func TestPlanReadsNothing(t *testing.T) {
	e, err := querier.New(struct{ leaf.Store }{}, querier.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()
	r, err := e.Instant(context.Background(), "sum(up) + up", time.Unix(100, 0), querier.QueryOptions{Plan: true})
	require.NoError(t, err)
	require.Equal(t, "columns", string(r.Plan.Tree.By))
	require.Empty(t, r.Value)
	r.Close()

	const operands = 1000
	r, err = e.Instant(context.Background(), "sum(up)"+strings.Repeat(" and sum(up)", operands-1), time.Unix(100, 0), querier.QueryOptions{Plan: true})
	require.NoError(t, err)
	listed := strings.Count(r.Plan.String(), "\ncolumns ")
	require.Equal(t, 2*operands-1, listed+r.Plan.MoreTasks, "a task for each operand and each operation")
	require.Less(t, len(r.Plan.String()), 1<<20)
	r.Close()

	_, err = e.Instant(context.Background(), "sum(", time.Unix(100, 0), querier.QueryOptions{Plan: true})
	require.Equal(t, querier.BadData, querier.KindOf(err))
}

// TestRunsBeginAsPlanned compares the first reads of random queries with their plans, in clusters with and without
// gaps.
func TestRunsBeginAsPlanned(t *testing.T) {
	testenv.NoRace(t)
	by := map[string]int{}
	for seed := uint64(1); seed <= 6; seed++ {
		d := newDifferential(t, seed, true)
		for i := range 100 {
			q, e := d.request(), d.columns[i%len(d.columns)]
			where := fmt.Sprintf("seed %d: %s %s", seed, q.expr, q.times)
			planned, err := q.ask(e, querier.QueryOptions{Plan: true})
			require.NoError(t, err, where)
			planned.Close()
			ran, err := q.ask(e, querier.QueryOptions{Explain: true})
			if err != nil {
				continue // It may have failed before it read anything.
			}
			ran.Close()
			if len(planned.Plan.Reads) == 0 {
				by["engine"]++
				for _, r := range ran.Explanation.Reads {
					require.Equal(t, explain.Series, r.What, where)
				}
				require.Empty(t, evaluated(ran.Explanation.Tree), where)
				continue
			}
			require.NotEmpty(t, ran.Explanation.Reads, where)
			want, got := planned.Plan.Reads[0], ran.Explanation.Reads[0]
			by[want.What]++
			require.Equal(t, readText(want), readText(got), where)
		}
	}
	t.Log(by)
	require.Len(t, by, 3)
	for what, n := range by {
		require.Greater(t, n, 20, what)
	}
}

// evaluated returns the expressions that columns or nodes have evaluated, or tried to evaluate.
func evaluated(x *explain.Expr) (list []string) {
	if x == nil {
		return nil
	}
	if x.By != explain.Engine || x.Left {
		list = append(list, x.Text)
	}
	for _, inner := range x.Inner {
		list = append(list, evaluated(inner)...)
	}
	return list
}

// readText describes a read without its results.
func readText(r *explain.Read) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s of %s from %s to %s at epoch %d\n", r.What, r.Selector, r.Start, r.End, r.Epoch)
	for _, p := range r.Parts {
		fmt.Fprintf(&b, "%s: %s from %s to %s, merged %t\n", p.Node, p.Shards, p.Start, p.End, p.Merged)
	}
	return b.String()
}
