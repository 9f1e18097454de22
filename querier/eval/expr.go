package eval

import (
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Mode is the features and options of the engine that change results.
type Mode struct {
	// DelayedNames is promql-delayed-name-removal.
	DelayedNames bool
	// StartTimes is use-start-timestamps.
	StartTimes bool
	// TypeUnit is type-and-unit-labels.
	TypeUnit bool
	// SubqueryStep is the step of subqueries without their own.
	SubqueryStep time.Duration
	// Scope restricts the series that selectors read; nil does not. Other nodes receive it as matchers of the selectors.
	Scope *scope.Scope

	onlyDownsampled bool // see forWindows
}

// Expr is an expression that this package can evaluate, often a part of a query.
type Expr struct {
	mode     Mode
	root     parser.Expr // its place in the query
	selector *parser.VectorSelector
	join     *join     // in place of a selector
	subquery *subquery // in place of a selector
	function *function
	kernel   kernel  // of the function
	window   int64   // of the function, in milliseconds
	seconds  float64 // the window in seconds
	arg      parser.Expr
	call     *parser.Call
	mappings []*mapping // applied to the values of each series, in this order
	relabels []*relabel // applied to the labels of each series, in this order
	paired   bool       // It is a side of a join, which has to know the names of its series.

	aggregation
}

// Matchers returns the matchers of the expression's own selector, followed by those of the scope. It returns nil if the
// expression has no selector.
func (x *Expr) Matchers() []*labels.Matcher {
	if x.selector == nil {
		return nil
	}
	return x.mode.Scope.Restrict(x.selector.LabelMatchers)
}

// Replace returns a replacement for the node at, which x evaluates, or nil to leave it. once says that it is evaluated
// only at the first step, for all steps.
type Replace func(x *Expr, at parser.Expr, once bool) (parser.Expr, error)

// Rewrite calls replace with the largest parts of the expression that can be evaluated here, and puts the results in
// their place. promql must have preprocessed the expression. If a subquery is left to the engine, so is everything in
// it, since it has its own steps. A plain selector is replaced only if it is the whole query: otherwise nothing would
// be gained.
func Rewrite(root *parser.Expr, mode Mode, replace Replace) error {
	if !allowed(*root, mode) {
		return nil
	}
	r := rewriter{mode: mode, replace: replace}
	if s, ok := (*root).(*parser.VectorSelector); ok {
		x := matchSeries(s, mode.forWindows(), false)
		if x == nil {
			return nil
		}
		_, err := r.apply(x, root, false)
		return err
	}
	return r.visit(root, false)
}

type rewriter struct {
	mode    Mode
	replace Replace
}

// apply calls replace, and reports whether x was replaced.
func (r *rewriter) apply(x *Expr, e *parser.Expr, once bool) (bool, error) {
	with, err := r.replace(x, *e, once)
	if with == nil || err != nil {
		return false, err
	}
	*e = with
	return true, nil
}

func (r *rewriter) visit(e *parser.Expr, once bool) error {
	if x := match(*e, r.mode, once); x != nil {
		done, err := r.apply(x, e, once)
		if done || err != nil || x.selector != nil {
			return err
		}
		// Its inner expressions may be replaced on their own.
	}
	switch n := (*e).(type) {
	case *parser.StepInvariantExpr:
		return r.visit(&n.Expr, true)
	case *parser.ParenExpr:
		return r.visit(&n.Expr, once)
	case *parser.UnaryExpr:
		return r.visit(&n.Expr, once)
	case *parser.AggregateExpr:
		if n.Param != nil {
			if err := r.visit(&n.Param, once); err != nil {
				return err
			}
		}
		return r.visit(&n.Expr, once)
	case *parser.BinaryExpr:
		if err := r.visit(&n.LHS, once); err != nil {
			return err
		}
		return r.visit(&n.RHS, once)
	case *parser.Call:
		for i := range n.Args {
			if err := r.visit(&n.Args[i], once); err != nil {
				return err
			}
		}
	}
	return nil
}

// allowed returns false if replacing parts would change the result. The function info looks at the selectors in its
// argument. With delayed name removal, results still have the name that they are going to lose, which shows only if the
// expression mentions such labels.
func allowed(root parser.Expr, mode Mode) bool {
	ok := true
	parser.Inspect(root, func(node parser.Node, _ []parser.Node) error {
		var names []string
		switch n := node.(type) {
		case *parser.Call:
			ok = ok && n.Func.Name != "info"
		case *parser.StringLiteral:
			names = []string{n.Val}
		case *parser.AggregateExpr:
			names = n.Grouping
		case *parser.BinaryExpr:
			if n.VectorMatching != nil {
				names = slices.Concat(n.VectorMatching.MatchingLabels, n.VectorMatching.Include)
			}
		}
		if mode.DelayedNames && slices.ContainsFunc(names, reserved[string]) {
			ok = false
		}
		return nil
	})
	return ok
}

// reserved reports whether a label is dropped with the name.
func reserved[S ~string | ~[]byte](name S) bool {
	switch string(name) {
	case model.MetricNameLabel, model.MetricTypeLabel, model.MetricUnitLabel, series.TemporalityLabel:
		return true
	}
	return false
}

// match returns nil if the expression can't be evaluated here.
func match(e parser.Expr, mode Mode, once bool) *Expr {
	switch n := e.(type) {
	case *parser.AggregateExpr:
		if x := matchSeries(n.Expr, mode, once); x != nil && x.matchAggregation(n) {
			x.root = n
			return x
		}
	case *parser.Call, *parser.BinaryExpr, *parser.UnaryExpr:
		return matchSeries(e, mode.forWindows(), once)
	}
	return nil
}

// matchSeries matches expressions that return one series for each that they read.
func matchSeries(e parser.Expr, mode Mode, once bool) *Expr {
	if p, ok := e.(*parser.ParenExpr); ok {
		return matchSeries(p.Expr, mode, once)
	}
	x := matchValues(e, mode, once)
	if x != nil {
		x.root = e
	}
	return x
}

func matchValues(e parser.Expr, mode Mode, once bool) *Expr {
	if m, inner := matchMapping(e); m != nil {
		x := matchSeries(inner, mode, once)
		if x != nil {
			x.mappings = append(x.mappings, m)
		}
		return x
	}
	if r, inner := matchRelabel(e); r != nil {
		x := matchSeries(inner, mode, once)
		if x != nil {
			x.relabels = append(x.relabels, r)
		}
		return x
	}
	if n, ok := e.(*parser.BinaryExpr); ok {
		return matchJoin(n, mode, once)
	}
	x := &Expr{mode: mode}
	if !x.matchSelector(e) {
		return nil
	}
	if x.subquery != nil {
		return x
	}
	if s := x.selector; s.Anchored || s.Smoothed || s.OriginalOffset%time.Millisecond != 0 || s.Timestamp != nil && !once {
		return nil
	}
	return x
}

// dropsName reports whether results lose the name of their series.
func (x *Expr) dropsName() bool {
	return !x.function.keepsName || slices.ContainsFunc(x.mappings, func(m *mapping) bool { return !m.keepsName })
}

// Grid is the steps at which an expression is evaluated, in milliseconds.
type Grid struct {
	Start, Step int64
	Steps       int
}

// offset returns how long before its step a window ends.
func (x *Expr) offset(g Grid) int64 {
	if x.subquery != nil {
		return x.subquery.offset
	}
	offset := x.selector.OriginalOffset.Milliseconds()
	if at := x.selector.Timestamp; at != nil {
		offset += g.Start - *at
	}
	return offset
}

// reach returns the length of a window.
func (x *Expr) reach(lookback int64) int64 {
	if x.function.current {
		return lookback
	}
	return x.window
}

// Times returns the times of the first and the last sample that the expression may read.
func (x *Expr) Times(g Grid, lookback int64) (mint, maxt int64) {
	first := g.Start - x.offset(g)
	return first - x.reach(lookback) + 1, first + int64(g.Steps-1)*g.Step
}

// annotate adds the engine's info for a metric that looks like no counter.
func (x *Expr) annotate(name string, to *annotations.Annotations) {
	to.Add(annotations.NewPossibleNonCounterInfo(name, x.arg.PositionRange()))
}
