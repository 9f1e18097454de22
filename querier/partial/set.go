package partial

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Set is the partial result of an aggregation: a column for each group.
type Set struct {
	Aggregate
	Groups []GroupColumn
}

// GroupColumn is a group's labels and its column.
type GroupColumn struct {
	Labels series.Labels
	// First is the fingerprint of the group's first series with a value.
	First  series.Fingerprint
	Column *Column
}

// Detach copies the labels of the series that columns have kept, so that the set no longer refers to their memory.
func (s *Set) Detach() {
	for i := range s.Groups {
		g := &s.Groups[i]
		for j, ls := range g.Column.members {
			g.Column.members[j] = slices.Clone(ls)
		}
	}
}

// Size returns the memory that the set has now.
func (s *Set) Size() int64 {
	const groupBytes = 128 // in the list, and in the index of Merge
	n := int64(0)
	for _, g := range s.Groups {
		n += groupBytes + 2*int64(len(g.Labels)) + g.Column.bytes()
	}
	return n
}

// Merge merges all sets into the first. The series of each set come after those of the one before. Groups are sorted by
// their first series. It returns false if a column can't be merged, or if the sets are of different aggregations. The
// sets may not be used afterwards.
func Merge(sets ...*Set) (*Set, bool) {
	merged, ok, _ := MergeLimited(func(int64) error { return nil }, sets...) // Only take returns errors.
	return merged, ok
}

// MergeLimited is Merge with a limit on memory. A merged column also spans the steps between those of its parts, so take
// is called before each column is merged, with 0 if it does not grow. Its error ends the merge.
func MergeLimited(take func(bytes int64) error, sets ...*Set) (*Set, bool, error) {
	into := sets[0]
	if len(sets) == 1 {
		return into, true, nil
	}
	index := make(map[string]int, len(into.Groups))
	for i, g := range into.Groups {
		index[string(g.Labels)] = i
	}
	for _, s := range sets[1:] {
		if s.Op != into.Op || s.Steps != into.Steps || !slices.EqualFunc(s.Params, into.Params, same) {
			return nil, false, nil
		}
		for _, g := range s.Groups {
			i, ok := index[string(g.Labels)]
			if !ok {
				index[string(g.Labels)] = len(into.Groups)
				into.Groups = append(into.Groups, g)
				continue
			}
			has := &into.Groups[i]
			if err := take(max(has.Column.mergeBytes(g.Column), 0)); err != nil {
				return nil, false, err
			}
			has.First = min(has.First, g.First)
			if !has.Column.Merge(g.Column) {
				return nil, false, nil
			}
		}
	}
	slices.SortStableFunc(into.Groups, func(a, b GroupColumn) int { return cmp.Compare(a.First, b.First) })
	return into, true, nil
}

// same reports whether a and b are the same number, or both none.
func same(a, b float64) bool { return a == b || a != a && b != b }
