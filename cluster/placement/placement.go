package placement

import (
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Limits of a placement, which also limit the memory that a decoder allocates.
const (
	MaxBits   = 14 // 16,384 shards
	MaxFactor = 16
	MaxNodes  = 4096
	maxName   = 256 // bytes of a node's name or zone
)

// Placement says which nodes hold each shard. It is immutable: a step returns a new one, which may share memory with
// the old one.
type Placement struct {
	Epoch  uint64
	Bits   uint8       // There are 1<<Bits shards.
	Factor int         // Replicas that each shard should have, if there are enough nodes.
	Nodes  []Node      // By ID.
	Shards [][]Replica // By shard: complete replicas sorted by ID, then the one that receives a copy.
	// Fence is the latest epoch that changed to which nodes a shard is written, or which of them count. A node that
	// knows it rejects writes with older placements.
	Fence uint64
	// Short has the shards for which fewer complete replicas than a quorum may have an acknowledged sample, and by how
	// many fewer. It is nil if there are none.
	Short map[series.Shard]uint8
	// Spread says for which shards IsSpread is true; nil means none. Each node computes it: it is neither replicated
	// with Raft nor encoded.
	Spread []bool

	// Forwarding is set once all nodes support it. From then on only complete replicas coordinate writes to a shard,
	// and other nodes forward to them. The remaining fields are zero without it.
	Forwarding bool
	// Former has the nodes that have given up replicas and may still have hints for them, sorted by ID.
	Former []Former
	// Removed is the latest epoch in which a node was removed. Its hints will not be delivered.
	Removed uint64
	// Layout is how the target arranges replicas.
	Layout Layout
	// target is what Target returns. It is nil with the layout Scattered, whose target is computed on demand.
	target [][]NodeID
}

// Replica is a replica of a shard.
type Replica struct {
	Node    NodeID
	Filling bool
	// For is the node whose replica a filling one replaces; zero if it is an additional one.
	For NodeID
	// Since is the epoch in which a filling replica started. A node may miss epochs; without Since it could mistake an
	// earlier copy of the shard for the present one.
	Since uint64
}

// Replicas returns the complete replicas of a shard, and the one that receives a copy, if any. The caller must not
// change them.
func (p *Placement) Replicas(s series.Shard) (whole []Replica, filling *Replica) {
	all := p.Shards[s]
	if n := len(all); n > 0 && all[n-1].Filling {
		return all[:n-1], &all[n-1]
	}
	return all, nil
}

// Holds reports whether the node has a replica of the shard, complete or not.
func (p *Placement) Holds(s series.Shard, id NodeID) bool {
	return slices.ContainsFunc(p.Shards[s], func(r Replica) bool { return r.Node == id })
}

// Overlapping returns the shards of the placement that share series with one of 1<<bits shards.
func (p *Placement) Overlapping(s series.Shard, bits uint8) (all []series.Shard) {
	first, last := s.Fingerprints(bits)
	for n := int(first.Shard(p.Bits)); n <= int(last.Shard(p.Bits)); n++ {
		all = append(all, series.Shard(n))
	}
	return all
}

// Quorum returns how many complete replicas must have stored a sample before it is acknowledged.
func (p *Placement) Quorum(s series.Shard) int {
	whole, _ := p.Replicas(s)
	return QuorumOf(len(whole))
}

// QuorumOf returns the quorum for a number of complete replicas.
func QuorumOf(whole int) int { return whole/2 + 1 }

// Held returns how many complete replicas have each acknowledged sample, at least: a quorum, unless replicas were
// removed since.
func (p *Placement) Held(s series.Shard) int { return p.Quorum(s) - int(p.Short[s]) }

// Enough returns how many complete replicas have together all acknowledged samples, whichever they are and whatever
// each of them lacks. Sometimes fewer do: see Suffice.
func (p *Placement) Enough(s series.Shard) int {
	whole, _ := p.Replicas(s)
	return len(whole) - p.Held(s) + 1
}

// placeable returns the number of active nodes.
func (p *Placement) placeable() int {
	n := 0
	for i := range p.Nodes {
		if p.Nodes[i].State == Active {
			n++
		}
	}
	return n
}

// wanted returns how many replicas each shard should have with the present nodes.
func (p *Placement) wanted() int { return min(p.Factor, p.placeable()) }

// Validate returns an error if the placement is invalid.
func (p *Placement) Validate() error {
	if err := p.validateFrame(); err != nil {
		return err
	}
	for s := range p.Shards {
		if err := p.validateShard(series.Shard(s)); err != nil {
			return fmt.Errorf("shard %d: %w", s, err)
		}
	}
	for s, n := range p.Short {
		if int(s) >= len(p.Shards) || n == 0 || int(n) >= p.Quorum(s) {
			return fmt.Errorf("shard %d lacks %d acknowledgements", s, n)
		}
	}
	if err := p.validateTarget(); err != nil {
		return err
	}
	return p.validateForwarding()
}

// validateFrame validates everything except the replicas.
func (p *Placement) validateFrame() error {
	if p.Bits > MaxBits || len(p.Shards) != 1<<p.Bits {
		return fmt.Errorf("%d shards for %d bits", len(p.Shards), p.Bits)
	}
	if p.Factor < 1 || p.Factor > MaxFactor {
		return fmt.Errorf("the replication factor is %d: must be from 1 to %d", p.Factor, MaxFactor)
	}
	if p.Fence > p.Epoch {
		return fmt.Errorf("the fence is epoch %d, which is in the future", p.Fence)
	}
	if len(p.Nodes) == 0 || len(p.Nodes) > MaxNodes {
		return fmt.Errorf("there are %d nodes: must be from 1 to %d", len(p.Nodes), MaxNodes)
	}
	for i := range p.Nodes {
		if err := p.Nodes[i].validate(); err != nil {
			return err
		}
		if i > 0 && p.Nodes[i-1].ID.Compare(p.Nodes[i].ID) >= 0 {
			return errors.New("nodes out of order")
		}
	}
	return nil
}

func (n *Node) validate() error {
	switch {
	case n.ID == NodeID{}:
		return errors.New("node without ID")
	case n.Weight < 1 || n.Weight > maxWeight:
		return fmt.Errorf("node %s has weight %d: must be from 1 to %d", n.ID, n.Weight, maxWeight)
	case n.State > Lost:
		return fmt.Errorf("node %s: %s", n.ID, n.State)
	case len(n.Name) > maxName || len(n.Zone) > maxName:
		return fmt.Errorf("node %s: name or zone is longer than %d bytes", n.ID, maxName)
	}
	return nil
}

func (p *Placement) validateShard(s series.Shard) error {
	whole, filling := p.Replicas(s)
	if len(whole) == 0 {
		return errors.New("no complete replica")
	}
	if len(whole) > MaxFactor {
		return fmt.Errorf("%d replicas", len(whole))
	}
	for i, r := range whole {
		switch _, known := p.node(r.Node); {
		case !known:
			return fmt.Errorf("replica on the unknown node %s", r.Node)
		case r.Filling || r.For != NodeID{} || r.Since != 0:
			return errors.New("more than one replica is being copied")
		case i > 0 && whole[i-1].Node.Compare(r.Node) >= 0:
			return errors.New("replicas out of order")
		}
	}
	if filling == nil {
		return nil
	}
	isWhole := func(id NodeID) bool {
		return slices.ContainsFunc(whole, func(r Replica) bool { return r.Node == id })
	}
	if _, known := p.node(filling.Node); !known || isWhole(filling.Node) {
		return fmt.Errorf("node %s can't receive a copy", filling.Node)
	}
	if filling.Since > p.Epoch {
		return fmt.Errorf("node %s receives a copy since epoch %d, which is in the future", filling.Node, filling.Since)
	}
	if filling.For != (NodeID{}) && !isWhole(filling.For) {
		return fmt.Errorf("a new replica is to replace that of %s, which has none", filling.For)
	}
	return nil
}

// step returns a copy with the next epoch, which may be changed. The copy shares the replicas of a shard until
// setShard.
func (p *Placement) step() *Placement {
	next := *p
	next.Epoch++
	next.Nodes = slices.Clone(p.Nodes)
	next.Shards = slices.Clone(p.Shards)
	next.Short = maps.Clone(p.Short)
	next.Former = slices.Clone(p.Former)
	next.Spread = nil
	return &next
}

// hold records how many complete replicas of a shard have the samples that were acknowledged before its replicas
// changed. More than a quorum counts as a quorum.
func (p *Placement) hold(s series.Shard, held int) {
	quorum := p.Quorum(s)
	short := quorum - max(1, min(held, quorum))
	if delete(p.Short, s); short > 0 {
		if p.Short == nil {
			p.Short = map[series.Shard]uint8{}
		}
		p.Short[s] = uint8(short)
	}
	if len(p.Short) == 0 {
		p.Short = nil
	}
}

// setShard replaces the replicas of a shard, and sorts them.
func (p *Placement) setShard(s series.Shard, whole []NodeID, filling *Replica) {
	slices.SortFunc(whole, NodeID.Compare)
	all := make([]Replica, 0, len(whole)+1)
	for _, id := range whole {
		all = append(all, Replica{Node: id})
	}
	if filling != nil {
		all = append(all, *filling)
	}
	p.Shards[s] = all
}

// wholeIDs returns the nodes with complete replicas, except one.
func (p *Placement) wholeIDs(s series.Shard, without NodeID) []NodeID {
	whole, _ := p.Replicas(s)
	ids := make([]NodeID, 0, len(whole)+1)
	for _, r := range whole {
		if r.Node != without {
			ids = append(ids, r.Node)
		}
	}
	return ids
}

// BitsFor returns the Bits for a number of shards, which must be a power of two.
func BitsFor(shards int) (uint8, error) {
	if shards < 1 || shards > 1<<MaxBits || shards&(shards-1) != 0 {
		return 0, fmt.Errorf("%d shards: must be a power of two up to %d", shards, 1<<MaxBits)
	}
	return uint8(bits.TrailingZeros(uint(shards))), nil
}
