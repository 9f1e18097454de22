package cache

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// Reach is the times of the samples that a step's value depends on. With Moves, these are the times from Back
// milliseconds before the step to Ahead after it; Ahead is negative if all samples are older than the step, as with an
// offset. Fixed times are the same for all steps.
type Reach struct {
	Moves       bool
	Back, Ahead int64
	Fixed       []series.Span
}

// Durations apply where an expression names none, in milliseconds.
type Durations struct{ Lookback, SubqueryStep int64 }

// maxReach bounds durations, so that sums of them don't overflow.
const maxReach = math.MaxInt64 / 1024

// dependent are functions of the query's own start, end or step.
var dependent = map[string]bool{"start": true, "end": true, "range": true, "step": true, "info": true}

// Analyse returns which samples the steps of an expression depend on. It returns false if the expression reads nothing,
// or if a step's value depends on more than samples and the step's own time.
func Analyse(expr parser.Expr, d Durations) (Reach, bool) {
	a := analysis{durations: d, ok: true}
	a.visit(expr, window{})
	return a.reach, a.ok && (a.reach.Moves || len(a.reach.Fixed) > 0)
}

// Selector is what one selector reads for a step: the samples after From and up to To, in milliseconds. These are relative to
// the step unless they are Fixed.
type Selector struct {
	Matchers []*labels.Matcher
	From, To int64
	Fixed    bool
}

// Selectors returns the selectors of an expression, or false where Analyse does.
func Selectors(expr parser.Expr, d Durations) ([]Selector, bool) {
	a := analysis{durations: d, ok: true}
	a.visit(expr, window{})
	return a.selectors, a.ok && len(a.selectors) > 0
}

// Span returns the times that the selector reads for some steps.
func (s Selector) Span(k *Key, steps Steps) series.Span {
	if s.Fixed {
		return series.Span{Mint: s.From + 1, Maxt: s.To}
	}
	return series.Span{Mint: k.Time(steps.First) + s.From + 1, Maxt: k.Time(steps.Last) + s.To}
}

// MayMixNames reports whether a series may be due to lose its name at some steps only, if names are removed late. The
// engine then decides by the first step of the query, so that the steps are not independent.
func MayMixNames(expr parser.Expr) (may bool) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if n, ok := node.(*parser.BinaryExpr); ok && n.Op == parser.LOR {
			may = true
		}
		return nil
	})
	return may
}

// window is the times of evaluation that an expression sees: relative to the step, or fixed.
type window struct {
	from, to int64
	fixed    bool
	// shifted is set within a subquery that has an offset.
	shifted bool
}

type analysis struct {
	durations Durations
	reach     Reach
	selectors []Selector
	ok        bool
}

func (a *analysis) visit(node parser.Node, w window) {
	switch n := node.(type) {
	case *parser.SubqueryExpr:
		if n.RangeExpr != nil || n.OriginalOffsetExpr != nil || n.StepExpr != nil || n.StartOrEnd != 0 {
			a.ok = false
			return
		}
		a.checkAt(n.Timestamp, w)
		shifted := w.shifted || n.OriginalOffset != 0
		w = w.back(n.Timestamp, n.OriginalOffset, n.Range.Milliseconds())
		w.shifted = shifted
	case *parser.MatrixSelector:
		if n.RangeExpr != nil {
			a.ok = false
			return
		}
		a.rangeSelector(n, w)
		return
	case *parser.VectorSelector:
		a.ok = a.ok && !n.Anchored && !n.Smoothed
		a.selector(n, w, a.durations.Lookback, 0)
		return
	case *parser.AggregateExpr:
		a.ok = a.ok && !a.evaluatedOnce(n)
	case *parser.Call:
		a.ok = a.ok && !dependent[n.Func.Name]
	case *parser.DurationExpr:
		a.ok = false
	}
	for child := range parser.ChildrenIter(node) {
		a.visit(child, w)
	}
}

// checkAt gives up on an @ modifier within a subquery that has an offset. The engine shifts it by that offset if the subquery
// happens to begin at the query's start, so the result depends on that start.
func (a *analysis) checkAt(at *int64, w window) {
	a.ok = a.ok && (at == nil || !w.shifted)
}

// evaluatedOnce reports whether the engine may evaluate an aggregation at the query's start only, since its argument is
// the same at each step. The engine does so even if the parameter changes from step to step.
func (a *analysis) evaluatedOnce(n *parser.AggregateExpr) bool {
	switch n.Param.(type) {
	case nil, *parser.NumberLiteral, *parser.StringLiteral:
		return false
	}
	inner := analysis{durations: a.durations}
	inner.visit(n.Expr, window{})
	return !inner.reach.Moves
}

// rangeSelector adds the times that a range selector reads. Its modifiers extend it by the lookback.
func (a *analysis) rangeSelector(n *parser.MatrixSelector, w window) {
	s, ok := n.VectorSelector.(*parser.VectorSelector)
	lookback := a.durations.Lookback
	switch {
	case !ok:
		a.ok = false
	case s.Smoothed:
		a.selector(s, w, n.Range.Milliseconds()+lookback, lookback)
	case s.Anchored:
		a.selector(s, w, n.Range.Milliseconds()+lookback, 0)
	default:
		a.selector(s, w, n.Range.Milliseconds(), 0)
	}
}

// selector adds the times that a selector reads, from back milliseconds before its time until ahead after it.
func (a *analysis) selector(n *parser.VectorSelector, w window, back, ahead int64) {
	if n.OriginalOffsetExpr != nil || n.StartOrEnd != 0 {
		a.ok = false
		return
	}
	a.checkAt(n.Timestamp, w)
	w = w.back(n.Timestamp, n.OriginalOffset, back)
	w.to += ahead
	a.selectors = append(a.selectors, Selector{Matchers: n.LabelMatchers, From: w.from, To: w.to, Fixed: w.fixed})

	switch r := &a.reach; {
	case max(w.from, -w.from, w.to, -w.to) > maxReach:
		a.ok = false
	case w.fixed:
		r.Fixed = changes.Join(append(r.Fixed, series.Span{Mint: w.from, Maxt: w.to}))
	case !r.Moves:
		r.Moves, r.Back, r.Ahead = true, -w.from, w.to
	default:
		r.Back, r.Ahead = max(r.Back, -w.from), max(r.Ahead, w.to)
	}
}

// back returns the window of the samples that an expression reads: w, fixed by @ if there is one, moved by the offset,
// and extended into the past by millis.
func (w window) back(at *int64, offset time.Duration, millis int64) window {
	if at != nil {
		w = window{from: *at, to: *at, fixed: true}
	}
	shift := offset.Milliseconds()
	if max(w.from, -w.from, w.to, -w.to, shift, -shift, millis) > maxReach {
		return window{from: math.MinInt64 / 2, to: math.MaxInt64 / 2}
	}
	w.from -= shift + millis
	w.to -= shift
	return w
}

// stale returns the times of the steps that depend on samples within the span, and whether all steps do.
func (r *Reach) stale(s series.Span) (steps series.Span, all bool) {
	if slices.ContainsFunc(r.Fixed, s.Overlaps) {
		return series.Always(), true
	}
	if !r.Moves {
		return series.Span{Mint: 0, Maxt: -1}, false
	}
	return series.Span{Mint: add(s.Mint, -r.Ahead), Maxt: add(s.Maxt, r.Back)}, false
}

// add returns the sum, bounded by the range of int64.
func add(a, b int64) int64 {
	switch {
	case b > 0 && a > math.MaxInt64-b:
		return math.MaxInt64
	case b < 0 && a < math.MinInt64-b:
		return math.MinInt64
	}
	return a + b
}
