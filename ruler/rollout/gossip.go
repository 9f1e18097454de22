package rollout

import (
	"encoding/binary"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

// gossipKey has the fields of a Set in big-endian order. Later releases may append more.
const gossipKey = "rules.files"

// Gossip exchanges the Sets of the nodes.
type Gossip struct {
	Peers peers.Peers
}

// Publish replaces the Set of this node.
func (g Gossip) Publish(s Set) error {
	value := binary.BigEndian.AppendUint64(nil, s.Names)
	return g.Peers.Publish(gossipKey, binary.BigEndian.AppendUint64(value, s.Texts))
}

// Nodes returns all members, including this node. There are none until it has joined its cluster.
func (g Gossip) Nodes() []Node {
	p := g.Peers.Placement()
	if p == nil {
		return nil
	}

	published := map[placement.NodeID]*Set{}
	for _, entry := range g.Peers.Published(gossipKey) {
		var s Set
		if _, err := binary.Decode(entry.Value, binary.BigEndian, &s); err == nil {
			published[entry.Node] = &s
		}
	}

	nodes := make([]Node, len(p.Nodes))
	for i, n := range p.Nodes {
		nodes[i] = Node{ID: n.ID.String(), Name: n.Name, Alive: g.Peers.Alive(n.ID), Files: published[n.ID]}
	}
	return nodes
}
