package usage

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// follower is one of two nodes that apply no command unless the test tells them to.
type follower struct {
	peers.Peers
	id      placement.NodeID
	other   *follower
	leader  *State
	counter *Counter
}

func (f *follower) Self() placement.NodeID       { return f.id }
func (*follower) Alive(placement.NodeID) bool    { return true }
func (*follower) AllSupport(uint8) bool          { return true }
func (*follower) Handle(rpc.Method, rpc.Handler) {}

func (f *follower) Placement() *placement.Placement {
	return &placement.Placement{Nodes: []placement.Node{{ID: f.id}, {ID: f.other.id}}}
}

func (f *follower) Propose(_ context.Context, _ string, command []byte) ([]byte, error) {
	return f.leader.Apply(command), nil
}

func (f *follower) Call(ctx context.Context, _ placement.NodeID, _ string, request []byte) ([]byte, error) {
	return f.other.counter.serveRecent(ctx, rpc.Identity{}, request)
}

func TestReportWaitsForCommittedCounts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader, up := &State{}, selectors.Read{Metric: "up"}
		nodes := []*follower{{id: placement.NodeID{1}}, {id: placement.NodeID{2}}}
		for i, n := range nodes {
			n.other, n.leader = nodes[1-i], leader
			n.counter = NewCounter(Options{Peers: n, State: &State{}, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		}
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
