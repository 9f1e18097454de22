package eval

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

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
	values      []float64 // at each step, the value of one of the series that have one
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
			x.groups = append(x.groups, matchGroup{first: int32(i), size: 1, values: s.Floats})
			continue
		}

		group := &x.groups[number]
		if group.size == 1 { // So far it has shared the values of its only series.
			if err := r.params.Take(floatBytes * int64(len(s.Floats))); err != nil {
				return nil, err
			}
			group.values = slices.Clone(group.values)
		}
		group.size++
		if overlay(group.values, s.Floats) {
			x.collided = true
		}
	}
	return x, nil
}

// find returns the number of the group that matches a series of the other side.
func (x *matchIndex) find(ls series.Labels) (group int32, found bool) {
	x.scratch = x.filter.appendTo(x.scratch[:0], ls)
	return x.keys.find(x.scratch)
}
