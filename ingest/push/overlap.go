package push

import (
	"fmt"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// overlaps finds series that are in more than one of this node's groups. If each group repeated its own value, such a
// series would alternate between them. So only the group that pushed it last repeats it, and it ends with its last group.
//
// Series are identified by fingerprint, as in the lists, so that groups count before they are loaded from storage. After
// a load it does not matter which group repeats a series, since each has read the newest value.
type overlaps struct {
	mu     sync.Mutex // also guards group.holds
	single map[series.Fingerprint]*group
	shared map[series.Fingerprint]*overlap
}

// overlap is a series that is in several groups.
type overlap struct {
	holders []holder
	labels  series.Labels // nil until one of the groups is loaded
}

type holder struct {
	group  *group
	pushed int64 // timestamp of the group's last push of the series; 0 if there was none since the overlap began
}

func (o *overlap) index(g *group) int {
	return slices.IndexFunc(o.holders, func(h holder) bool { return h.group == g })
}

// newest returns the group that repeats the series.
func (o *overlap) newest() *group {
	best := o.holders[0]
	for _, h := range o.holders[1:] {
		if h.pushed > best.pushed {
			best = h
		}
	}
	return best.group
}

// update registers the series of a loaded group that have no end.
func (x *overlaps) update(g *group) {
	if g.packed != nil {
		return // They have not changed since it was packed.
	}
	holds := make([]series.Fingerprint, 0, len(g.members))
	for _, m := range g.members {
		if m.ends == 0 {
			holds = append(holds, m.series.Labels.Fingerprint())
		}
	}
	slices.Sort(holds)
	x.set(g, slices.Compact(holds))
}

// set replaces the series of a group by holds, which is sorted.
func (x *overlaps) set(g *group, holds []series.Fingerprint) {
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

func (x *overlaps) addLocked(g *group, fp series.Fingerprint) {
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

func (x *overlaps) removeLocked(g *group, fp series.Fingerprint) {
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

// claim makes g the group that repeats the series of a push at t. undo reverts that, for a push that fails.
func (x *overlaps) claim(g *group, s *shape, t int64) (undo func()) {
	if g.overlapping.Load() == 0 {
		return func() {}
	}
	pushed := append(slices.Clone(s.order), g.reading.success, g.reading.failure)
	for _, a := range s.added {
		pushed = append(pushed, a.member)
	}
	before := map[*overlap]int64{}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, m := range pushed {
		if o, i := x.findLocked(g, m); o != nil && o.holders[i].pushed != t {
			before[o], o.holders[i].pushed = o.holders[i].pushed, t
		}
	}
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		for o, t := range before {
			o.holders[o.index(g)].pushed = t
		}
	}
}

// findLocked returns the overlap of a member and the position of its group there, or nil.
func (x *overlaps) findLocked(g *group, m *member) (*overlap, int) {
	if m == nil {
		return nil, 0
	}
	o := x.shared[m.series.Labels.Fingerprint()]
	if o == nil || o.index(g) < 0 {
		return nil, 0
	}
	if o.labels == nil {
		o.labels = slices.Clone(m.series.Labels)
	}
	return o, o.index(g)
}

// mark sets member.superseded in a group.
func (x *overlaps) mark(g *group) {
	if g.overlapping.Load() == 0 && !g.marked {
		return
	}
	g.open()
	g.marked = false
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, m := range g.members {
		o, _ := x.findLocked(g, m)
		m.superseded = o != nil && o.newest() != g
		g.marked = g.marked || m.superseded
	}
}

// continues reports whether another group has the series of a member that ends.
func (x *overlaps) continues(m *member) bool {
	fp := m.series.Labels.Fingerprint()
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.single[fp] != nil || x.shared[fp] != nil
}

func (x *overlaps) count() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.shared)
}

// Overlaps returns the number of series that are in more than one of this node's groups, and describes one of them:
//
//	{__name__="files", disk="a", job="backup"} is in the groups {job="backup"} and {disk="a", job="backup"}
func (g *Gateway) Overlaps() (n int, example string) {
	x := &g.overlaps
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
	return len(x.shared), fmt.Sprintf("%.500s is in the groups %.500s and %.500s", name, first.holders[0].group.key, first.holders[1].group.key)
}
