package assign

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/ruler/rules"
)

// Member is a node.
type Member struct {
	ID      string
	Alive   bool
	Stalled bool // it has overdue groups and evaluates none, or can't evaluate properly
	Leading bool
}

// Group is a rule group to be assigned.
type Group struct {
	Key  rules.Key
	Node string  // that evaluates it; "" if there is none
	Load float64 // fraction of a node's time that its evaluations take
}

const (
	// Capacity is the load up to which one node evaluates all groups alone.
	Capacity = 0.5
	// uneven is how far a node's load must exceed the mean, and its capacity, before groups move to even out the load.
	uneven = 1.3
)

// Change assigns a group to a node.
type Change struct {
	Key  rules.Key
	Node string
}

// Next returns the groups that need another node, sorted by key. Loads are evened out only if even is set: they are
// measured, and show the effect of a change only after a while.
func Next(groups []Group, members []Member, even bool) []Change {
	able := able(members)
	if len(able) == 0 {
		return nil
	}
	p := plan{nodes: make([]int, len(groups)), groups: groups, loads: make([]float64, len(able)), able: able}
	var orphans []int
	total := 0.0
	for i, g := range groups {
		total += g.Load
		p.nodes[i] = slices.IndexFunc(able, func(m Member) bool { return m.ID == g.Node })
		if p.nodes[i] < 0 {
			orphans = append(orphans, i)
			continue
		}
		p.loads[p.nodes[i]] += g.Load
	}
	// Largest first, so that small groups even out the rest.
	slices.SortStableFunc(orphans, func(a, b int) int { return cmp.Compare(groups[b].Load, groups[a].Load) })
	for _, i := range orphans {
		if total <= Capacity {
			p.give(i, p.main())
		} else {
			p.give(i, p.least())
		}
	}
	if even {
		p.even(total)
	}
	return p.changes()
}

// able returns the members that can evaluate: the live ones, without stalled ones unless all are stalled.
func able(members []Member) []Member {
	alive := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.Alive })
	well := slices.DeleteFunc(slices.Clone(alive), func(m Member) bool { return m.Stalled })
	if len(well) == 0 {
		well = alive
	}
	slices.SortFunc(well, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return well
}

type plan struct {
	groups []Group
	nodes  []int // node of each group, as an index into able
	able   []Member
	loads  []float64
}

func (p *plan) give(group, to int) {
	if from := p.nodes[group]; from >= 0 {
		p.loads[from] -= p.groups[group].Load
	}
	p.nodes[group] = to
	p.loads[to] += p.groups[group].Load
}

// main returns the node with the most groups, or the leader if none has any.
func (p *plan) main() int {
	counts := make([]int, len(p.able))
	for _, o := range p.nodes {
		if o >= 0 {
			counts[o]++
		}
	}
	best := 0
	for i, m := range p.able {
		if counts[i] > counts[best] || counts[i] == counts[best] && m.Leading {
			best = i
		}
	}
	return best
}

func (p *plan) least() int { return slices.Index(p.loads, slices.Min(p.loads)) }
func (p *plan) most() int  { return slices.Index(p.loads, slices.Max(p.loads)) }

// even moves groups away from overloaded nodes, each time the largest one that improves the balance.
func (p *plan) even(total float64) {
	mean := total / float64(len(p.able))
	if p.loads[p.most()] <= uneven*Capacity {
		return // Loads always differ a little: without this, a group or two would move each time.
	}
	for range p.groups {
		from, to := p.most(), p.least()
		if p.loads[from] <= Capacity || p.loads[from] <= uneven*mean {
			return
		}
		best := -1
		for i, o := range p.nodes {
			fits := p.groups[i].Load > 0 && p.loads[to]+p.groups[i].Load < p.loads[from]
			if o == from && fits && (best < 0 || p.groups[i].Load > p.groups[best].Load) {
				best = i
			}
		}
		if best < 0 {
			return
		}
		p.give(best, to)
	}
}

func (p *plan) changes() []Change {
	var out []Change
	for i, g := range p.groups {
		if node := p.able[p.nodes[i]].ID; node != g.Node {
			out = append(out, Change{Key: g.Key, Node: node})
		}
	}
	slices.SortFunc(out, func(a, b Change) int { return a.Key.Compare(b.Key) })
	return out
}
