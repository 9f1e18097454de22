package selectors

import (
	"regexp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/series"
)

// A Read is what a selector depends on: a metric or, if it names none, whatever matches a pattern.
type Read struct {
	Metric string
	// Pattern is a selector in braces. It has either matchers of the name, or the others.
	Pattern string
	// Preview is set if the selector has the matcher with which Grafana's Drilldown marks its previews of metrics.
	Preview bool
}

// Everything is the pattern that matches all series.
const Everything = "{}"

const (
	// maxListed is the number of names in a regular expression up to which each is a Read of its own.
	maxListed = 1000
	// maxPatternBytes limits a pattern. The matchers that do not fit are left out, which only makes it match more.
	maxPatternBytes = 1 << 10
)

// AppendReads appends what a selector reads.
func AppendReads(dst []Read, ms []*labels.Matcher) []Read {
	first := len(dst)
	dst = appendTargets(dst, ms)
	if slices.ContainsFunc(ms, marksPreview) {
		for i := range dst[first:] {
			dst[first+i].Preview = true
		}
	}
	return dst
}

func marksPreview(m *labels.Matcher) bool {
	return m.Name == "__ignore_usage__" && m.Type == labels.MatchEqual && m.Value == ""
}

// appendTargets appends the metrics that a selector names, or else its pattern.
func appendTargets(dst []Read, ms []*labels.Matcher) []Read {
	var ofName []*labels.Matcher
	for _, m := range ms {
		switch {
		case m.Name != model.MetricNameLabel || series.MatchesAll(m):
		case m.Type == labels.MatchEqual:
			if m.Value == "" { // Each series has a name.
				return dst
			}
			return append(dst, Read{Metric: m.Value})
		case m.Type == labels.MatchRegexp:
			ofName = append(ofName, m)
		}
	}
	if ofName == nil {
		return append(dst, Read{Pattern: Pattern(ms)})
	}
	listed := ofName[0].SetMatches()
	if len(listed) == 0 || len(listed) > maxListed {
		return append(dst, Read{Pattern: Pattern(ofName)})
	}
	for _, name := range listed {
		if name != "" {
			dst = append(dst, Read{Metric: name})
		}
	}
	return dst
}

// Pattern returns a short selector that matches at least the series that the matchers do.
func Pattern(ms []*labels.Matcher) string {
	room := maxPatternBytes
	return series.SelectorText(slices.DeleteFunc(slices.Clone(ms), func(m *labels.Matcher) bool {
		const syntax = 8
		size := len(m.Name) + len(m.Value) + syntax
		if size > room || series.MatchesAll(m) {
			return true
		}
		room -= size
		return false
	}))
}

// Reads returns what an expression reads.
func Reads(expr parser.Node) (reads []Read) {
	eachSelector(expr, func(ms []*labels.Matcher) { reads = AppendReads(reads, ms) })
	return reads
}

var targetInfo = []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "target_info")}

// eachSelector visits the selectors of an expression. The function info reads target_info, unless its second argument names others.
func eachSelector(node parser.Node, visit func([]*labels.Matcher)) {
	switch n := node.(type) {
	case *parser.VectorSelector:
		visit(n.LabelMatchers)
	case *parser.AggregateExpr:
		if countsAnySeries(n) {
			return
		}
	case *parser.Call:
		if n.Func.Name == "info" && !namesMetrics(n.Args[1:]) {
			visit(targetInfo)
			eachSelector(n.Args[0], visit)
			return
		}
	}
	for child := range parser.ChildrenIter(node) {
		eachSelector(child, visit)
	}
}

// countsAnySeries reports whether an aggregation only counts or groups the series of a selector without a name, as people do who
// look at their cost. That depends on no metric in particular.
func countsAnySeries(n *parser.AggregateExpr) bool {
	operand := n.Expr
	for inner, ok := operand.(*parser.ParenExpr); ok; inner, ok = operand.(*parser.ParenExpr) {
		operand = inner.Expr
	}
	selector, ok := operand.(*parser.VectorSelector)
	return ok && (n.Op == parser.COUNT || n.Op == parser.GROUP) && len(Named(selector.LabelMatchers)) == 0
}

func namesMetrics(args parser.Expressions) bool {
	return slices.ContainsFunc(args, func(arg parser.Expr) bool {
		return slices.ContainsFunc(slices.Concat(parser.ExtractSelectors(arg)...), func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel })
	})
}

// word matches what may be the name of a metric, also in quotes.
var word = regexp.MustCompile(`[a-zA-Z_:][\w:.]*`)

// Mentions returns each word of a text as a Read. It is for queries that can't be parsed, such as those in templates.
func Mentions(text string) (reads []Read) {
	for _, name := range word.FindAllString(text, -1) {
		reads = append(reads, Read{Metric: name})
	}
	return reads
}

// Named returns the metrics that a selector names. A lookup of labels depends on these, but one without a name is only browsing.
func Named(ms []*labels.Matcher) []Read {
	return slices.DeleteFunc(AppendReads(nil, ms), func(r Read) bool { return r.Metric == "" })
}
