package querier

import (
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// promql does not take its memory from the account. But the expression around a selector shows how much it will
// allocate per series: a result for each operator that is evaluated at the same time, tables for joins, and labels that
// functions create. So each selector has a weight, which is taken with each series that it reads.
type weight struct {
	// Per series: a number of bytes, and a multiple of the length of its labels.
	bytes, labels float64
	// operated is set if an operator creates a second result. Its series have space for all steps, however few points
	// they have.
	operated bool
	steps    int64 // steps of the whole query
	// heap is for how many series each group allocates space, if groups select some of their series.
	heap float64
	seen float64 // number of series so far
	// raw is set if the result has the samples themselves.
	raw bool
}

// Memory that promql needs for a series in addition to its points. Measured with TestWeights.
const (
	seriesBytes   = 400  // a series that is read, with all its representations
	operatorBytes = 300  // its result of an operator
	joinBytes     = 300  // its entries in the tables of a join
	joinLabels    = 6    // the same, as a multiple of the length of its labels
	valueBytes    = 1000 // a series that count_values creates
	iteratorBytes = 3000 // an iterator that is not released at once, as with timestamp
)

// newWeight returns the weight of a selector without operators or functions.
func newWeight() *weight { return &weight{bytes: seriesBytes, labels: 2} }

// weigh sets the weight of each selector of the expression. steps is how many steps are evaluated. It returns the memory for
// the labels of the series that functions such as vector create, which may grow like those of any other.
func weigh(root parser.Expr, steps int, to knownSelectors) int64 {
	created := map[*weight]int{}
	all := weigher{to, created}.visit(root)
	all.each(func(weight *weight) { weight.steps = int64(steps) })
	if _, ok := unwrap(root).(*parser.MatrixSelector); ok {
		all.each(func(weight *weight) { weight.raw = true })
	}
	n := 0.0
	for w, labelBytes := range created {
		n += w.bytes + w.labels*float64(labelBytes)
	}
	if !(n < math.MaxInt64/4) { // Also if it is NaN.
		return math.MaxInt64 / 4
	}
	return int64(n)
}

type weigher struct {
	knownSelectors
	created map[*weight]int // the series that functions create, with the length of their labels
}

// creates reports whether a function may return a series without reading one, and the length of its labels.
func creates(n *parser.Call) (labelBytes int, ok bool) {
	labelBytes = 32 // count_values may add a number.
	if !strings.HasPrefix(n.Func.Name, "absent") {
		reads := func(arg parser.Expr) bool {
			return arg.Type() == parser.ValueTypeVector || arg.Type() == parser.ValueTypeMatrix
		}
		return labelBytes, n.Type() == parser.ValueTypeVector && !slices.ContainsFunc(n.Args, reads)
	}
	arg := unwrap(n.Args[0])
	if m, ok := arg.(*parser.MatrixSelector); ok {
		arg = m.VectorSelector
	}
	if s, ok := arg.(*parser.VectorSelector); ok {
		for _, m := range s.LabelMatchers {
			if m.Type == labels.MatchEqual {
				labelBytes += len(m.Name) + len(m.Value)
			}
		}
	}
	return labelBytes, true
}

// branch has information about a part of the expression.
type branch struct {
	below []*weight // weights of the selectors in it
	made  map[string]text
}

// text limits the length of a label value: a number of bytes, plus a multiple of the length of the labels of the
// series.
type text struct{ bytes, labels float64 }

func (t text) add(u text, times float64) text {
	return text{t.bytes + times*u.bytes, t.labels + times*u.labels}
}

// of returns the maximum length of a label in this part.
func (b *branch) of(label string) text {
	if t, ok := b.made[label]; ok {
		return t
	}
	return text{labels: 1}
}

func (b *branch) each(f func(*weight)) {
	for _, w := range b.below {
		f(w)
	}
}

func (w weigher) visit(node parser.Node) branch {
	var all branch
	for child := range parser.ChildrenIter(node) {
		b := w.visit(child)
		all.below = append(all.below, b.below...)
		if all.made == nil {
			all.made = b.made
			continue
		}
		for name, t := range b.made {
			have := all.made[name]
			all.made[name] = text{max(t.bytes, have.bytes), max(t.labels, have.labels)}
		}
	}
	switch n := node.(type) {
	case *parser.VectorSelector:
		leaf := newWeight()
		all.below = []*weight{leaf}
		if len(n.LabelMatchers) > 0 {
			w.of(n.LabelMatchers[0]).weight = leaf
		}
	case *parser.Call:
		w.call(n, &all)
		if labelBytes, ok := creates(n); ok {
			leaf := newWeight()
			all.below, w.created[leaf] = append(all.below, leaf), labelBytes
		}
	case *parser.BinaryExpr:
		join := n.LHS.Type() == parser.ValueTypeVector && n.RHS.Type() == parser.ValueTypeVector
		all.each(func(weight *weight) { weight.operate(join) })
	case *parser.AggregateExpr:
		all.each(func(weight *weight) {
			weight.operate(false)
			switch n.Op {
			case parser.COUNT_VALUES:
				weight.bytes = max(weight.bytes, seriesBytes+valueBytes)
			case parser.TOPK, parser.BOTTOMK, parser.LIMITK:
				if len(n.Grouping) > 0 || n.Without {
					weight.heap = max(weight.heap, chosen(n.Param))
				}
			}
		})
	case *parser.UnaryExpr:
		all.each(func(weight *weight) { weight.operate(false) })
	}
	return all
}

// chosen returns how many series k chooses from each group: infinitely many if k is no number literal. It returns 0 if promql
// refuses k, since it does so before it allocates space.
func chosen(k parser.Expr) float64 {
	n, ok := unwrap(k).(*parser.NumberLiteral)
	switch {
	case !ok:
		return math.Inf(1)
	case n.Val < math.MaxInt64: // False for NaN.
		return max(n.Val, 0)
	}
	return 0
}

// operate adds an operator. In a chain of operators, two results exist at the same time.
func (w *weight) operate(join bool) {
	w.operated = true
	w.bytes = max(w.bytes, seriesBytes+operatorBytes)
	if join {
		w.bytes = max(w.bytes, seriesBytes+operatorBytes+joinBytes)
		w.labels = max(w.labels, 2+joinLabels)
	}
}

// call adds a function.
func (w weigher) call(n *parser.Call, b *branch) {
	if len(n.Args) > 0 {
		if _, ok := unwrap(n.Args[len(n.Args)-1]).(*parser.MatrixSelector); ok {
			return // Its input is only one series at a time.
		}
	}
	b.each(func(weight *weight) { weight.operate(false) })
	const (
		replacement = 2
		source      = 3
		separator   = 2
	)
	argument := func(i int) string {
		if i < len(n.Args) {
			if s, ok := unwrap(n.Args[i]).(*parser.StringLiteral); ok {
				return s.Val
			}
		}
		return ""
	}
	made := text{}
	switch n.Func.Name {
	case "timestamp":
		b.each(func(weight *weight) { weight.bytes = max(weight.bytes, seriesBytes+operatorBytes+iteratorBytes) })
		return
	case "label_replace":
		made = text{bytes: float64(len(argument(replacement)))}
		made = made.add(b.of(argument(source)), float64(strings.Count(argument(replacement), "$")))
	case "label_join":
		for i := source; i < len(n.Args); i++ {
			made = made.add(b.of(argument(i)), 1)
			made.bytes += float64(len(argument(separator)))
		}
	default:
		return
	}
	if b.made == nil {
		b.made = map[string]text{}
	}
	b.made[argument(1)] = made
	total := text{labels: 1}
	for name, t := range b.made {
		total.bytes += float64(len(name))
		total = total.add(t, 1)
	}
	b.each(func(weight *weight) { // The input, the result, and the label itself.
		weight.bytes = max(weight.bytes, seriesBytes+operatorBytes+3*total.bytes)
		weight.labels = max(weight.labels, 2+3*total.labels)
	})
}

// of returns the memory for the next series, given the length of its labels, its points, all steps, and the bytes per
// point.
func (w *weight) of(labelBytes int, points, steps, pointBytes int64) int64 {
	if w.operated {
		const reserved = 5000 // promql allocates space for at most so many points.
		points += max(points, min(max(steps, w.steps), reserved))
	}
	w.seen++
	// Each series may start a group, which may allocate space for all series.
	const heapBytes = 2 * 56
	n := w.bytes + w.labels*float64(labelBytes) + float64(points*pointBytes) + heapBytes*min(w.heap, w.seen)
	return int64(min(n, math.MaxInt64/4))
}
