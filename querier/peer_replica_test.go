package querier

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

func numbered(i int) placement.NodeID { return placement.NodeID{15: byte(i)} }

// placed returns a placement of four shards. Each string has the nodes of a shard: a digit is a complete replica, and a
// digit after + is a filling one.
func placed(epoch uint64, shards ...string) *placement.Placement {
	p := &placement.Placement{Epoch: epoch, Bits: 2, Factor: 2}
	for i := range 4 {
		p.Nodes = append(p.Nodes, placement.Node{ID: numbered(i + 1), Weight: 1})
	}
	for _, s := range shards {
		var on []placement.Replica
		for i, c := range s {
			if c != '+' {
				on = append(on, placement.Replica{Node: numbered(int(c - '0')), Filling: i > 0 && s[i-1] == '+'})
			}
		}
		p.Shards = append(p.Shards, on)
	}
	return p
}

func shardSet(bits uint8, shards ...series.Shard) *series.ShardSet {
	s := &series.ShardSet{Bits: bits}
	for _, shard := range shards {
		s.Add(shard)
	}
	return s
}

func TestNotHeld(t *testing.T) {
	p := placed(7, "12", "23+1", "34", "14")
	for _, c := range []struct {
		shards *series.ShardSet
		want   bool
	}{
		{shardSet(2, 0, 3), false},
		{shardSet(2), false},
		{shardSet(2, 0, 1), true},
		{shardSet(2, 2), true},
		{nil, true},
		{shardSet(3, 0), false},
		{shardSet(3, 2), true},
		{shardSet(1, 0), true},
	} {
		_, got := notHeld(p, numbered(1), c.shards)
		require.Equal(t, c.want, got)
	}
}

// If a request has a newer placement than the node, the node fetches that first. Then it rejects shards that it does
// not hold.
func TestHolds(t *testing.T) {
	older, newer := placed(7, "12", "12", "34", "34"), placed(8, "12", "23", "34", "14")
	gap := placement.Gap{Node: numbered(1), Mint: 100, Maxt: 200, Kind: placement.LostAcknowledged}
	for name, c := range map[string]struct {
		known   *placement.Placement
		by      leaf.Planned
		shards  []series.Shard
		alone   bool // The newer placement can't be fetched.
		refusal *leaf.Failure
	}{
		"held":                      {known: older, by: leaf.Planned{Epoch: 7, Gaps: true}, shards: []series.Shard{0, 1}},
		"not held":                  {known: older, by: leaf.Planned{Epoch: 7}, shards: []series.Shard{2}, refusal: &leaf.Failure{Stale: true, Epoch: 7}},
		"a newer placement":         {known: older, by: leaf.Planned{Epoch: 8, Gaps: true}, shards: []series.Shard{3}},
		"no more held":              {known: older, by: leaf.Planned{Epoch: 8}, shards: []series.Shard{1}, refusal: &leaf.Failure{Stale: true, Epoch: 8}},
		"the first placement":       {by: leaf.Planned{Epoch: 8, Gaps: true}, shards: []series.Shard{0}},
		"an unknown placement":      {known: older, by: leaf.Planned{Epoch: 8}, shards: []series.Shard{0}, alone: true, refusal: &leaf.Failure{Stale: true, Epoch: 7}},
		"no placement":              {by: leaf.Planned{Epoch: 8}, shards: []series.Shard{0}, alone: true, refusal: &leaf.Failure{Stale: true}},
		"a gap that nobody knew of": {known: older, by: leaf.Planned{Epoch: 7}, shards: []series.Shard{0}, refusal: &leaf.Failure{Lacks: &leaf.Lack{Mint: 150, Maxt: 200, Forgot: true}}},
		"without a plan":            {known: older, shards: []series.Shard{0}},
	} {
		t.Run(name, func(t *testing.T) {
			known := c.known
			cluster := Cluster{
				Self:      numbered(1),
				Placement: func() *placement.Placement { return known },
				View: func() plan.View {
					return plan.NewView(plan.Cluster{
						Placement: known, Self: numbered(1), Alive: func(placement.NodeID) bool { return true }, Gaps: []placement.Gap{gap},
					})
				},
				CatchUp: func(_ context.Context, from plan.Node, epoch uint64) (plan.View, error) {
					require.Equal(t, numbered(2), from.ID)
					require.Equal(t, uint64(8), epoch)
					if c.alone {
						return plan.View{}, errors.New("no answer")
					}
					known = newer
					return plan.View{}, nil
				},
			}
			sel := series.Selector{Mint: 150, Maxt: 300, Shards: shardSet(2, c.shards...)}
			err := cluster.holds(AskedBy(t.Context(), Asker{Node: numbered(2)}), c.by, &sel)
			if c.refusal == nil {
				require.NoError(t, err)
				return
			}
			var got *leaf.Failure
			require.ErrorAs(t, err, &got)
			require.True(t, got.Elsewhere)
			require.Equal(t, []any{c.refusal.Stale, c.refusal.Epoch, c.refusal.Lacks}, []any{got.Stale, got.Epoch, got.Lacks})
		})
	}
}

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
