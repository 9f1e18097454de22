package eval

import (
	"bytes"
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// join is the operator of arithmetic and comparisons between two vectors. It pairs each series of the "many" side with
// the series of the "one" side that has the same key.
//
// A key must be unique on that side only at each step. A pod that has moved has two series, one after the other, and
// with group_left (node) these give two results. If a step has two partners, the join is left to Prometheus' engine,
// which reports the error. So is any operation on histograms but scaling those of the "many" side.
type join struct {
	matching *parser.VectorMatching
	do       func(l, r float64) float64 // Absent drops the value.
	filters  bool                       // It is a comparison without bool, which also keeps the metric name.
	scale    scaling                    // for the histograms of the "many" side; nil if the operation has no result for them
}

func (p planner) planJoin(n *parser.BinaryExpr) *Expr {
	m := n.VectorMatching
	if m == nil || m.FillValues.LHS != nil || m.FillValues.RHS != nil || p.mode.DelayedNames {
		return nil
	}
	j := &join{matching: m, do: arithmetic[n.Op], scale: scalingOf(n.Op, m.Card == parser.CardOneToMany)}
	if holds := comparisons[n.Op]; holds != nil {
		j.do, j.filters = comparison(holds, n.ReturnBool), !n.ReturnBool
	}
	if j.do == nil {
		return nil
	}

	x := p.binary(j, n)
	if x == nil {
		return nil
	}
	return x.named("join " + n.Op.String())
}

// resultFilter returns the filter for the labels that a result takes from the "many" side.
func (j *join) resultFilter() labelFilter {
	var f labelFilter
	switch m := j.matching; {
	case m.Card != parser.CardOneToOne:
		f = dropLabels(m.Include)
	case m.On:
		f = keepLabels(m.MatchingLabels)
	default:
		f = dropLabels(m.MatchingLabels)
	}
	if j.filters {
		return f
	}
	return f.without(reservedNames...)
}

// pairing is a join in progress. An input has its series of the "many" side in from, and its partner in with.
type pairing struct {
	*join
	run       *run
	many, one []Series
	index     *matchIndex

	// partners has, for the keys with several series, the partner at each step of the key's span. Of those that give
	// a result the same labels, the first stands for all.
	partners map[int32][]int32
	// lastPair has the latest pair of each series of the "one" side: its place in the list, plus one.
	lastPair []int32

	fromMany, fromOne     labelFilter
	own, included, result series.Labels // scratch space
}

func (j *join) open(r *run) (func() cursor, error) {
	many, one := r.operands[0], r.operands[1]
	if j.matching.Card == parser.CardOneToMany {
		many, one = one, many
	}
	p := &pairing{join: j, run: r, many: many.Series, one: one.Series}
	newCursor := mixedCursor(r, p.values, p.histograms)
	if len(p.many) == 0 || len(p.one) == 0 {
		return newCursor, nil
	}
	if one.hasHistograms() || j.scale == nil && many.hasHistograms() {
		return nil, ErrFallback
	}
	p.fromMany, p.fromOne = j.resultFilter(), keepLabels(j.matching.Include)
	p.lastPair = make([]int32, len(p.one))

	var err error
	if p.index, err = newMatchIndex(r, p.one, j.matching); err != nil {
		return nil, err
	}
	if p.index.collided {
		return nil, ErrFallback
	}
	if err := p.findPartners(); err != nil {
		return nil, err
	}

	// One-to-one results differ in their keys, unless the name is a part of the key and is dropped.
	r.mayRepeat = j.matching.Card != parser.CardOneToOne || slices.ContainsFunc(j.matching.MatchingLabels, reserved[string])
	if err := r.expect(len(p.many)); err != nil {
		return nil, err
	}
	for i := range p.many {
		if err := p.pair(int32(i)); err != nil {
			return nil, err
		}
	}
	return newCursor, nil
}

// findPartners fills p.partners. Without included labels, it does not matter which series of a key has the value.
func (p *pairing) findPartners() error {
	if len(p.matching.Include) == 0 {
		return nil
	}
	type variant struct {
		key      int32
		included string
	}
	firsts := map[variant]int32{}
	p.partners = map[int32][]int32{}

	for i, key := range p.index.groupOf {
		if p.index.groups[key].size == 1 {
			continue
		}
		s, steps := &p.one[i], p.index.groups[key].span
		p.included = p.fromOne.appendTo(p.included[:0], s.Labels)
		if err := p.run.params.Take(labelSetBytes + int64(len(p.included))); err != nil {
			return err
		}

		v := variant{key, string(p.included)}
		first, known := firsts[v]
		if !known {
			first = int32(i)
			firsts[v] = first
		}
		partners := p.partners[key]
		if partners == nil {
			if err := p.run.params.Take(4 * int64(steps.Len())); err != nil {
				return err
			}
			partners = make([]int32, steps.Len())
			p.partners[key] = partners
		}
		for step, value := range s.Floats {
			if !partial.IsAbsent(value) {
				partners[s.From-steps.From+step] = first
			}
		}
	}
	return nil
}

// pair adds the results of a series of the "many" side.
func (p *pairing) pair(many int32) error {
	key, found := p.index.find(p.many[many].Labels)
	if !found {
		return p.run.interrupted()
	}
	group, partners := &p.index.groups[key], p.partners[key]
	shared := p.many[many].Span().Intersect(group.span)
	if partners == nil {
		return p.add(many, group.first, shared)
	}

	// Each pair spans the steps from its first match to its last.
	before := int32(len(p.run.list))
	for step := shared.From; step < shared.To; step++ {
		if !p.many[many].Has(step) || partial.IsAbsent(group.values.At(step)) {
			continue
		}
		partner := partners[step-group.span.From]
		if last := p.lastPair[partner]; last > before {
			p.run.list[last-1].span.To = step + 1
		} else if err := p.add(many, partner, partial.Span{From: step, To: step + 1}); err != nil {
			return err
		}
	}
	return nil
}

// add adds the result of a pair.
func (p *pairing) add(many, one int32, steps partial.Span) error {
	r := p.run
	p.own = p.fromMany.appendTo(p.own[:0], p.many[many].Labels)
	p.included = p.fromOne.appendTo(p.included[:0], p.one[one].Labels)
	p.result = appendMerged(p.result[:0], p.own, p.included)

	// In a one-to-one join, two series may share a partner only at different steps. That is checked for duplicates,
	// which they are unless they keep different names.
	if last := p.lastPair[one]; last > 0 && p.matching.Card == parser.CardOneToOne {
		if !bytes.Equal(r.list[last-1].labels, p.result) {
			return ErrFallback
		}
		r.mayRepeat = true
	}
	p.lastPair[one] = int32(len(r.list)) + 1

	ls := p.many[many].Labels
	if !bytes.Equal(ls, p.result) {
		var err error
		if ls, err = r.arena.clone(p.result); err != nil {
			return err
		}
	}
	return r.add(input{labels: ls, origin: p.many[many].origin, span: steps, from: many, with: one, mixed: p.many[many].Histograms != nil})
}

// values computes the values of a pair.
func (p *pairing) values(s *input, out []float64) error {
	if p.filters && s.next != 0 && !s.duplicate && p.matchesTwice(s) {
		return ErrFallback
	}
	p.apply(p.do, s, out)
	return nil
}

// histograms scales the histograms of a pair's series of the "many" side by the values of its partner.
func (p *pairing) histograms(s *input, out *histogramColumn) error {
	histograms := p.many[s.from].HistogramsWithin(s.span)
	if err := out.reset(len(histograms), largestSize(histograms)); err != nil {
		return err
	}

	key := p.index.groupOf[s.with]
	group, partners := &p.index.groups[key], p.partners[key]
	for i, number := range group.values.Within(s.span) {
		isPartner := partners == nil || partners[s.span.From-group.span.From+i] == s.with
		if histograms[i] != nil && isPartner && !partial.IsAbsent(number) {
			out.scale(i, histograms[i], p.scale, number)
		}
	}
	return nil
}

// matchesTwice reports whether two duplicates of a pair have operands at the same step. That is an error even if the
// comparison drops their values.
func (p *pairing) matchesTwice(s *input) bool {
	mark := func(_, _ float64) float64 { return 1 }
	matched := partial.AbsentValues(p.run.spanWithDuplicates(s))
	p.apply(mark, s, matched.Within(s.span))

	var scratch []float64
	for s.next != 0 {
		s = &p.run.list[s.next]
		scratch = resized(scratch, s.span.Len())
		p.apply(mark, s, scratch)
		if overlay(matched.Within(s.span), scratch) {
			return true
		}
	}
	return false
}

// apply calls do at each step at which both series of a pair have a value.
func (p *pairing) apply(do func(l, r float64) float64, s *input, out []float64) {
	key := p.index.groupOf[s.with]
	group := &p.index.groups[key]
	left, right := p.many[s.from].Within(s.span), group.values.Within(s.span)
	if p.matching.Card == parser.CardOneToMany {
		left, right = right, left
	}

	for i, l := range left {
		if r := right[i]; partial.IsAbsent(l) || partial.IsAbsent(r) {
			out[i] = partial.Absent
		} else {
			out[i] = do(l, r)
		}
	}

	partners := p.partners[key]
	if partners == nil {
		return
	}
	for i, partner := range partners[s.span.From-group.span.From:][:len(out)] {
		if partner != s.with {
			out[i] = partial.Absent
		}
	}
}
