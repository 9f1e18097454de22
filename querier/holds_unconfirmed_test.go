package querier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

func TestRestartedReplicaRefusesUnconfirmedTimes(t *testing.T) {
	self, current, other := placement.NodeID{1}, placement.NodeID{2}, placement.NodeID{3}
	p, err := placement.Bootstrap(3, 3, []placement.Node{{ID: self, Weight: 1}, {ID: current, Weight: 1}, {ID: other, Weight: 1}})
	require.NoError(t, err)
	view := plan.NewView(plan.Cluster{
		Placement: p, Self: self, Alive: func(placement.NodeID) bool { return true },
		Gaps: []placement.Gap{{Node: self, Span: series.Always(), Kind: placement.Unconfirmed}},
	})
	cluster := Cluster{
		Self:      self,
		Placement: func() *placement.Placement { return p },
		View:      func() plan.View { return view },
	}
	ask := func(from placement.NodeID) error {
		return cluster.holds(AskedBy(t.Context(), Asker{Node: from}), leaf.Planned{Epoch: p.Epoch}, &series.Selector{Maxt: 100})
	}

	var refusal *leaf.Failure
	require.ErrorAs(t, ask(current), &refusal)
	require.Equal(t, &leaf.Lack{Maxt: 100, Unconfirmed: true}, refusal.Lacks)
}
