package usage

import (
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// follower is a node that applies no command unless the test tells it to.
type follower struct {
	*peerstest.Node
	counter *Counter
}

// newFollowers returns two nodes whose commands go to the state of a leader.
func newFollowers(leader *State) (nodes []*follower) {
	members := peerstest.Members(2)
	cluster := peerstest.New(&placement.Placement{Nodes: members})
	cluster.SetState(StateName, leader)

	for range members {
		n := &follower{Node: cluster.Add()}
		n.counter = NewCounter(Options{Peers: n, State: &State{}, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		nodes = append(nodes, n)
	}
	return nodes
}

func TestReportWaitsForCommittedCounts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader, up := &State{}, selectors.Read{Metric: "up"}
		nodes := newFollowers(leader)
		nodes[0].counter.Record(t.Context(), []selectors.Read{up})
		require.True(t, nodes[0].counter.commit(t.Context(), commitTimeout, true))
		for _, n := range nodes {
			_, _, complete := n.counter.gather(t.Context())
			require.False(t, complete, "the node does not catch up")
		}

		snapshot, err := leader.Snapshot()
		require.NoError(t, err)
		for _, n := range nodes {
			restored := make(chan error, 1)
			time.AfterFunc(time.Second, func() { restored <- n.counter.opts.State.Restore(snapshot) })
			all, _, complete := n.counter.gather(t.Context())
			require.NoError(t, <-restored)
			require.True(t, complete)
			require.EqualValues(t, 1, all.scopes[selectors.Everything].byRead[up].count)
		}
	})
}

func TestPreviewsAreNotCounted(t *testing.T) {
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(`browsed{__ignore_usage__=""} + {job="a", __ignore_usage__=""} + graphed`)
	require.NoError(t, err)
	counter := newFollowers(&State{})[0].counter
	counter.Record(t.Context(), selectors.Reads(expr))

	counted, _ := counter.uncommitted()
	require.Equal(t, []selectors.Read{{Metric: "graphed"}}, slices.Collect(maps.Keys(counted.scopes[selectors.Everything].byRead)))
}
