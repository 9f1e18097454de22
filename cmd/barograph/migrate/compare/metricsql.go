package compare

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"
)

// maxDeviation is the difference, relative to the larger value, up to which MetricsQL excuses a point.
const maxDeviation = 0.1

const (
	adviceOnSyntax = "If the query uses MetricsQL, rewrite it in PromQL."
	adviceOnRanges = "In PromQL, rate and similar functions need two samples within their range, and do not use the sample before it. " +
		"Make each range at least four scrape intervals long."
	adviceOnExtrapolation = "PromQL extrapolates from the samples within a range, whereas MetricsQL begins at the sample before it. " +
		"The two differ less in a longer range. If the new values suit you, leave the query out of the comparison."
	adviceOnNewCounters = "PromQL does not count the first value of a new series as an increase. Export counters as 0 before their first event."
	adviceOnDips        = "PromQL takes even a small dip of a counter for a reset. Use resets() to find such dips, and scrape each series only once."
	adviceOnVMRange     = "histogram_quantile cannot read buckets with the label vmrange, which is also how VictoriaMetrics stores native " +
		"histograms. Export buckets with the label le, or query the native histogram."
	adviceOnRareSamples = "A selector looks back only 5 minutes. For rarer samples, use last_over_time with a range of two intervals."
)

// deviation counts the points, each a series at one time, that either server returns.
type deviation struct {
	points int64
	// missing are those that only the source returns, and extra those that only Barograph returns.
	missing, extra int64
	// apart are those whose values differ by more than maxDeviation.
	apart int64
	// zero are those among apart that are 0 in Barograph, as changes() is in a range with one sample.
	zero int64
}

// count adds the sorted values that each server returns for the same points.
func (d *deviation) count(source, barograph []float64) {
	d.points += int64(max(len(source), len(barograph)))
	d.missing += int64(max(0, len(source)-len(barograph)))
	d.extra += int64(max(0, len(barograph)-len(source)))
	for i := range min(len(source), len(barograph)) {
		if isClose(source[i], barograph[i]) {
			continue
		}
		d.apart++
		if barograph[i] == 0 {
			d.zero++
		}
	}
}

func isClose(want, got float64) bool {
	difference, larger := math.Abs(got-want), max(math.Abs(want), math.Abs(got))
	return near(want, got) || !math.IsInf(larger, 0) && difference <= (maxDeviation+tolerance)*larger
}

func (d deviation) far() int64 { return d.missing + d.extra + d.apart }

// divergence is how far the two query engines disagree about the same samples, over all instants of a query.
type divergence struct {
	deviation
	// newest is the mismatch at the newest instant that has a far point.
	newest *mismatch
	time   int64
}

// add adds an instant. Instants come newest first.
func (d *divergence) add(t int64, m *mismatch) {
	more := m.deviation
	d.deviation = deviation{d.points + more.points, d.missing + more.missing, d.extra + more.extra, d.apart + more.apart, d.zero + more.zero}
	if d.newest == nil && more.far() > 0 {
		d.newest, d.time = m, t
	}
}

// breaksQuery reports whether most points are missing or far apart.
func (d *divergence) breaksQuery() bool { return 2*d.far() > d.points }

func (d *divergence) finding(query Query, expr parser.Expr) Finding {
	return Finding{
		Status: Unexplained, Where: query.Where, Query: query.Text, Time: utc(d.time), Series: d.newest.series, Examples: d.newest.examples,
		Detail: fmt.Sprintf("both servers have the same samples, but of %d points with data, Barograph lacks %d, only Barograph has %d, "+
			"and %d differ by over %g %%", d.points, d.missing, d.extra, d.apart, 100*maxDeviation),
		Advice: d.advice(expr),
	}
}

// advice returns what may have caused the deviation of an expression.
func (d deviation) advice(expr parser.Expr) (all []string) {
	calls := func(names ...string) bool {
		return contains(expr, func(node parser.Node) bool {
			call, ok := node.(*parser.Call)
			return ok && slices.Contains(names, call.Func.Name)
		})
	}

	if strings.Contains(expr.String(), "vmrange") {
		return []string{adviceOnVMRange}
	}
	if calls("rate", "irate", "increase", "delta", "idelta", "deriv", "changes", "predict_linear") {
		if d.missing+d.zero > d.apart-d.zero {
			all = append(all, adviceOnRanges)
		} else {
			all = append(all, adviceOnExtrapolation)
		}
	}
	if calls("increase", "changes", "delta") {
		all = append(all, adviceOnNewCounters)
	}
	if calls("rate", "irate", "increase") && d.apart+d.extra > d.missing {
		all = append(all, adviceOnDips)
	}
	if calls("histogram_quantile") && d.missing > 0 {
		all = append(all, adviceOnVMRange)
	}
	if len(all) == 0 {
		all = append(all, adviceOnRareSamples)
	}
	return all
}

// compareOperands looks for an alert that can no longer fire, although its results agree because it fires in neither server. That
// is so if Barograph mostly lacks the series that it compares.
func (c *comparison) compareOperands(ctx context.Context, query Query, expr parser.Expr) ([]Finding, error) {
	for _, operand := range operands(expr) {
		if operand == expr {
			continue
		}
		if c.source.victoria && contains(operand, differsInMetricsQL) {
			if f, err := c.findMissing(ctx, query, question{text: operand.String(), expr: operand, change: anySpelling}); f != nil || err != nil {
				return f, err
			}
		}

		advice := spellingAdvice(operand)
		if advice == "" {
			continue
		}
		f, err := c.findMissing(ctx, query, question{text: operand.String(), expr: operand, change: unchanged})
		if len(f) > 0 && f[0].Status == Unexplained {
			f[0].Status, f[0].Reason, f[0].Detail, f[0].Advice = Expected, BoundSpelling, advice, nil
		}
		if f != nil || err != nil {
			return f, err
		}
	}
	return nil, nil
}

// findMissing asks a question at all instants. It returns a finding if Barograph lacks most points or has 0 instead, or if
// a request fails.
func (c *comparison) findMissing(ctx context.Context, query Query, q question) ([]Finding, error) {
	var engines divergence
	for _, q.t = range instants(c.span, c.opts.Points) {
		m, err := c.ask(ctx, q)
		if isFatal(err) {
			return nil, err
		}
		if err != nil {
			detail := fmt.Sprintf("evaluate %s: %v", q.text, err)
			return []Finding{{Status: Unchecked, Where: query.Where, Query: query.Text, Time: utc(q.t), Detail: detail}}, nil
		}
		if !m.downsampled {
			engines.add(q.t, &m)
		}
	}
	if 2*(engines.missing+engines.zero) <= engines.points {
		return nil, nil
	}

	f := engines.finding(query, q.expr)
	f.Detail = fmt.Sprintf("the alert may never fire: Barograph lacks %d of the %d points of %s", engines.missing, engines.points, q.text)
	if engines.zero > 0 {
		f.Detail += fmt.Sprintf(", and has 0 instead of %d others", engines.zero)
	}
	return []Finding{f}, nil
}

// operands returns the largest vectors within an expression that filter nothing, and so have series whether or not an alert
// fires. It leaves out subqueries, whose parts are evaluated at other times.
func operands(node parser.Node) (all []parser.Expr) {
	if expr, ok := node.(parser.Expr); ok && expr.Type() == parser.ValueTypeVector && !contains(expr, filtersSeries) {
		return []parser.Expr{expr}
	}
	if _, ok := node.(*parser.SubqueryExpr); ok {
		return nil
	}
	for _, child := range parser.Children(node) {
		all = append(all, operands(child)...)
	}
	return all
}

func filtersSeries(node parser.Node) bool {
	switch node := node.(type) {
	case *parser.BinaryExpr:
		return node.Op.IsComparisonOperator() || node.Op.IsSetOperator()
	case *parser.Call:
		return strings.HasPrefix(node.Func.Name, "absent")
	}
	return false
}
