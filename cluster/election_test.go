package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// earlyElection is the time in which calm nodes replace a dead leader. Raft's own timer mostly takes longer.
const earlyElection = 3500 * time.Millisecond

// electorate is a cluster in which all nodes vote.
type electorate struct {
	*fleet
	registries map[placement.NodeID]*prometheus.Registry
}

func newElectorate(t *testing.T, voters int) *electorate {
	e := &electorate{fleet: newFleet(t), registries: map[placement.NodeID]*prometheus.Registry{}}
	e.edit = func(o *cluster.Options) {
		e.registries[o.Node.ID] = prometheus.NewRegistry()
		o.BootstrapExpect, o.Registerer = voters, e.registries[o.Node.ID]
	}
	for i := 1; i <= voters; i++ {
		e.start(i, 1)
		time.Sleep(70 * time.Millisecond) // Otherwise the probes of all nodes would be in step.
	}
	e.eventually(time.Minute, "all nodes vote", func() bool { return e.agreed(voters) && e.voters(1) == voters })
	return e
}

// leader returns the running node that considers itself the leader, or 0.
func (e *electorate) leader() int {
	for i, n := range e.nodes {
		if id, _ := n.Leader(); id == nodeID(i) {
			return i
		}
	}
	return 0
}

// term returns the highest Raft term of the running nodes.
func (e *electorate) term() (term int) {
	for i := range e.nodes {
		families, err := e.registries[nodeID(i)].Gather()
		require.NoError(e.t, err)
		for _, family := range families {
			if family.GetName() == "barograph_consensus_term" {
				term = max(term, int(family.GetMetric()[0].GetGauge().GetValue()))
			}
		}
	}
	require.Positive(e.t, term)
	return term
}

// replaceLeader kills the leader, and returns how long it took until there was another one, and how many elections.
func (e *electorate) replaceLeader() (took time.Duration, elections int) {
	term, died := e.term(), time.Now()
	leader := e.leader()
	e.net.Kill(fmt.Sprint("host", leader))

	// The killed node takes seconds to give up announcing that it leaves, so it is stopped afterwards.
	dead := e.nodes[leader]
	delete(e.nodes, leader)
	defer func() {
		dead.cancel()
		<-dead.ended
	}()

	e.eventually(time.Minute, "another node leads", func() bool { return e.leader() != 0 })
	return time.Since(died), e.term() - term
}

func TestDeadLeaderIsReplacedEarly(t *testing.T) {
	const rounds = 10
	for _, voters := range []int{3, 5} {
		early := 0
		for range rounds {
			bubble.Test(t, func(t *testing.T) {
				e := newElectorate(t, voters)
				time.Sleep(5 * time.Second)
				if took, elections := e.replaceLeader(); took <= earlyElection && elections == 1 {
					early++
				}
			})
		}

		// Raft's own timer can still make two followers candidates at the same moment, though rarely.
		require.GreaterOrEqual(t, early, rounds-2, "%d voters", voters)
	}
}

func TestProposalDoesNotOutwaitAFrozenLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e := newElectorate(t, 3)
		time.Sleep(5 * time.Second)
		leader := e.leader()
		follower := e.nodes[leader%3+1]
		e.net.Pause(fmt.Sprint("host", leader))
		defer e.net.Resume(fmt.Sprint("host", leader))

		// The follower can't have missed the leader yet, and its request would time out only seconds after the election.
		time.Sleep(900 * time.Millisecond)
		ended := make(chan error, 1)
		go func() { ended <- follower.Drain(t.Context(), nodeOf(leader).Name) }()

		e.eventually(time.Minute, "the follower has a new leader", func() bool {
			id, led := follower.Leader()
			return led && id != nodeID(leader) && !follower.Alive(nodeID(leader))
		})
		time.Sleep(100 * time.Millisecond)
		require.Len(t, ended, 1)
	})
}

func TestLeaderWithoutGossipKeepsItsTerm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e := newElectorate(t, 3)
		leader, term := e.leader(), e.term()
		follower := e.nodes[leader%3+1]
		filter := func(firewall simnet.Firewall) {
			for i := range e.nodes {
				if i != leader {
					e.net.Filter(fmt.Sprint("host", leader), fmt.Sprint("host", i), firewall)
					e.net.Filter(fmt.Sprint("host", i), fmt.Sprint("host", leader), firewall)
				}
			}
		}

		// The leader's gossip comes and goes, as that of a flapping node does.
		for range 3 {
			filter(simnet.Firewall{Port: 11015, UDP: true})
			e.eventually(time.Minute, "gossip loses the leader", func() bool { return !follower.Alive(nodeID(leader)) })
			time.Sleep(20 * time.Second)
			filter(simnet.Firewall{})
			e.eventually(time.Minute, "gossip finds the leader", func() bool { return follower.Alive(nodeID(leader)) })
		}

		require.Equal(t, term, e.term())
		require.Equal(t, leader, e.leader())
	})
}

// Nodes that are short of CPU leave the election to Raft's own timer, which is random.
func TestDelayedNodesElectNoEarlier(t *testing.T) {
	const maxRounds = 20
	var longest time.Duration
	for round := 0; round < maxRounds && longest <= earlyElection; round++ {
		bubble.Test(t, func(t *testing.T) {
			e := newElectorate(t, 3)
			for i := range e.nodes {
				e.delayGossip(i)
			}
			time.Sleep(5 * time.Second)
			e.eventually(time.Minute, "the nodes have a leader", func() bool { return e.agreed(3) })

			if took, elections := e.replaceLeader(); elections == 1 {
				longest = max(longest, took)
			}
		})
	}
	require.Greater(t, longest, earlyElection)
}
