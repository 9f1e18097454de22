package partial

import (
	"container/heap"
	"math"
	"slices"
	"sort"
	"unsafe"

	"github.com/barograph-db/barograph/storage/series"
)

// top has the first k values of a group at one step, as a heap with the worst of them on top, which a better value
// replaces. Among equal values, the heap's shape decides which one is replaced. So the heap has exactly the shape of
// the engine's, and left tells whether that decided the result.
type top struct {
	entries []entry
	left    float64 // the best value that was left out; Absent if none was
	bottom  bool    // BottomK: less is better.
}

// entry is a value and the number of its series.
type entry struct {
	value  float64
	member int32
}

const (
	topBytes   = int64(unsafe.Sizeof(top{}))
	entryBytes = int64(unsafe.Sizeof(entry{}))
)

// k returns how many series are kept at a step.
func (a *Aggregate) k(step int) int {
	p := a.Params[step]
	if !(p >= 1) {
		return 0
	}
	return int(min(p, math.MaxInt32))
}

// better reports whether a value ranks before another. NaN ranks last.
func (t *top) better(a, b float64) bool {
	if t.bottom {
		return a < b || math.IsNaN(b) && !math.IsNaN(a)
	}
	return a > b || math.IsNaN(b) && !math.IsNaN(a)
}

func (t *top) Len() int { return len(t.entries) }

// Less puts worse values first. It does the same as the engine's: each of two NaNs is less than the other.
func (t *top) Less(i, j int) bool {
	a, b := t.entries[i].value, t.entries[j].value
	if math.IsNaN(a) {
		return true
	}
	if t.bottom {
		return a > b
	}
	return a < b
}

func (t *top) Swap(i, j int) { t.entries[i], t.entries[j] = t.entries[j], t.entries[i] }
func (t *top) Push(x any)    { t.entries = append(t.entries, x.(entry)) }

// Pop completes heap.Interface.
func (t *top) Pop() any {
	last := t.entries[len(t.entries)-1]
	t.entries = t.entries[:len(t.entries)-1]
	return last
}

// add adds an entry if it is among the first k, and reports whether it is.
func (t *top) add(e entry, k int) bool {
	if len(t.entries) < k {
		t.entries = append(t.entries, e)
		heap.Fix(t, len(t.entries)-1) // This is heap.Push without an allocation.
		return true
	}
	worst := t.entries[0].value
	if !t.better(e.value, worst) {
		t.leave(e.value)
		return false
	}
	t.leave(worst)
	t.entries[0] = e
	heap.Fix(t, 0)
	return true
}

func (t *top) leave(v float64) {
	if IsAbsent(t.left) || t.better(v, t.left) {
		t.left = v
	}
}

// tied reports whether a value that was left out is as good as one that was kept.
func (t *top) tied() bool {
	return len(t.entries) > 0 && !IsAbsent(t.left) && !t.better(t.entries[0].value, t.left)
}

// drawn reports whether two of the first k values are equal, so that the heap decides their order.
func (t *top) drawn() bool {
	values := make([]float64, len(t.entries))
	for i, e := range t.entries {
		values[i] = e.value
	}
	slices.Sort(values)
	for i := 1; i < len(values); i++ {
		if same(values[i-1], values[i]) {
			return true
		}
	}
	return false
}

// addTop adds a series. The first one needs no heaps, and is often the only one: topk by (pod) (1, ...) is the usual way
// to guard a join against the rare duplicate.
func (c *Column) addTop(ls series.Labels, v Values) {
	if c.tops == nil && c.values == nil {
		c.members, c.values = []series.Labels{ls}, widened(v.Floats, v.Span(), c.span, Absent)
		return
	}
	c.buildHeaps()
	c.addToHeaps(ls, v.From, v.Floats)
}

// buildHeaps creates the heaps unless they exist, and adds the series that has been waiting.
func (c *Column) buildHeaps() {
	if c.tops != nil {
		return
	}
	c.tops = make([]top, c.span.Len())
	firsts := make([]entry, c.span.Len()) // Each heap begins with room for one entry.
	for i := range c.tops {
		c.tops[i] = top{entries: firsts[i : i : i+1], left: Absent, bottom: c.Op == BottomK}
	}

	if c.values != nil {
		ls, vs := c.members[0], c.values
		c.members, c.values = nil, nil
		c.addToHeaps(ls, c.span.From, vs)
	}
}

func (c *Column) addToHeaps(ls series.Labels, from int, vs []float64) {
	member, known := int32(len(c.members)), false
	tops, bottom := c.tops[from-c.span.From:], c.Op == BottomK
	for i, v := range vs {
		t := &tops[i]
		switch { // Most values are not better than one that was left out.
		case IsAbsent(v), v <= t.left && !bottom, v >= t.left && bottom:
			continue
		}
		if k := c.k(from + i); k > 0 && t.add(entry{v, member}, k) {
			known = true
		}
	}
	if known {
		c.members = append(c.members, ls)
	}
}

func (c *Column) mergeTops(other *Column) {
	c.buildHeaps()
	other.buildHeaps()
	base := int32(len(c.members))
	c.members = append(c.members, other.members...)
	for i := range other.tops {
		t := &other.tops[i]
		slices.SortFunc(t.entries, func(a, b entry) int { return int(a.member) - int(b.member) })
		for _, e := range t.entries {
			e.member += base
			c.tops[i].add(e, c.k(c.span.From+i))
		}
		if !IsAbsent(t.left) {
			c.tops[i].leave(t.left)
		}
	}
}

// finishTops returns the series that are among the first k at some step. With a single step they are in the order of
// their values, otherwise in the order of series.
func (c *Column) finishTops() []Result {
	if c.values != nil && !slices.ContainsFunc(c.Params[c.span.From:c.span.To], func(k float64) bool { return !(k >= 1) }) {
		return []Result{{Labels: c.members[0], Values: c.spanning(c.values)}}
	}

	c.buildHeaps()
	spans := make([]Span, len(c.members))
	var order []int32
	for i := range c.tops {
		t := &c.tops[i]
		if c.Steps == 1 {
			sort.Sort(sort.Reverse(t))
		}
		for _, e := range t.entries {
			s := &spans[e.member]
			if s.Len() == 0 {
				s.From = c.span.From + i
				order = append(order, e.member)
			}
			s.To = c.span.From + i + 1
		}
	}
	if c.Steps > 1 {
		slices.Sort(order)
	}

	results, resultOf := make([]Result, len(order)), make([]*Result, len(c.members))
	for i, member := range order {
		results[i] = Result{Labels: c.members[member], Values: AbsentValues(spans[member])}
		resultOf[member] = &results[i]
	}
	for i := range c.tops {
		for _, e := range c.tops[i].entries {
			r := resultOf[e.member]
			r.Floats[c.span.From+i-r.From] = e.value
		}
	}
	return results
}

// absent returns a column of absent values.
func absent(steps int) []float64 {
	vs := make([]float64, steps)
	for i := range vs {
		vs[i] = Absent
	}
	return vs
}
