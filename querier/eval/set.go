package eval

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
)

// setOperation is the operator of and, or and unless. Each keeps the values of one side at the steps at which the other
// side has, or lacks, a matching series. "a or b" is all of a, followed by "b unless a".
type setOperation struct {
	op       parser.ItemType
	matching *parser.VectorMatching
}

// These stand in input.with, in place of the number of a matchGroup.
const (
	unmatched = -1 // The series keeps all its values.
	leftOfOr  = -2 // So does this one, which is from the side that is indexed.
)

func (p planner) planSet(n *parser.BinaryExpr) *Expr {
	if p.mode.delaysNames() {
		return nil
	}
	x := p.binary(&setOperation{op: n.Op, matching: n.VectorMatching}, n)
	if x == nil {
		return nil
	}
	return x.named(n.Op.String())
}

func (o *setOperation) open(r *run) (func() cursor, error) {
	filtered, indexed := r.operands[0], r.operands[1]
	if o.op == parser.LOR {
		filtered, indexed = indexed, filtered
		if err := r.addAll(indexed); err != nil {
			return nil, err
		}
		for i := range r.list {
			r.list[i].with = leftOfOr
		}
	}

	f := &filtering{setOperation: o, filtered: filtered.Series, indexed: indexed.Series}
	if len(filtered.Series) > 0 {
		presence, err := indexed.presence(r.params.Take)
		if err != nil {
			return nil, err
		}
		if f.index, err = newMatchIndex(r, presence, o.matching); err != nil {
			return nil, err
		}
		if err := o.addFiltered(r, filtered.Series, f.index); err != nil {
			return nil, err
		}
	}
	return mixedCursor(r, f.floats, f.histograms), nil
}

// filtering is a set operation in progress.
type filtering struct {
	*setOperation
	filtered, indexed []Series
	index             *matchIndex
}

func (f *filtering) source(s *input) *Series {
	if s.with == leftOfOr {
		return &f.indexed[s.from]
	}
	return &f.filtered[s.from]
}

func (f *filtering) floats(s *input, out []float64) error {
	copy(out, f.source(s).Within(s.span))
	dropFiltered(f, s, out, partial.Absent)
	return nil
}

func (f *filtering) histograms(s *input, out *histogramColumn) error {
	if err := out.share(f.source(s).HistogramsWithin(s.span)); err != nil {
		return err
	}
	dropFiltered(f, s, out.steps, nil)
	return nil
}

// dropFiltered sets the values of a series to none at the steps that the operation does not keep.
func dropFiltered[T any](f *filtering, s *input, values []T, none T) {
	if s.with == leftOfOr || s.with == unmatched {
		return
	}
	matches := f.index.groups[s.with].values
	shared := s.span.Intersect(matches.Span())
	for i, match := range matches.Within(shared) {
		if !f.keeps(match) {
			values[shared.From-s.span.From+i] = none
		}
	}
}

// keeps reports whether a value stays, given the value of the other side's matching series at that step.
func (o *setOperation) keeps(match float64) bool {
	return partial.IsAbsent(match) != (o.op == parser.LAND)
}

// keptSpan returns the part of a series' span in which it may keep values, given its matching series.
func (o *setOperation) keptSpan(own partial.Span, matches *matchGroup) partial.Span {
	shared := own.Intersect(matches.span)
	if o.op != parser.LAND && shared != own {
		return own
	}
	if slices.ContainsFunc(matches.values.Within(shared), o.keeps) {
		return shared
	}
	return partial.Span{}
}

// addFiltered adds the series that may keep some of their values.
func (o *setOperation) addFiltered(r *run, side []Series, index *matchIndex) error {
	if err := r.expect(len(side)); err != nil {
		return err
	}
	for i := range side {
		if err := r.interrupted(); err != nil {
			return err
		}
		group, found := index.find(side[i].Labels)
		kept := side[i].Span()
		if found {
			kept = o.keptSpan(kept, &index.groups[group])
		}
		switch {
		case !found && o.op == parser.LAND:
			continue
		case !found:
			group = unmatched
		case kept.Len() == 0:
			continue
		case o.op == parser.LOR:
			r.mayRepeat = true // It fills the gaps of a series on the left, which may have the same labels.
		}
		if err := r.add(input{labels: side[i].Labels, span: kept, from: int32(i), with: group, mixed: side[i].Histograms != nil}); err != nil {
			return err
		}
	}
	return nil
}
