package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Errors of steps.
var (
	ErrUnknownNode = errors.New("no such node")
	ErrLastReplica = errors.New("the node has the only replica of a shard")
)

// Bootstrap returns the first placement of a cluster. All replicas are complete: nothing was written yet, or there is only
// one node, which has everything.
func Bootstrap(bits uint8, factor int, nodes []Node) (*Placement, error) {
	return bootstrap(&Placement{Bits: bits, Factor: factor}, nodes)
}

// BootstrapGrouped is Bootstrap for nodes that all support forwarding and the grouped layout.
func BootstrapGrouped(bits uint8, factor int, nodes []Node) (*Placement, error) {
	return bootstrap(&Placement{Bits: bits, Factor: factor, Forwarding: true, Layout: Grouped}, nodes)
}

func bootstrap(p *Placement, nodes []Node) (*Placement, error) {
	p.Epoch, p.Nodes = 1, slices.Clone(nodes)
	bits := p.Bits
	if bits > MaxBits {
		return nil, fmt.Errorf("create the first placement: %d bits of shards, more than %d", bits, MaxBits)
	}
	slices.SortFunc(p.Nodes, func(a, b Node) int { return a.ID.Compare(b.ID) })
	p.Shards = make([][]Replica, 1<<bits)
	if err := p.validateFrame(); err != nil {
		return nil, fmt.Errorf("create the first placement: %w", err)
	}
	p.retarget()
	for s, ids := range p.Target() {
		p.setShard(series.Shard(s), slices.Clone(ids), nil)
	}
	if err := p.Validate(); err != nil { // There is no active node.
		return nil, fmt.Errorf("create the first placement: %w", err)
	}
	return p, nil
}

// Join adds a node, or changes its state, name, zone or weight. If nothing changes, it returns p itself.
func (p *Placement) Join(n Node) (*Placement, error) {
	n.State = Active
	if err := n.validate(); err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	i, known := p.node(n.ID)
	if known && p.Nodes[i] == n {
		return p, nil
	}
	if !known && len(p.Nodes) == MaxNodes {
		return nil, fmt.Errorf("join: the cluster has %d nodes, which is the maximum", MaxNodes)
	}
	next := p.step()
	if known {
		if next.Nodes[i].Zone != n.Zone { // Replicas that could acknowledge a write with the old zones may not be able to with the new ones.
			next.Fence = next.Epoch
		}
		next.Nodes[i] = n
	} else {
		next.Nodes = slices.Insert(next.Nodes, i, n)
	}
	next.retargetAfter(p)
	return next, nil
}

// Drain returns the placement in which all shards of a node are to move to other nodes.
func (p *Placement) Drain(id NodeID) (*Placement, error) { return p.setState(id, Draining) }

// Lose returns the placement in which other nodes are to replace a node that was unreachable for long. Nobody waits any
// more for samples that it may have buffered. Its writes are rejected until it knows this placement.
func (p *Placement) Lose(id NodeID) (*Placement, error) { return p.setState(id, Lost) }

func (p *Placement) setState(id NodeID, s State) (*Placement, error) {
	i, known := p.node(id)
	if !known {
		return nil, fmt.Errorf("%w: %s", ErrUnknownNode, id)
	}
	if p.Nodes[i].State == s {
		return p, nil
	}
	next := p.step()
	if next.Nodes[i].State = s; s == Lost {
		next.Fence = next.Epoch
	}
	next.retargetAfter(p)
	return next, nil
}

// rebootstrapEpochs is more than a cluster ever uses.
const rebootstrapEpochs = 1 << 32

// Rebootstrap returns the first placement after the Raft group was replaced. The lost voters may have decided on later
// placements than p, so the epoch increases by so much that those are older. Writes with them are rejected.
func (p *Placement) Rebootstrap() *Placement {
	next := p.step()
	next.Epoch += rebootstrapEpochs
	next.Fence = next.Epoch
	return next
}

// SetFactor changes how many replicas each shard should have.
func (p *Placement) SetFactor(factor int) (*Placement, error) {
	if factor < 1 || factor > MaxFactor {
		return nil, fmt.Errorf("the replication factor is %d: must be from 1 to %d", factor, MaxFactor)
	}
	if factor == p.Factor {
		return p, nil
	}
	next := p.step()
	next.Factor = factor
	next.retargetAfter(p)
	return next, nil
}

// Remove removes a node and its replicas. If it has the only complete replica of a shard, the error is ErrLastReplica.
// With force, such shards start empty on other nodes.
func (p *Placement) Remove(id NodeID, force bool) (*Placement, error) {
	i, known := p.node(id)
	if !known {
		return nil, fmt.Errorf("%w: %s", ErrUnknownNode, id)
	}
	if len(p.Nodes) == 1 {
		return nil, fmt.Errorf("remove %s: %w", id, ErrLastReplica)
	}
	next := p.step()
	next.Fence = next.Epoch
	next.Nodes = slices.Delete(next.Nodes, i, i+1)
	if p.Forwarding {
		next.Removed = next.Epoch
		next.dropFormer(func(f Former) bool { return f.Node == id })
	}
	var bare []series.Shard
	for s := range next.Shards {
		s := series.Shard(s)
		if !p.Holds(s, id) {
			continue
		}
		whole, filling := p.wholeIDs(s, id), p.fillingWithout(s, id)
		if len(whole) == 0 {
			bare = append(bare, s)
			delete(next.Short, s)
			continue
		}
		held := p.Held(s)
		if before, _ := p.Replicas(s); len(whole) < len(before) {
			held--
		}
		if filling != nil && !p.mayGoOn(s, id, filling, held) {
			filling = nil
		}
		next.setShard(s, whole, filling)
		next.hold(s, held)
	}
	next.retargetAfter(p)
	if len(bare) > 0 {
		if !force {
			return nil, fmt.Errorf("remove %s: %w: %d shards, the first is %d", id, ErrLastReplica, len(bare), bare[0])
		}
		target := next.Target()
		for _, s := range bare {
			ids := slices.Clone(target[s])
			if len(ids) == 0 { // There is no active node.
				ids = []NodeID{next.Nodes[int(s)%len(next.Nodes)].ID}
			}
			next.setShard(s, ids, nil)
		}
	}
	return next, nil
}

// mayGoOn reports whether the copy of a shard can continue when another node is removed. Each sample from before is on
// held of the remaining replicas. The new replica may lack samples that were written since its copy started, and relies
// on the others for them. If too few of the others would have them once the copy is complete, it must start again.
func (p *Placement) mayGoOn(s series.Shard, removed NodeID, filling *Replica, held int) bool {
	whole, before := p.Replicas(s)
	then := len(whole) // complete replicas after the copy, without the removal
	if (before.For == NodeID{}) {
		then++
	}
	since := QuorumOf(then)
	if removed != before.For {
		then--
		since--
	}
	copied := held
	if (filling.For == NodeID{}) {
		copied++
	}
	return held >= 1 && since >= min(copied, QuorumOf(then))
}

// fillingWithout returns the replica that receives a copy after a node was removed, or nil if it was on that node.
func (p *Placement) fillingWithout(s series.Shard, id NodeID) *Replica {
	_, filling := p.Replicas(s)
	if filling == nil || filling.Node == id {
		return nil
	}
	left := *filling
	if left.For == id {
		left.For = NodeID{}
	}
	return &left
}

// Filled returns the placement in which the node's replicas of these shards are complete, and have replaced the ones
// that they were to replace.
func (p *Placement) Filled(id NodeID, shards ...series.Shard) (*Placement, error) {
	next := p.step()
	for _, s := range shards {
		if int(s) >= len(p.Shards) {
			return nil, fmt.Errorf("there is no shard %d", s)
		}
		_, filling := next.Replicas(s)
		if filling == nil || filling.Node != id {
			return nil, fmt.Errorf("shard %d: %s receives no copy in epoch %d", s, id, p.Epoch)
		}
		held := next.Held(s)
		if (filling.For == NodeID{}) {
			held++
		} else {
			next.retire(s, filling.For)
		}
		next.setShard(s, append(p.wholeIDs(s, filling.For), id), nil)
		next.hold(s, held)
	}
	return next, nil
}

// Sound returns the placement without Short shards. It may only be used when no replica lacks samples.
func (p *Placement) Sound() *Placement {
	if len(p.Short) == 0 {
		return p
	}
	next := p.step()
	next.Short = nil
	return next
}

// Holding counts the replicas of a node, and how many of them still receive a copy.
func (p *Placement) Holding(id NodeID) (all, filling int) {
	for _, replicas := range p.Shards {
		for _, r := range replicas {
			if r.Node == id {
				all++
				if r.Filling {
					filling++
				}
			}
		}
	}
	return all, filling
}
