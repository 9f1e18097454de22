package cache

import (
	"slices"

	"github.com/barograph-db/barograph/querier/partial"
)

// floats has the float values of one series. Usually it has an element for each step. If most steps have no value, as in the
// result of topk, it is sparse and lists those that do.
type floats struct {
	// values are those of the steps from first on, with partial.Absent where there is none, or those of the listed steps.
	values []float64
	first  int64
	steps  []int64 // nil unless it is sparse
}

// newFloats returns room for n values, given the steps of the first and the last.
func newFloats(span Steps, n int64) floats {
	if 2*n < span.Len() {
		return floats{values: make([]float64, 0, n), steps: make([]int64, 0, n)}
	}
	return floats{values: make([]float64, 0, span.Len()), first: span.First}
}

// add adds the value of a step, which must follow those so far.
func (f *floats) add(step int64, v float64) {
	if f.steps != nil {
		f.steps = append(f.steps, step)
	}
	for f.step(len(f.values)) < step {
		f.values = append(f.values, partial.Absent)
	}
	f.values = append(f.values, v)
}

// step returns the step of an element.
func (f *floats) step(i int) int64 {
	if f.steps != nil {
		return f.steps[i]
	}
	return f.first + int64(i)
}

// all yields the steps that have a value.
func (f *floats) all(yield func(step int64, v float64) bool) {
	for i, v := range f.values {
		if !partial.IsAbsent(v) && !yield(f.step(i), v) {
			return
		}
	}
}

// count returns how many steps have a value.
func (f *floats) count() (n int64) {
	for range f.all {
		n++
	}
	return n
}

// within returns a view of some steps.
func (f *floats) within(s Steps) floats {
	if f.steps != nil {
		from, _ := slices.BinarySearch(f.steps, s.First)
		n, _ := slices.BinarySearch(f.steps[from:], s.Last+1)
		return floats{values: f.values[from : from+n], steps: f.steps[from : from+n]}
	}

	from := min(max(s.First-f.first, 0), int64(len(f.values)))
	to := min(max(s.Last+1-f.first, from), int64(len(f.values)))
	return floats{values: f.values[from:to], first: f.first + from}
}

func (f *floats) bytes() int64 { return 8 * int64(cap(f.values)+cap(f.steps)) }

// joinFloats copies consecutive parts, none of which is empty, into one.
func joinFloats(parts []floats) floats {
	n := int64(0)
	for i := range parts {
		n += parts[i].count()
	}
	if n == 0 {
		return floats{}
	}

	last := &parts[len(parts)-1]
	joined := newFloats(Steps{First: parts[0].step(0), Last: last.step(len(last.values) - 1)}, n)
	for i := range parts {
		for step, v := range parts[i].all {
			joined.add(step, v)
		}
	}
	return joined
}
