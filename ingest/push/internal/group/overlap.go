package group

import (
	"fmt"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// Overlaps finds series that are in more than one of this node's groups, which rivals.go could not prevent. If each group repeated
// its own value, such a series would alternate between them. So only the group that pushed it last repeats it, and it ends with its last group.
//
// Series are identified by fingerprint, as in the lists, so that groups count before they are loaded from storage. After
// a load it does not matter which group repeats a series, since each has read the newest value.
type Overlaps struct {
	mu     sync.Mutex
	single map[series.Fingerprint]*Group
	shared map[series.Fingerprint]*overlap
}

// NewOverlaps returns Overlaps without groups.
func NewOverlaps() *Overlaps {
	return &Overlaps{single: map[series.Fingerprint]*Group{}, shared: map[series.Fingerprint]*overlap{}}
}

// overlap is a series that is in several groups.
type overlap struct {
	holders []holder
	labels  series.Labels // nil until one of the groups is loaded
}

type holder struct {
	group  *Group
	pushed int64 // timestamp of the group's last push of the series; 0 if there was none since the overlap began
}

func (o *overlap) index(g *Group) int {
	return slices.IndexFunc(o.holders, func(h holder) bool { return h.group == g })
}

// newest returns the group that repeats the series.
func (o *overlap) newest() *Group {
	best := o.holders[0]
	for _, h := range o.holders[1:] {
		if h.pushed > best.pushed {
			best = h
		}
	}
	return best.group
}

// set replaces the series of a group by holds, which is sorted.
func (x *Overlaps) set(g *Group, holds []series.Fingerprint) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for before, after := g.holds, holds; len(before)+len(after) > 0; {
		switch {
		case len(after) == 0 || len(before) > 0 && before[0] < after[0]:
			x.removeLocked(g, before[0])
			before = before[1:]
		case len(before) == 0 || after[0] < before[0]:
			x.addLocked(g, after[0])
			after = after[1:]
		default:
			before, after = before[1:], after[1:]
		}
	}
	g.holds = holds
}

func (x *Overlaps) addLocked(g *Group, fp series.Fingerprint) {
	o := x.shared[fp]
	if o == nil {
		first := x.single[fp]
		if first == nil {
			x.single[fp] = g
			return
		}
		delete(x.single, fp)
		o = &overlap{holders: []holder{{group: first}}}
		x.shared[fp] = o
		first.overlapping.Add(1)
	}
	o.holders = append(o.holders, holder{group: g})
	g.overlapping.Add(1)
}

func (x *Overlaps) removeLocked(g *Group, fp series.Fingerprint) {
	o := x.shared[fp]
	if o == nil {
		delete(x.single, fp)
		return
	}
	i := o.index(g)
	o.holders = slices.Delete(o.holders, i, i+1)
	g.overlapping.Add(-1)
	if len(o.holders) == 1 {
		last := o.holders[0].group
		delete(x.shared, fp)
		x.single[fp] = last
		last.overlapping.Add(-1)
	}
}

// claim makes g the group that repeats the series of a push at t. It returns what unclaim needs.
func (x *Overlaps) claim(g *Group, pushed []*member, t int64) (before map[*overlap]int64) {
	if g.overlapping.Load() == 0 {
		return nil
	}
	before = map[*overlap]int64{}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, m := range pushed {
		if o, i := x.findLocked(g, m); o != nil {
			before[o], o.holders[i].pushed = o.holders[i].pushed, t
		}
	}
	return before
}

// unclaim reverts the claim of a push at t that has failed, unless a later one has claimed the series too.
func (x *Overlaps) unclaim(g *Group, before map[*overlap]int64, t int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for o, pushed := range before {
		if h := &o.holders[o.index(g)]; h.pushed == t {
			h.pushed = pushed
		}
	}
}

// findLocked returns the overlap of a member and the position of its group there, or nil.
func (x *Overlaps) findLocked(g *Group, m *member) (*overlap, int) {
	o := x.shared[m.id()]
	if o == nil || o.index(g) < 0 {
		return nil, 0
	}
	if o.labels == nil {
		o.labels = slices.Clone(m.series.Labels())
	}
	return o, o.index(g)
}

// markSuperseded sets member.superseded in a group.
func (x *Overlaps) markSuperseded(g *Group) {
	if g.overlapping.Load() == 0 && len(g.contested) == 0 && !g.anySuperseded {
		return
	}
	g.open()
	g.anySuperseded = false
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, m := range g.members {
		o, _ := x.findLocked(g, m)
		m.superseded = o != nil && o.newest() != g || g.contested[m.id()]
		g.anySuperseded = g.anySuperseded || m.superseded
	}
}

// heldByOthers reports whether another group continues the series of a member that ends.
func (x *Overlaps) heldByOthers(g *Group, m *member) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	holder := x.single[m.id()]
	return holder != nil && holder != g || x.shared[m.id()] != nil
}

// Count returns the number of series that are in more than one group.
func (x *Overlaps) Count() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.shared)
}

// Describe returns Count, and describes one of these series.
func (x *Overlaps) Describe() (n int, example string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var first *overlap
	var lowest series.Fingerprint // so that the example does not change between calls
	for fp, o := range x.shared {
		if first == nil || fp < lowest {
			first, lowest = o, fp
		}
	}
	if first == nil {
		return 0, ""
	}
	name := "a series"
	if first.labels != nil {
		name = first.labels.String()
	}
	return len(x.shared), DescribeOverlap(name, first.holders[0].group.Key, first.holders[1].group.Key)
}

// DescribeOverlap says that a series is in two groups.
func DescribeOverlap(name string, a, b grouping.Group) string {
	return fmt.Sprintf("%.500s is in the groups %.500s and %.500s", name, a, b)
}
