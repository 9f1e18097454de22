package eval

import (
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// matchIndex has the series of one side of a binary operation by their key: the labels that the operation compares.
type matchIndex struct {
	filter  labelFilter
	keys    *labelSets
	groups  []matchGroup // by the number of the key
	groupOf []int32      // for each series
	// collided says that two series with the same key have a value at the same step.
	collided bool
	scratch  series.Labels
}

// matchGroup stands for the series with one key.
type matchGroup struct {
	first, size int32
	span        partial.Span
	values      *partial.Values // at each step, the value of one of the series that have one
}

const matchGroupBytes = labelSetBytes + 40

func newMatchIndex(r *run, side []Series, m *parser.VectorMatching) (*matchIndex, error) {
	if err := r.params.Take(int64(len(side)) * matchGroupBytes); err != nil {
		return nil, err
	}
	x := &matchIndex{
		filter:  keepLabels(m.MatchingLabels),
		keys:    newLabelSets(&labelArena{take: r.params.Take}, len(side)),
		groups:  make([]matchGroup, 0, len(side)),
		groupOf: make([]int32, len(side)),
	}
	if !m.On {
		x.filter = dropLabels(m.MatchingLabels, reservedNames)
	}

	for i := range side {
		if err := r.interrupted(); err != nil {
			return nil, err
		}
		s := &side[i]
		x.scratch = x.filter.appendTo(x.scratch[:0], s.Labels)
		number, added, err := x.keys.add(x.scratch)
		if err != nil {
			return nil, err
		}
		x.groupOf[i] = number
		if added {
			x.groups = append(x.groups, matchGroup{first: int32(i), size: 1, span: s.Span(), values: &s.Values})
			continue
		}

		group := &x.groups[number]
		group.size++
		group.span = group.span.Union(s.Span())
	}
	return x, x.combine(r, side)
}

// combine gives each group of several series values of its own. The others share those of their only series.
func (x *matchIndex) combine(r *run, side []Series) error {
	for i, number := range x.groupOf {
		group, s := &x.groups[number], &side[i]
		if group.size == 1 {
			continue
		}
		if err := r.interrupted(); err != nil {
			return err
		}

		if int(group.first) == i {
			if err := r.params.Take(floatBytes * int64(group.span.Len())); err != nil {
				return err
			}
			group.values = new(partial.AbsentValues(group.span))
		}
		if overlay(group.values.Within(s.Span()), s.Floats) {
			x.collided = true
		}
	}
	return nil
}

// find returns the number of the group that matches a series of the other side.
func (x *matchIndex) find(ls series.Labels) (group int32, found bool) {
	x.scratch = x.filter.appendTo(x.scratch[:0], ls)
	return x.keys.find(x.scratch)
}
