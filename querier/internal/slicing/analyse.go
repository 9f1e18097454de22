package slicing

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/cache"
)

// Analysis has what slices need to know about an expression.
type Analysis struct {
	Selectors []cache.Selector
	// Overlap says that a slice must repeat the last step of the one before. A subquery also evaluates its steps between the
	// ranges of two outer steps, and reports their errors and annotations.
	Overlap bool
	// PreferWhole says that slices may change a number in an annotation, or the series that limitk picks. They are then
	// only used for a query that would otherwise fail.
	PreferWhole bool
	// Joins says that it has group_left or group_right. One worker pairs all series of a slice then.
	Joins bool
}

// Analyse returns false if the steps of an expression depend on the range of the query, or all read the same samples.
func Analyse(expr parser.Expr, key *cache.Key) (Analysis, bool) {
	selectors, ok := cache.Selectors(expr, cache.Durations{Lookback: key.Lookback, SubqueryStep: key.SubqueryStep})
	a := Analysis{Selectors: selectors}

	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.SubqueryExpr:
			a.Overlap = a.Overlap || n.Range.Milliseconds() < key.Step
		case *parser.BinaryExpr:
			m := n.VectorMatching
			a.Joins = a.Joins || m != nil && (m.Card == parser.CardManyToOne || m.Card == parser.CardOneToMany)
		case *parser.AggregateExpr:
			a.PreferWhole = a.PreferWhole || looksAtAllSteps(n)
		}
		return nil
	})

	moves := slices.ContainsFunc(selectors, func(s cache.Selector) bool { return !s.Fixed })
	return a, ok && moves
}

// looksAtAllSteps reports whether an aggregation depends on the order of all series of the range, or validates the extremes of
// a parameter that changes over time.
func looksAtAllSteps(n *parser.AggregateExpr) bool {
	switch n.Param.(type) {
	case nil, *parser.NumberLiteral, *parser.StringLiteral:
		return n.Op == parser.LIMITK
	}
	return true
}

// LeavesGaps reports whether a selector skips some of the time between two steps.
func (a *Analysis) LeavesGaps(step int64) bool {
	return slices.ContainsFunc(a.Selectors, func(s cache.Selector) bool { return !s.Fixed && s.To-s.From < step })
}

// reach returns the longest time that one selector reads for one step, in milliseconds, of those without @ and those with it.
func (a *Analysis) reach() (moving, fixed int64) {
	for _, s := range a.Selectors {
		if s.Fixed {
			fixed = max(fixed, s.To-s.From)
		} else {
			moving = max(moving, s.To-s.From)
		}
	}
	return moving, fixed
}
