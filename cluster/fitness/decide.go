package fitness

import (
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// State says whether a node is fit, or why it is not. Nodes publish it as one byte, and take an unknown one for unfit.
type State byte

// The states of a node.
const (
	Fit State = iota
	Full
	Stalled
	Recovering
	Disconnected
	Reconnecting
)

// recoveryTime is how long a disk must be healthy before its node is fit again, so that work does not move back and forth.
const recoveryTime = time.Minute

// String describes the state as a clause about the node.
func (s State) String() string {
	switch s {
	case Fit:
		return "its disk is healthy"
	case Full:
		return "its disk is full"
	case Stalled:
		return "its disk has stalled"
	case Recovering:
		return "its disk was full or stalled less than a minute ago"
	case Disconnected:
		return "its connections with other nodes fail"
	case Reconnecting:
		return "its connections with other nodes failed less than a minute ago"
	}
	return "it is unfit"
}

// history is what a node remembers of its disk.
type history struct{ lastSick time.Time }

// observe returns the state of a node, given the present condition of its disk.
func (h *history) observe(now time.Time, stalled, full bool) State {
	switch {
	case stalled:
		h.lastSick = now
		return Stalled
	case full:
		h.lastSick = now
		return Full
	case now.Sub(h.lastSick) < recoveryTime:
		return Recovering
	}
	return Fit
}

// nodeSet reports whether a node is in a set.
type nodeSet func(placement.NodeID) bool

// hasQuorum reports whether the set has a majority of the voters.
func (has nodeSet) hasQuorum(servers []consensus.Server) bool {
	voters, present := 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		if has(s.ID) {
			present++
		}
	}
	return present > voters/2
}

// canWrite reports whether the set can acknowledge writes to all shards.
func (has nodeSet) canWrite(p *placement.Placement) bool {
	for i := range p.Shards {
		if !p.CanAcknowledge(series.Shard(i), has) {
			return false
		}
	}
	return true
}

// canReplace reports whether the set can write and read all shards of a node.
func (has nodeSet) canReplace(p *placement.Placement, node placement.NodeID) bool {
	for i := range p.Shards {
		shard := series.Shard(i)
		if !p.Holds(shard, node) {
			continue
		}
		if !p.CanAcknowledge(shard, has) || !p.Suffice(shard, has) {
			return false
		}
	}
	return true
}
