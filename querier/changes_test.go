package querier_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// changing is a store whose changes are recorded.
type changing struct {
	queriertest.Mem
	log *changes.Log
}

func (c *changing) Changes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	now, spans := c.log.Since(since)
	return now, spans, nil
}

// TestChangedSince asks three nodes with three replicas.
func TestChangedSince(t *testing.T) {
	ctx := context.Background()
	nodes := []*changing{{log: changes.New()}, {log: changes.New()}, {log: changes.New()}}
	p := &placement.Placement{Epoch: 1, Factor: 3, Nodes: []placement.Node{queriertest.NewNode(0), queriertest.NewNode(1), queriertest.NewNode(2)}}
	p.Shards = [][]placement.Replica{{{Node: p.Nodes[0].ID}, {Node: p.Nodes[1].ID}, {Node: p.Nodes[2].ID}}}
	silent := -1
	e, err := querier.New(nodes[0], querier.Options{Cluster: querier.Cluster{
		Self: p.Nodes[0].ID, Placement: func() *placement.Placement { return p },
		View: func() plan.View {
			return plan.NewView(plan.Cluster{Placement: p, Self: p.Nodes[0].ID, Alive: func(placement.NodeID) bool { return true }})
		},
		Reach: func(n plan.Node) (leaf.Node, error) {
			i := slices.IndexFunc(p.Nodes, func(o placement.Node) bool { return o.ID == n.ID })
			if i == silent {
				return nil, errors.New("connection refused")
			}
			return leaf.New(nodes[i]), nil
		},
	}})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()

	ask := func(before querier.Changed) querier.Changed {
		t.Helper()
		now, err := e.ChangedSince(ctx, before.Stamps)
		require.NoError(t, err)
		return now
	}
	first := ask(querier.Changed{})
	require.False(t, first.Complete, "nothing is known")
	require.False(t, first.Restarted)
	nodes[1].log.Add(series.Span{Mint: 5, Maxt: 5})
	second := ask(first)
	require.True(t, second.Complete)
	require.Equal(t, []series.Span{{Mint: 0, Maxt: 9999}}, second.Spans)
	require.Empty(t, ask(second).Spans)

	silent = 1
	nodes[1].log.Add(series.Span{Mint: 20_000, Maxt: 20_000})
	nodes[2].log = changes.New()
	third := ask(second)
	require.True(t, third.Complete, "it will tell, and another one knows as well")
	require.True(t, third.Restarted)
	require.Equal(t, second.Stamps[p.Nodes[1].ID], third.Stamps[p.Nodes[1].ID])
	silent = -1
	require.Equal(t, []series.Span{{Mint: 20_000, Maxt: 29_999}}, ask(third).Spans)

	nodes[1].log, nodes[2].log = changes.New(), changes.New()
	require.False(t, ask(third).Complete, "two may have acknowledged what the third lacks")

	all := &series.ShardSet{}
	all.Add(0)
	set, missing, err := e.Raw(ctx, all, math.MinInt64, math.MaxInt64)
	require.NoError(t, err)
	require.Nil(t, missing)
	require.NoError(t, set.Close())
}
