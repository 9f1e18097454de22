package gaps

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// restarted returns the state of a node that all the writers had confirmed when it stopped.
func restarted(writers ...placement.NodeID) state {
	s := saved{at: start.UnixMilli(), peers: map[placement.NodeID]peer{}}
	for _, id := range writers {
		s.peers[id] = peer{confirmed: s.at}
	}
	return newState(s)
}

func TestUnconfirmedHistory(t *testing.T) {
	present := []placement.Node{{ID: nodeA}, {ID: nodeB}}
	lost := []placement.Node{{ID: nodeA}, {ID: nodeB, State: placement.Lost}}
	st := restarted(nodeB)
	for i, step := range []struct {
		name        string
		nodes       []placement.Node
		heartbeat   func(placement.NodeID, time.Duration) peers.Heartbeat
		unconfirmed bool
	}{
		{"the writer is away after a restart", present, nil, true},
		{"it is back, with hints", present, behind, true},
		{"it has delivered them", present, beat, false},
		{"it goes away without hints", present, nil, false},
		{"it has hints, and publishes their age", present, behind, false},
		{"it goes away with them", present, nil, true},
		{"repair takes over", lost, nil, false},
	} {
		o := seen{now: time.Duration(i+1) * time.Minute, nodes: step.nodes}
		if step.heartbeat != nil {
			o.heard = []peers.Heartbeat{step.heartbeat(nodeB, o.now)}
		}
		before := st.history.unconfirmed
		changed := o.by(&st)
		require.Equal(t, step.unconfirmed, st.history.unconfirmed, step.name)
		require.True(t, changed || before == step.unconfirmed, step.name)
	}
}

func TestWriterThatJoinedDuringARestart(t *testing.T) {
	st := restarted(nodeB)
	nodes := []placement.Node{{ID: nodeA}, {ID: nodeB}, {ID: nodeC}}
	seen{now: time.Hour, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, time.Hour)}}.by(&st)
	require.True(t, st.history.unconfirmed)
	require.Equal(t, openFrom(back(0)), st.gaps(), "the gap that fails queries is no wider")
}

func TestOnlySharedShardsAreUnconfirmed(t *testing.T) {
	st := restarted(nodeB, nodeC)
	st.updated = start
	st.update(observation{
		now: start, self: nodeA, heartbeats: []peers.Heartbeat{beat(nodeB, 0)},
		placement: &placement.Placement{Epoch: 9, Nodes: []placement.Node{{ID: nodeA}, {ID: nodeB}, {ID: nodeC}}},
		writers:   map[placement.NodeID][]series.Shard{nodeB: {0, 1}, nodeC: {1, 2}},
	})
	require.Equal(t, history{unconfirmed: true, shards: []series.Shard{1, 2}}, st.history)
}
