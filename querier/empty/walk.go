package empty

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	// maxReasons is the most reasons that are returned.
	maxReasons = 10
	// maxEvaluated is the most parts of an expression that are evaluated.
	maxEvaluated = 50
	// maxSteps is the most steps of each evaluation.
	maxSteps = 1000
	// maxCompared is the most series of each side of an operation that are compared.
	maxCompared = 1000
)

// Explain says why an expression returns nothing for the window. It returns no reasons if the expression returns
// something. lookback is the largest age of a current sample, in milliseconds.
func Explain(ctx context.Context, data Data, text string, expr parser.Expr, w Window, lookback int64) ([]Reason, error) {
	s := &search{ctx: ctx, data: data, text: text, lookback: lookback, known: map[string]bool{}, bounds: map[string]float64{}}
	w = w.coarse()
	if some, err := s.some(expr, w); err != nil || some {
		return nil, err
	}
	return s.reasons, s.why(expr, w, nil)
}

// coarse returns the window with at most maxSteps steps.
func (w Window) coarse() Window {
	w.Step = max(w.Step, (w.End-w.Start)/maxSteps, 1)
	return w
}

type search struct {
	ctx       context.Context
	data      Data
	text      string
	lookback  int64
	known     map[string]bool // whether a part has a result
	bounds    map[string]float64
	evaluated int
	reasons   []Reason
}

func (s *search) add(r Reason) {
	same := func(o Reason) bool { return o.Begin == r.Begin && o.End == r.End }
	if r.Text != "" && len(s.reasons) < maxReasons && !slices.ContainsFunc(s.reasons, same) {
		s.reasons = append(s.reasons, r)
	}
}

// of returns a reason for a part of the expression, without its text.
func (s *search) of(n parser.Node, cause Cause) Reason {
	at := n.PositionRange()
	begin := min(max(int(at.Start), 0), len(s.text))
	end := min(max(int(at.End), begin), len(s.text))
	return Reason{Selector: short(s.text[begin:end]), Begin: begin, End: end, Cause: cause}
}

// some reports whether a part of the expression has a result. After maxEvaluated parts it always returns true, which
// ends the search.
//
// Evaluating all steps over all series may take as long as the query itself. So its inner parts are checked first, down
// to the selectors, each first at its last step, which mostly has a result if any step has. A comparison with a number
// is decided by the largest or the least value, which the reason needs anyway.
func (s *search) some(e parser.Expr, w Window) (bool, error) {
	e = essence(e)
	var text string
	switch e.Type() {
	case parser.ValueTypeVector:
		text = "count(" + e.String() + ")"
	case parser.ValueTypeMatrix:
		text = "count(count_over_time(" + plainRange(e) + "))"
	default:
		return true, nil
	}
	key := fmt.Sprint(w, text)
	if some, ok := s.known[key]; ok {
		return some, nil
	}
	if s.evaluated++; s.evaluated > maxEvaluated || len(s.reasons) >= maxReasons {
		return true, nil
	}
	for _, part := range needed(e) {
		if some, err := s.some(part, w); err != nil || !some {
			s.known[key] = false
			return false, err
		}
	}
	some, decided, err := s.met(e, w)
	windows := []Window{{Start: w.End, End: w.End, Step: 1}, w}
	if w.Start == w.End { // Both windows are the same.
		windows = windows[1:]
	}
	for _, w := range windows {
		if err != nil || decided {
			break
		}
		var found []labels.Labels
		found, _, err = s.data.Evaluate(s.ctx, text, w, 1)
		some = len(found) > 0
		decided = some
	}
	s.known[key] = some
	return some, err
}

// needed returns the parts of an expression without which it has no result.
func needed(e parser.Expr) (parts []parser.Expr) {
	switch n := e.(type) {
	case *parser.Call:
		if !strings.HasPrefix(n.Func.Name, "absent") {
			parts = n.Args
		}
	case *parser.AggregateExpr:
		parts = []parser.Expr{n.Expr}
	case *parser.BinaryExpr:
		switch {
		case n.Op == parser.LOR || n.VectorMatching != nil && n.VectorMatching.FillValues != (parser.VectorMatchFillValues{}):
		case n.Op == parser.LUNLESS:
			parts = []parser.Expr{n.LHS}
		default:
			parts = []parser.Expr{n.LHS, n.RHS}
		}
	}
	return parts
}

// essence returns the part of an expression that decides whether there is a result: most aggregations have one if their
// argument has one.
func essence(e parser.Expr) parser.Expr {
	for {
		switch n := e.(type) {
		case *parser.ParenExpr:
			e = n.Expr
		case *parser.UnaryExpr:
			e = n.Expr
		case *parser.AggregateExpr:
			switch n.Op {
			case parser.SUM, parser.AVG, parser.COUNT, parser.GROUP:
				e = n.Expr
			default:
				return e
			}
		default:
			return e
		}
	}
}

// why descends to the parts that cause an empty result. likely are words that are typical for names at this place.
func (s *search) why(e parser.Expr, w Window, likely []string) error {
	switch n := e.(type) {
	case *parser.ParenExpr:
		return s.why(n.Expr, w, likely)
	case *parser.UnaryExpr:
		return s.why(n.Expr, w, likely)
	case *parser.StepInvariantExpr:
		return s.why(n.Expr, w, likely)
	case *parser.VectorSelector:
		mint, maxt := w.read(n, s.lookback)
		return s.selector(n, mint, maxt, likely)
	case *parser.MatrixSelector:
		v := n.VectorSelector.(*parser.VectorSelector)
		mint, maxt := w.read(v, n.Range.Milliseconds())
		return s.selector(v, mint, maxt, likely)
	case *parser.SubqueryExpr:
		return s.subquery(n, w, likely)
	case *parser.AggregateExpr:
		if some, err := s.some(n.Expr, w); err != nil {
			return err
		} else if !some {
			return s.why(n.Expr, w, likely)
		}
		r := s.of(n, Filtered)
		r.Text = fmt.Sprintf("%s returns none of its input series.", n.Op)
		s.add(r)
	case *parser.Call:
		return s.call(n, w, likely)
	case *parser.BinaryExpr:
		return s.operation(n, w, likely)
	}
	return nil
}

// read returns the times of the samples that a selector reads.
func (w Window) read(n *parser.VectorSelector, reach int64) (mint, maxt int64) {
	from, to := w.moved(n.Timestamp, n.StartOrEnd, n.OriginalOffset)
	return from - max(reach, 1) + 1, to
}

func (w Window) moved(fixed *int64, edge parser.ItemType, offset time.Duration) (from, to int64) {
	from, to = w.Start, w.End
	switch {
	case fixed != nil:
		from, to = *fixed, *fixed
	case edge == parser.START:
		to = w.Start
	case edge == parser.END:
		from = w.End
	}
	return from - offset.Milliseconds(), to - offset.Milliseconds()
}

func (s *search) subquery(n *parser.SubqueryExpr, w Window, likely []string) error {
	from, to := w.moved(n.Timestamp, n.StartOrEnd, n.OriginalOffset)
	inner := Window{Start: from - n.Range.Milliseconds(), End: to, Step: n.Step.Milliseconds()}.coarse()
	if inner.Step == 1 {
		inner.Step = max((inner.End-inner.Start)/100, 1)
	}
	some, err := s.some(n.Expr, inner)
	if err != nil || !some {
		return firstError(err, func() error { return s.why(n.Expr, inner, likely) })
	}
	r := s.of(n, ShortSpan)
	r.Text = fmt.Sprintf("%s has no value at any step of the subquery.", short(n.Expr.String()))
	s.add(r)
	return nil
}

func firstError(err error, next func() error) error {
	if err != nil {
		return err
	}
	return next()
}

// likelyWords are ends of names that are typical for a function's argument.
var likelyWords = map[string][]string{
	"rate": {"total", "count"}, "irate": {"total", "count"}, "increase": {"total", "count"},
	"histogram_quantile": {"bucket"}, "histogram_fraction": {"bucket"},
}

func (s *search) call(n *parser.Call, w Window, likely []string) error {
	if likely == nil { // The outermost function decides: quantiles need buckets, although rates mostly take totals.
		likely = likelyWords[n.Func.Name]
	}
	var full parser.Expr // an argument with series
	for _, arg := range n.Args {
		if t := arg.Type(); t != parser.ValueTypeVector && t != parser.ValueTypeMatrix {
			continue
		}
		some, err := s.some(arg, w)
		if err != nil {
			return err
		}
		if !some {
			return s.why(arg, w, likely)
		}
		if full == nil {
			full = arg
		}
	}
	if full == nil {
		return nil
	}
	return s.function(n, full, w)
}

// function explains why a function returns nothing although its argument has series.
func (s *search) function(n *parser.Call, arg parser.Expr, w Window) error {
	r := s.of(n, Filtered)
	r.Text = fmt.Sprintf("%s returns nothing for these samples.", n.Func.Name)
	switch {
	case strings.HasPrefix(n.Func.Name, "absent"):
		r.Text = fmt.Sprintf("%s returns a value only if its argument has no series, but it has some.", n.Func.Name)
	case likelyWords[n.Func.Name] != nil && arg.Type() == parser.ValueTypeVector:
		series, _, err := s.data.Evaluate(s.ctx, arg.String(), w, maxCompared)
		if err != nil {
			return err
		}
		if everywhere(series, model.BucketLabel) {
			break
		}
		r.Cause, r.Label = NoLabel, model.BucketLabel
		r.Text = fmt.Sprintf("%s needs the label le, but the series of its argument do not have it.", n.Func.Name)
		if sum, ok := unwrap(arg).(*parser.AggregateExpr); ok {
			if c, ok := keep(s.text, sum, model.BucketLabel); ok {
				r.Changes = append(r.Changes, c)
			}
		}
	case arg.Type() == parser.ValueTypeMatrix:
		if m, ok := unwrap(arg).(*parser.MatrixSelector); ok {
			return s.tooShort(n, m, w, r)
		}
	}
	s.add(r)
	return nil
}

func unwrap(e parser.Expr) parser.Expr {
	for {
		p, ok := e.(*parser.ParenExpr)
		if !ok {
			return e
		}
		e = p.Expr
	}
}

// tooShort explains that a range has too few samples, and suggests a longer one.
func (s *search) tooShort(n *parser.Call, m *parser.MatrixSelector, w Window, r Reason) error {
	const perRange = 4 // The recommended number, since a scrape may fail.
	apart, err := s.distance(*m, w.End)
	if err != nil {
		return err
	}
	if apart > 0 && m.Range >= perRange*apart { // The range is not the cause.
		s.add(r)
		return nil
	}

	r.Cause = ShortSpan
	r.Text = fmt.Sprintf("%s needs two samples within %s, but no series has two.", n.Func.Name, model.Duration(m.Range))
	if apart > 0 {
		r.Text = fmt.Sprintf("%s needs two samples within %s, but samples are about %s apart.", n.Func.Name, model.Duration(m.Range), model.Duration(apart))
		to := model.Duration(niceRange(perRange * apart)).String()
		if c, ok := widen(s.text, find(s.text, int(m.PositionRange().Start)), to); ok {
			r.Changes = append(r.Changes, c)
		}
	}
	s.add(r)
	return nil
}

// plainRange returns the text of a range without anchored or smoothed, which count_over_time does not accept.
func plainRange(e parser.Expr) string {
	m, ok := e.(*parser.MatrixSelector)
	if !ok {
		return e.String()
	}
	plain := *m
	if selector, ok := m.VectorSelector.(*parser.VectorSelector); ok {
		copied := *selector
		copied.Anchored, copied.Smoothed, plain.VectorSelector = false, false, &copied
	}
	return plain.String()
}

// distance returns about how far apart the newest samples are; 0 is unknown.
func (s *search) distance(m parser.MatrixSelector, end int64) (time.Duration, error) {
	for _, m.Range = range []time.Duration{time.Minute, 5 * time.Minute, 30 * time.Minute, 6 * time.Hour} {
		_, most, err := s.data.Evaluate(s.ctx, "max(count_over_time("+plainRange(&m)+"))", Window{Start: end, End: end, Step: 1}, 1)
		if err != nil {
			return 0, err
		}
		if len(most) > 0 && most[0] >= 4 { // Fewer samples would be too inexact.
			return (m.Range / time.Duration(most[0])).Round(time.Second), nil
		}
	}
	return 0, nil
}

func niceRange(least time.Duration) time.Duration {
	for _, d := range []time.Duration{time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 6 * time.Hour} {
		if d >= least {
			return d
		}
	}
	return least.Round(time.Hour)
}

// operation explains why an operation has no result.
func (s *search) operation(n *parser.BinaryExpr, w Window, likely []string) error {
	left, err := s.some(n.LHS, w)
	if err != nil {
		return err
	}
	right, err := s.some(n.RHS, w)
	if err != nil {
		return err
	}
	if !left {
		if err := s.why(n.LHS, w, likely); err != nil {
			return err
		}
	}
	if !right && n.Op != parser.LUNLESS {
		if err := s.why(n.RHS, w, likely); err != nil {
			return err
		}
	}
	if !left || !right {
		return nil
	}
	r := s.of(n, Filtered)
	switch {
	case n.Op == parser.LUNLESS:
		r.Text = "unless removes all series: each series on the left is also on the right."
		r.Changes = s.alone(n.LHS, r)
	case n.VectorMatching == nil && n.Op.IsComparisonOperator():
		return s.compared(n, w, r)
	case n.VectorMatching == nil:
		r.Text = fmt.Sprintf("%s has no result for these values.", n.Op)
	default:
		if n.Op.IsComparisonOperator() {
			all := *n
			all.ReturnBool = true
			if pairs, err := s.some(&all, w); err != nil {
				return err
			} else if pairs {
				r.Text = fmt.Sprintf("%s %s %s is false for all values in this time range.", s.of(n.LHS, "").Selector, n.Op, s.of(n.RHS, "").Selector)
				r.Changes = s.alone(n.LHS, r)
				break
			}
		}
		return s.unmatched(n, w, r)
	}
	s.add(r)
	return nil
}

// alone suggests only one side of an operation.
func (s *search) alone(side parser.Expr, whole Reason) []Change {
	r := s.of(side, "")
	return []Change{{Title: r.Selector, Begin: whole.Begin, End: whole.End, Text: s.text[r.Begin:r.End]}}
}

// compared explains a comparison with a number that no value meets.
func (s *search) compared(n *parser.BinaryExpr, w Window, r Reason) error {
	side := n.LHS
	if side.Type() == parser.ValueTypeScalar {
		side = n.RHS
	}
	text, err := s.between(n, side, w)
	if err != nil {
		return err
	}
	r.Text = fmt.Sprintf("No value of %s meets the comparison in this time range%s.", s.of(side, "").Selector, text)
	r.Changes = s.alone(side, r)
	s.add(r)
	return nil
}

// unmatched explains why no series of two sides match.
func (s *search) unmatched(n *parser.BinaryExpr, w Window, r Reason) error {
	left, _, err := s.data.Evaluate(s.ctx, n.LHS.String(), w, maxCompared)
	if err != nil {
		return err
	}
	right, _, err := s.data.Evaluate(s.ctx, n.RHS.String(), w, maxCompared)
	if err != nil {
		return err
	}
	r.Cause = Matching
	d := apart(left, right, n.VectorMatching)
	r.Text = "No series on the left has the same labels as a series on the right" + d.sentence() + "."
	if differ := d.all(); len(differ) > 0 {
		r.Label = differ[0]
		if m, ok := joined(left, right, n.VectorMatching, differ); ok {
			if c, ok := match(s.text, int(n.LHS.PositionRange().End), n, m); ok {
				r.Changes = append(r.Changes, c)
			}
		}
	} else if _, ok := joined(left, right, n.VectorMatching, nil); ok {
		r.Cause, r.Text = OtherTime, "Series on both sides have the same labels, but no values at the same time."
	}
	s.add(r)
	return nil
}

func (d *difference) sentence() string {
	var parts []string
	if len(d.left) > 0 {
		parts = append(parts, "only the left has "+strings.Join(d.left, ", "))
	}
	if len(d.right) > 0 {
		parts = append(parts, "only the right has "+strings.Join(d.right, ", "))
	}
	for _, name := range d.values {
		parts = append(parts, fmt.Sprintf("%s is %q on the left and %q on the right", name, d.examples[name][0], d.examples[name][1]))
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, "; ")
}
