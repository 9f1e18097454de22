package narrow

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Options describe the engine of a query. The zero value works.
type Options struct {
	// RegionLabel is the label that names the region of a series, if the query reads several. Its matchers are never copied, since they
	// decide which regions must answer.
	RegionLabel string
	// TypeUnit is the feature type-and-unit-labels.
	TypeUnit bool
}

// Copy is a selector that has got matchers from the other side of a join.
type Copy struct {
	Selector *parser.VectorSelector
	Matchers []*labels.Matcher
}

// Joins narrows the selectors of all joins in an expression, and returns what it has copied.
func Joins(expr parser.Expr, opts Options) (copies []Copy) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if n, ok := node.(*parser.BinaryExpr); ok && n.VectorMatching != nil && n.VectorMatching.On {
			copies = append(copies, opts.narrow(n)...)
		}
		return nil
	})
	return copies
}

func (o Options) narrow(n *parser.BinaryExpr) (copies []Copy) {
	toLeft, toRight := directions(n)
	if !toLeft && !toRight {
		return nil
	}
	joined := labelSet{}
	for _, name := range n.VectorMatching.MatchingLabels {
		if o.mayCopy(name) {
			joined[name] = true
		}
	}

	left, right := follow(n.LHS, joined), follow(n.RHS, joined)
	if left.selector == nil || right.selector == nil {
		return nil
	}
	if toRight {
		copies = o.copyMatchers(copies, left, right)
	}
	if toLeft {
		copies = o.copyMatchers(copies, right, left)
	}
	return copies
}

// directions returns to which sides of a join matchers may be copied.
func directions(n *parser.BinaryExpr) (toLeft, toRight bool) {
	m := n.VectorMatching
	switch {
	case n.Op.IsSetOperator():
		return false, n.Op != parser.LOR
	case m.FillValues.LHS != nil || m.FillValues.RHS != nil:
		return false, false
	}

	one := n.RHS
	if m.Card == parser.CardOneToMany {
		one = n.LHS
	}
	unique := isUnique(one, m.MatchingLabels)
	return unique, unique
}

// mayCopy reports whether the matchers on a label may be copied. Functions drop or change the reserved labels, and le.
func (o Options) mayCopy(name string) bool {
	return !isReserved(name) && name != model.BucketLabel && name != o.RegionLabel
}

func isReserved(name string) bool { return strings.HasPrefix(name, model.ReservedLabelPrefix) }

// copyMatchers adds the selective matchers of one side to the other, unless it has them already.
func (o Options) copyMatchers(copies []Copy, from, to side) []Copy {
	if o.TypeUnit && to.dropsName {
		return copies
	}
	type text struct {
		kind        labels.MatchType
		name, value string
	}
	known := map[text]bool{}
	for _, m := range to.selector.LabelMatchers {
		known[text{m.Type, m.Name, m.Value}] = true
	}

	var added []*labels.Matcher
	for _, m := range from.selector.LabelMatchers {
		if t := (text{m.Type, m.Name, m.Value}); from.labels[m.Name] && to.labels[m.Name] && isSelective(m) && !known[t] {
			added, known[t] = append(added, m), true
		}
	}
	if len(added) == 0 {
		return copies
	}

	// They go to the end, since the first matcher identifies a selector.
	to.selector.LabelMatchers = slices.Concat(to.selector.LabelMatchers, added)
	return append(copies, Copy{Selector: to.selector, Matchers: added})
}

// isSelective reports whether a matcher names the values that it accepts. Others, such as pod!="", exclude few series, and would only
// make the index do more work.
func isSelective(m *labels.Matcher) bool {
	isPositive := m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp && m.Value != ".+"
	return isPositive && !m.Matches("")
}
