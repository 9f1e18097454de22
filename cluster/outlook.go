package cluster

import (
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// outlook is what follows from a placement and the health of its nodes.
type outlook struct {
	placement *placement.Placement
	alive     []bool // By index of the node in the placement.

	moving, left                 []placement.Move
	thin, unwritable, unreadable int
	regroupHelps                 bool
	nodes                        map[placement.NodeID]Needs
	zones                        []ZoneStatus // Empty if there is only one.
}

// outlook returns the present outlook. It is needed every few seconds and rarely changes, so the last one is cached.
func (c *Cluster) outlook(p *placement.Placement) *outlook {
	alive := make([]bool, len(p.Nodes))
	for i := range p.Nodes {
		alive[i] = c.Alive(p.Nodes[i].ID)
	}
	if o := c.lastOutlook.Load(); o != nil && o.placement == p && slices.Equal(o.alive, alive) {
		return o
	}
	o := newOutlook(p, alive)
	c.lastOutlook.Store(o)
	return o
}

func newOutlook(p *placement.Placement, alive []bool) *outlook {
	o := &outlook{placement: p, alive: alive, moving: p.Moves(), left: p.Left(), regroupHelps: regroupHelps(p)}
	living := map[placement.NodeID]bool{}
	for i := range p.Nodes {
		living[p.Nodes[i].ID] = alive[i]
	}
	isAlive := func(id placement.NodeID) bool { return living[id] }
	o.count(isAlive)
	o.addNeeds(isAlive)
	return o
}

// count counts shards that lack living replicas.
func (o *outlook) count(alive func(placement.NodeID) bool) {
	p := o.placement
	for i := range p.Shards {
		shard, living := series.Shard(i), 0
		whole, _ := p.Replicas(shard)
		for _, r := range whole {
			if alive(r.Node) {
				living++
			}
		}
		if living < min(p.Factor, len(p.Nodes)) {
			o.thin++
		}
		if !p.CanAcknowledge(shard, alive) {
			o.unwritable++
		}
		if !p.Suffice(shard, alive) {
			o.unreadable++
		}
	}
}

// addNeeds finds the nodes and zones that must not be lost now, because a shard would become unwritable or unreadable.
func (o *outlook) addNeeds(alive func(placement.NodeID) bool) {
	p := o.placement
	nodes, zones := map[placement.NodeID]*Needs{}, map[string]*Needs{}
	zoneOf := map[placement.NodeID]string{}
	for _, n := range p.Nodes {
		nodes[n.ID], zones[n.Zone], zoneOf[n.ID] = &Needs{}, &Needs{}, n.Zone
	}
	for i := range p.Shards {
		shard := series.Shard(i)
		writable, readable := p.CanAcknowledge(shard, alive), p.Suffice(shard, alive)
		without := func(n *Needs, lost func(placement.NodeID) bool) {
			rest := func(id placement.NodeID) bool { return alive(id) && !lost(id) }
			n.NeededToWrite = n.NeededToWrite || writable && !p.CanAcknowledge(shard, rest)
			n.NeededToRead = n.NeededToRead || readable && !p.Suffice(shard, rest)
		}
		whole, _ := p.Replicas(shard)
		for _, r := range whole {
			if alive(r.Node) {
				without(nodes[r.Node], func(id placement.NodeID) bool { return id == r.Node })
				without(zones[zoneOf[r.Node]], func(id placement.NodeID) bool { return zoneOf[id] == zoneOf[r.Node] })
			}
		}
	}
	o.nodes = make(map[placement.NodeID]Needs, len(nodes))
	for id, n := range nodes {
		o.nodes[id] = *n
	}
	if len(zones) < 2 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		o.zones = append(o.zones, ZoneStatus{Name: name, Needs: *zones[name]})
	}
}

// shards sets the fields of a Status about all shards.
func (o *outlook) shards(s *Status) {
	p := o.placement
	s.Epoch, s.Shards, s.ReplicationFactor = p.Epoch, len(p.Shards), p.Factor
	s.Moving, s.Waiting = len(o.moving), len(o.left)
	s.Thin, s.Unwritable, s.Unreadable = o.thin, o.unwritable, o.unreadable
	s.Layout, s.RegroupRecommended = p.Layout.String(), o.regroupHelps
	s.Zones = slices.Clone(o.zones)
}

// addTo sets the fields of each NodeStatus that depend on the placement.
func (o *outlook) addTo(nodes map[placement.NodeID]*NodeStatus) {
	for id, needs := range o.nodes {
		nodes[id].Needs = needs
	}
	for _, m := range o.left {
		if n := nodes[m.To]; n != nil {
			n.Waiting++
		}
	}
	for _, m := range slices.Concat(o.moving, o.left) {
		if n := nodes[m.For]; n != nil {
			n.Leaving++
		}
	}
}
