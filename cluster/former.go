package cluster

import (
	"encoding/binary"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	handedOffKey = "handedoff"
)

// handedOff returns a function that looks up member.handedOff.
func handedOff(members []member) func(placement.NodeID) uint64 {
	return func(id placement.NodeID) uint64 {
		if i := slices.IndexFunc(members, func(m member) bool { return m.ID == id }); i >= 0 {
			return members[i].handedOff
		}
		return 0
	}
}

// HandOff asks the leader to release this node from the replicas that it has given up, if their present holders no longer
// depend on it. hasHints reports whether this node has buffered or dropped samples for another one.
//
// The node must follow the placement first (Follow). It then acknowledges no more writes to those shards, even after a
// restart, and the hints of all earlier writes are in its outbox. HandOff must not be called concurrently.
func (c *Cluster) HandOff(hasHints func(placement.NodeID) bool) error {
	p := c.Placement()
	if p == nil {
		return nil
	}
	f, former := p.FormerOf(c.Self())
	if !former || c.cache.followed.Load() < f.Since || c.numbers(handedOffKey)[c.Self()] >= f.Since ||
		slices.ContainsFunc(p.Successors(c.Self()), hasHints) {
		return nil
	}
	return c.pool.Publish(handedOffKey, binary.AppendUvarint(nil, f.Since))
}
