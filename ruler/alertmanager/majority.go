package alertmanager

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// FileSetting is the name under which a node publishes the digest of its configuration, or zero if it has none.
const FileSetting = "--alertmanager.config.file"

// ballotOf returns a digest as a number, or zero if it is empty.
func ballotOf(digest string) uint64 {
	value, _ := strconv.ParseUint(digest, 16, 64)
	return value
}

// publishDigest casts this node's vote. After a failed reload, that is still for the last valid configuration.
func (a *Alertmanager) publishDigest() {
	a.changing.Lock()
	defer a.changing.Unlock()
	if !a.attached.Load() {
		return
	}
	if err := a.cluster.Settings.Publish(map[string]uint64{FileSetting: ballotOf(a.ConfigDigest())}); err != nil {
		a.opts.Logger.Error("Could not publish the digest of the configuration of Alertmanager; the next reload tries again", "err", err)
	}
}

// majority is the result of the vote on the configuration, as one node sees it.
type majority struct {
	// ballots leaves out the nodes that are known to have no configuration.
	ballots     vote.Ballots
	own, winner uint64
}

// countVotes returns the current result.
//
// The configuration in force is the one that the dispatcher records in its steps. The state has no record between two terms, so each
// node remembers the last one.
func (a *Alertmanager) countVotes(s *setup) majority {
	if recorded := ballotOf(a.client.Dispatcher().Config); recorded != 0 {
		a.inForce.Store(recorded)
	}

	m := majority{ballots: a.cluster.Settings.Tally().Ballots(FileSetting).Voters()}
	if s.config != nil {
		m.own = ballotOf(s.config.digest)
	}
	for i := range m.ballots {
		if b := &m.ballots[i]; b.ID == a.cluster.Peers.Self() { // A reload may not have been published yet.
			b.Known, b.Value = true, m.own
		}
	}
	m.winner = m.ballots.Winner(cmp.Or(a.inForce.Load(), m.ballots.Commonest(), m.own))
	return m
}

// outvoted reports whether this node is in the minority.
func (m majority) outvoted() bool { return m.own != 0 && m.own != m.winner }

// hasSupporter reports whether a living node is known to have the winner.
func (m majority) hasSupporter() bool {
	return slices.ContainsFunc(m.ballots, func(b vote.Ballot) bool { return b.Alive && b.Value == m.winner })
}

// hasSuccessor reports whether a living node has the winner, or may have it.
func (m majority) hasSuccessor() bool {
	return slices.ContainsFunc(m.ballots, func(b vote.Ballot) bool { return b.Alive && (b.Value == m.winner || !b.Known) })
}

// differs reports whether a node is known to have another configuration than this one.
func (m majority) differs(id placement.NodeID) bool {
	return slices.ContainsFunc(m.ballots, func(b vote.Ballot) bool { return b.ID == id && b.Known && b.Value != m.own })
}

// isUnanimous reports whether all published digests equal this node's.
func (m majority) isUnanimous() bool {
	return !slices.ContainsFunc(m.ballots, func(b vote.Ballot) bool { return b.Known && b.Value != m.own })
}

// includes reports whether the dispatcher is known to have the winner.
func (m majority) includes(d state.Dispatcher) bool {
	return slices.ContainsFunc(m.ballots, func(b vote.Ballot) bool { return b.Value == m.winner && b.ID.String() == d.Node })
}
