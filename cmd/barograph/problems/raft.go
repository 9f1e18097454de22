package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/consensus"
)

// raftStateFailed is the problem of a node whose Raft group has halted. Text: the state and the error, in two lines.
const raftStateFailed = "raft-state-failed"

// WatchRaft adds the problem of a replicated state that has failed.
func (m *Monitor) WatchRaft(g *consensus.Group) { m.raft.Store(g) }

func (m *Monitor) raftConditions() []Condition {
	g := m.raft.Load()
	if g == nil || g.Halted() == nil {
		return nil
	}
	return []Condition{{ID: raftStateFailed, Text: g.Halted().State + "\n" + g.Halted().Error()}}
}

func isHalted(n cluster.NodeStatus) bool {
	return n.Health == "alive" && slices.ContainsFunc(n.Conditions, func(c Condition) bool { return c.ID == raftStateFailed })
}

func describeRaftStateFailed(l *list, n *cluster.NodeStatus, c Condition) Problem {
	state, cause, _ := strings.Cut(c.Text, "\n")
	p := Problem{
		Text: fmt.Sprintf("%s has stopped applying the Raft log: %s. It evaluates no rules. Writes and queries continue.", n.Name, cause),
		Mend: "Report this bug with the node's log. A release that fixes it continues without any loss. ",
	}

	margin := 0 // of the voters that work
	for _, other := range l.Status.Nodes {
		switch {
		case !other.Voter:
		case other.Health == "alive" && !isHalted(other):
			margin++
		default:
			margin--
		}
	}
	if margin > 0 {
		p.Mend += "The other nodes still have a quorum, so restart this one, and replace it if the problem returns."
		return p
	}
	p.Mend += l.throughAdmin("To continue now, reset the state. This command says what would be lost")
	p.Command = l.clusterCommand("recover", "--reset-state="+Quote(state))
	return p
}
