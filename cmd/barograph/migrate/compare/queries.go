package compare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/selectors"
)

// instants returns up to n times that are spread evenly over a span, the newest first. Times that are an hour or more apart are
// whole hours, at which downsampled data gives exact results.
func instants(over span, n int) []int64 {
	step := max(1, over.length()/int64(n))
	var times []int64
	for t := over.maxt; over.contains(t) && len(times) < n; t -= step {
		if step >= hour {
			times = append(times, t-t%hour)
		} else {
			times = append(times, t)
		}
	}
	return times
}

// compareQuery compares a query or a graph at each instant, up to the first that fails. It returns one finding for each reason.
func (c *comparison) compareQuery(ctx context.Context, query Query) ([]Finding, error) {
	about := Finding{Status: Unchecked, Where: query.Where, Query: query.Text}
	if query.Skipped != "" {
		about.Detail = query.Skipped
		return []Finding{about}, nil
	}
	expr, err := c.opts.Parser.ParseExpr(query.Text)
	if err != nil {
		about.Detail = err.Error()
		if c.source.victoria {
			about.Advice = []string{adviceOnSyntax}
		}
		return []Finding{about}, nil
	}

	findings, err := c.compareInstants(ctx, query, expr)
	reported := slices.ContainsFunc(findings, func(f Finding) bool { return f.Status != Expected || f.Detail != "" })
	if err != nil || reported || !query.Alert {
		return findings, err
	}
	dead, err := c.compareOperands(ctx, query, expr)
	return append(findings, dead...), err
}

// compareInstants compares a query that has been parsed.
func (c *comparison) compareInstants(ctx context.Context, query Query, expr parser.Expr) ([]Finding, error) {
	about := Finding{Status: Unchecked, Where: query.Where, Query: query.Text}
	var findings []Finding
	var engines divergence
	for _, t := range instants(c.span, c.opts.Points) {
		about.Time = utc(t)
		q := question{text: query.Text, expr: expr, t: t, change: unchanged}
		if query.Graph && expr.Type() != parser.ValueTypeMatrix {
			q.steps = min(graphLength-1, t-c.span.mint) / graphStep
		}

		m, v, err := c.compareAnswers(ctx, q)
		switch {
		case isFatal(err):
			return nil, err
		case err != nil:
			about.Detail = err.Error()
			return append(findings, about), nil
		case v.problem != "":
			about.Status, about.Detail, about.Series, about.Examples = Unexplained, v.problem, m.series, m.examples
			return append(findings, about), nil
		case m.series == 0 || slices.Contains(v.reasons, MetricsQL):
			engines.add(t, cmp.Or(v.rest, &m))
		}

		for _, reason := range v.reasons {
			if slices.ContainsFunc(findings, func(f Finding) bool { return f.Reason == reason }) {
				continue
			}
			f := about
			f.Status, f.Reason, f.Series, f.Examples = Expected, reason, m.series, m.examples
			if reason == BoundSpelling && m.series > 0 {
				f.Detail = spellingAdvice(expr)
			}
			findings = append(findings, f)
		}
	}

	if engines.breaksQuery() {
		findings = slices.DeleteFunc(findings, func(f Finding) bool { return f.Reason == MetricsQL })
		findings = append(findings, engines.finding(query, expr))
	}
	return findings, nil
}

func unchanged(ms selector) selector { return ms }

// spellingAdvice says how to change a query that selects a bound by a spelling that Barograph does not have.
func spellingAdvice(expr parser.Expr) string {
	for _, use := range selectors.In("", expr) {
		onBounds := slices.DeleteFunc(slices.Clone(use.Matchers), func(m *labels.Matcher) bool { return !slices.Contains(boundLabels, m.Name) })
		if advice := (selectors.Use{Matchers: onBounds}).Pitfall(); advice != "" {
			return advice
		}
	}
	return ""
}

// compareAnswers asks both servers a question, and explains any difference.
func (c *comparison) compareAnswers(ctx context.Context, q question) (mismatch, verdict, error) {
	m, err := c.ask(ctx, q)
	if err != nil {
		return m, verdict{}, err
	}
	if m.series == 0 {
		return m, verdict{reasons: slices.Sorted(maps.Keys(m.reasons))}, nil
	}

	// Nothing explains a difference if the samples behind it differ.
	data, err := c.compareInputs(ctx, q, c.span)
	if err != nil || data.problem != "" {
		return m, data, err
	}
	read := inputEvidence{reasons: data.reasons}
	for _, outside := range []span{{math.MinInt64, c.span.mint - 1}, {c.span.maxt + 1, math.MaxInt64}} {
		data, err := c.compareInputs(ctx, q, outside)
		if err != nil {
			return m, verdict{}, err
		}
		read.reasons = append(read.reasons, data.reasons...)
		read.differOutside = read.differOutside || data.problem != ""
	}

	v, err := c.explain(ctx, q, m, read)
	if len(v.reasons) == 0 {
		v.problem = "the results differ, although both servers have the same samples; stale markers or the lookback period may differ"
	}
	return m, v, err
}

// inputEvidence describes the samples that a query reads, of which none is missing within the compared time range.
type inputEvidence struct {
	// reasons are those of their expected differences.
	reasons []Reason
	// differOutside is set if they have other differences before or after that range.
	differOutside bool
}

// explain returns the reasons for a mismatch, if it finds any.
func (c *comparison) explain(ctx context.Context, q question, m mismatch, read inputEvidence) (verdict, error) {
	// Some causes can be removed from the query. The answers then have to agree, or to differ for a further reason.
	var removed []Reason
	for _, cause := range []struct {
		reason Reason
		remove func(selector) selector
	}{{OwnMetrics, withoutOwnMetrics}, {BoundSpelling, anySpelling}} {
		if !slices.Contains(read.reasons, cause.reason) {
			continue
		}
		q = q.with(cause.remove)
		rest, err := c.ask(ctx, q)
		if err != nil {
			return verdict{}, err
		}
		if rest.series != m.series || !slices.Equal(rest.examples, m.examples) {
			removed = append(removed, cause.reason)
		}
		if rest.series == 0 {
			return verdict{reasons: removed}, nil
		}
		m = rest
	}

	reason, err := c.explainEvaluation(ctx, q, m, read)
	if err != nil || reason == "" {
		return verdict{}, err
	}
	return verdict{reasons: append(removed, reason), rest: &m}, nil
}

func withoutOwnMetrics(ms selector) selector {
	return append(slices.Clone(ms), labels.MustNewMatcher(labels.MatchNotEqual, model.JobLabel, ownJob))
}

// explainEvaluation returns why the servers compute different results from equivalent samples, or "".
func (c *comparison) explainEvaluation(ctx context.Context, q question, m mismatch, read inputEvidence) (Reason, error) {
	if c.source.closedRanges {
		// A millisecond earlier, what was at the start of a range is inside it for both servers. That can make Barograph's
		// answer an estimate, so the source is also asked a millisecond later, when it is outside for both.
		earlier, later := q, q
		earlier.t--
		later.sourceDelay = 1
		for _, shifted := range []question{earlier, later} {
			rest, err := c.ask(ctx, shifted)
			if err != nil {
				return "", err
			}
			if rest.series == 0 {
				return RangeBoundary, nil
			}
			m.otherValues = m.otherValues && rest.otherValues
		}
	}

	switch {
	case read.differOutside:
		return OutsideRange, nil
	case m.downsampled:
		return Downsampled, nil
	case c.source.victoria && m.onlyNaN == m.differing:
		return NaNValues, nil
	case slices.Contains(read.reasons, Expired):
		return Expired, nil
	case !m.otherValues && contains(q.expr, choosesAmongTies):
		return Ties, nil
	case c.source.victoria && contains(q.expr, differsInMetricsQL):
		return MetricsQL, nil
	}

	// For these reasons, the servers evaluate different samples although none is missing.
	for _, reason := range []Reason{MergedSeries, DuplicateTimestamps, NaNValues} {
		if slices.Contains(read.reasons, reason) {
			return reason, nil
		}
	}

	// In a graph, VictoriaMetrics bridges the time between rare samples.
	if c.source.victoria && q.steps > 0 {
		return MetricsQL, nil
	}
	return "", nil
}

// compareInputs compares the samples that a query reads within a time range. It stops at the first problem.
func (c *comparison) compareInputs(ctx context.Context, q question, within span) (verdict, error) {
	reasons := map[Reason]bool{}
	for _, in := range q.inputs() {
		for over := range c.source.allowed(in.span.intersect(within)).days() {
			metrics, err := c.inputMetrics(ctx, selection{selectors: in.selectors, span: over})
			if err != nil {
				return verdict{}, err
			}

			for _, metric := range metrics {
				var o outcome
				if err := c.compareMetric(ctx, metric, selection{selectors: forMetric(in.selectors, metric), span: over}, &o); err != nil {
					return verdict{}, fmt.Errorf("the results differ; compare the samples of %s: %w", metricText(metric), err)
				}
				if o.unexplained > 0 {
					return verdict{problem: "it reads " + o.examples[0]}, nil
				}
				for reason := range o.expected {
					reasons[reason] = true
				}
			}
		}
	}
	return verdict{reasons: slices.Collect(maps.Keys(reasons))}, nil
}

// inputMetrics returns the metrics of a selection with one selector. Most selectors name theirs, which saves a lookup.
func (c *comparison) inputMetrics(ctx context.Context, s selection) ([]string, error) {
	if metric := (selectors.Use{Matchers: s.selectors[0]}).Metric(); metric != "" && s.allows(model.MetricNameLabel, metric) {
		return []string{metric}, nil
	}
	return c.metricNames(ctx, s)
}
