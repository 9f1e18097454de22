package plan

import (
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// View is what the planner knows of the nodes at some moment. It never changes, and serves any number of queries.
type View struct {
	Epoch uint64
	Self  Node
	// layout is nil if this is the only node.
	layout *layout
	stamp  uint64
	own    uint64
}

// Single returns the view of a node without a cluster.
func Single(self Node) View { return View{Self: self} }

// Standalone reports whether this is the only node.
func (v View) Standalone() bool { return v.layout == nil }

// Upgraded reports whether this is a cluster in which all nodes merge replicas for others, and report their gaps and
// placement with their changes.
func (v View) Upgraded() bool {
	return v.layout != nil && v.layout.placement.Forwarding
}

// Nodes returns the nodes that can be reached.
func (v View) Nodes() []Node {
	if v.layout == nil {
		return []Node{v.Self}
	}
	var nodes []Node
	for i, alive := range v.layout.alive {
		if alive {
			nodes = append(nodes, v.layout.node(i))
		}
	}
	return nodes
}

// Cluster is what a node knows of its cluster.
type Cluster struct {
	// Placement must be valid.
	Placement *placement.Placement
	Self      placement.NodeID
	// Alive says whether a node of the placement can be reached.
	Alive func(placement.NodeID) bool
	// Silent says whether a reachable node has sent no heartbeat for a moment; nil is none. It may be dead, which takes
	// longer to find out. So it is read only for samples that the others lack. Its peers report a gap while they miss
	// its heartbeats, since it may have hints for them: without this rule, the node that just died would be asked for
	// all of its shards.
	Silent func(placement.NodeID) bool
	// Gaps are of any nodes, in any order.
	Gaps []placement.Gap
	// Lost is zero unless samples were lost with removed nodes.
	Lost placement.Loss
	// Last is the view before this one, if there is one. What has not changed since is taken from it.
	Last *View
}

// Lost returns Cluster.Lost.
func (v View) Lost() placement.Loss {
	if v.layout == nil {
		return placement.Loss{}
	}
	return v.layout.lost
}

// NewView returns the view of a node in a cluster.
func NewView(c Cluster) View {
	l := &layout{
		placement: c.Placement, self: -1, selfID: c.Self, lost: c.Lost,
		alive: make([]bool, len(c.Placement.Nodes)), silent: make([]bool, len(c.Placement.Nodes)),
		gaps:  make([][]placement.Gap, len(c.Placement.Nodes)),
		place: make(map[placement.NodeID]int, len(c.Placement.Nodes)),
	}
	v := View{Epoch: c.Placement.Epoch, Self: Node{ID: c.Self}, layout: l}
	for i, n := range c.Placement.Nodes {
		l.place[n.ID] = i
		l.alive[i] = n.ID == c.Self || c.Alive(n.ID)
		l.silent[i] = n.ID != c.Self && c.Silent != nil && c.Silent(n.ID)
		if n.ID == c.Self {
			v.Self, l.self = Node{ID: n.ID, Name: n.Name, Zone: n.Zone}, i
		}
	}
	if c.Last != nil && l.like(c.Last.layout) {
		last := c.Last.layout
		l.whole, l.rank, l.parts, l.missing = last.whole, last.rank, last.parts, last.missing
	} else {
		l.assign()
	}
	for _, g := range c.Gaps {
		if i, ok := l.place[g.Node]; ok && g.Mint <= g.Maxt {
			l.gaps[i] = append(l.gaps[i], g)
			l.anyGap = l.anyGap.with(g.Mint, g.Maxt)
		}
	}
	v.stamp, v.own = stampOf(v.Epoch, l), ownStampOf(v.Epoch, l)
	return v
}

// WithBackfills returns the view in which a replica that has missed writes may lack samples of any age. Its gap begins an hour
// before those writes, which does not cover a backfill. A query may show that late, but a reader of changes reads a time only once.
func (v View) WithBackfills() View {
	if v.layout == nil {
		return v
	}
	for _, g := range slices.Concat(v.layout.gaps...) {
		if g.Kind == placement.Missed {
			g.Mint = math.MinInt64
			v.layout = v.layout.with(g)
		}
	}
	return v
}

// Lacks returns the gap of this node in some shards and times, and false if it has none. nil is all shards. Gaps
// without acknowledged samples don't count. An unconfirmed gap is returned only if there is no other, which it must not widen.
func (v View) Lacks(shards *series.ShardSet, mint, maxt int64) (lack placement.Gap, some bool) {
	l := v.layout
	if l == nil || l.self < 0 || !l.anyGap.overlaps(mint, maxt) {
		return placement.Gap{}, false
	}

	var all, unconfirmed span
	for i := range l.gaps[l.self] {
		g := &l.gaps[l.self][i]
		switch {
		case g.Mint > maxt || mint > g.Maxt || !l.matters(g, shards):
		case isUnconfirmed(g):
			unconfirmed = unconfirmed.with(max(g.Mint, mint), min(g.Maxt, maxt))
		default:
			all = all.with(max(g.Mint, mint), min(g.Maxt, maxt))
			lack.Kind = max(lack.Kind, g.Kind) // Each is Missed or LostAcknowledged.
		}
	}
	if !all.some && unconfirmed.some {
		all, lack.Kind = unconfirmed, placement.Unconfirmed
	}

	lack.Node, lack.Mint, lack.Maxt = v.Self.ID, all.mint, all.maxt
	return lack, all.some
}

// matters reports whether a replica with this gap can't answer alone for one of the shards.
func (l *layout) matters(g *placement.Gap, shards *series.ShardSet) bool {
	if g.Kind == placement.HasDeleted || g.Kind == placement.Expired || g.Kind == placement.MayHaveExpired { // Horizons are announced in advance.
		return false
	}
	for s := range l.placement.Shards {
		f, _ := series.Shard(s).Fingerprints(l.placement.Bits)
		if shards.Has(f) && g.Shards.Has(f) && (g.Kind == placement.LostAcknowledged || l.placement.Enough(series.Shard(s)) > 1) {
			return true
		}
	}
	return false
}

// with returns the layout with one more gap.
func (l *layout) with(g placement.Gap) *layout {
	next := *l
	if i, ok := l.place[g.Node]; ok {
		next.gaps = slices.Clone(l.gaps)
		next.gaps[i] = append(slices.Clip(l.gaps[i]), g)
		next.anyGap = l.anyGap.with(g.Mint, g.Maxt)
	}
	return &next
}

// span is the time from the first of some times to the last.
type span struct {
	mint, maxt int64
	some       bool
}

func (s span) with(mint, maxt int64) span {
	if !s.some {
		return span{mint, maxt, true}
	}
	return span{min(s.mint, mint), max(s.maxt, maxt), true}
}

func (s span) overlaps(mint, maxt int64) bool { return s.some && s.mint <= maxt && mint <= s.maxt }

// layout says from which nodes each shard can be read. Nodes are numbered as in the placement.
type layout struct {
	placement *placement.Placement
	self      int // -1 if it is not in the placement
	selfID    placement.NodeID
	alive     []bool
	silent    []bool
	gaps      [][]placement.Gap
	place     map[placement.NodeID]int
	whole     [][]int32 // By shard: the nodes of its complete replicas.
	rank      []int     // By node: its position in the order of preference.
	anyGap    span
	lost      placement.Loss
	// parts and missing are the plan for times without gaps, which is nearly every query's.
	parts   []Part
	missing []Missing
}

func (l *layout) node(i int) Node {
	n := &l.placement.Nodes[i]
	return Node{ID: n.ID, Name: n.Name, Zone: n.Zone}
}

// like reports whether the other layout differs by gaps at most.
func (l *layout) like(o *layout) bool {
	return o != nil && o.placement == l.placement && o.selfID == l.selfID && slices.Equal(o.alive, l.alive) && slices.Equal(o.silent, l.silent)
}

// assign sets what depends on the placement and on the nodes that can be reached, but not on gaps.
func (l *layout) assign() {
	l.whole = make([][]int32, len(l.placement.Shards))
	for s := range l.whole {
		whole, _ := l.placement.Replicas(series.Shard(s))
		for _, r := range whole {
			l.whole[s] = append(l.whole[s], int32(l.place[r.Node]))
		}
	}
	l.rank = l.rankNodes()
	l.parts, l.missing = l.lay(math.MinInt64, math.MaxInt64, nil, nil)
}

// query plans all shards.
func (l *layout) query(mint, maxt int64) ([]Part, []Missing) {
	if l.anyGap.overlaps(mint, maxt) {
		return l.lay(mint, maxt, nil, nil)
	}
	parts, missing := slices.Clone(l.parts), slices.Clone(l.missing)
	for i := range parts {
		parts[i].Mint, parts[i].Maxt = mint, maxt
	}
	for i := range missing {
		missing[i].Mint, missing[i].Maxt = mint, maxt
	}
	return parts, missing
}
