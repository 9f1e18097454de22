package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/promql/parser"
)

// A graph is compared over graphLength before each instant, at the step that $__interval has.
const (
	graphLength = hour
	graphStep   = 5 * minute
)

// question is a query at one instant, or a graph that ends there.
type question struct {
	text string
	expr parser.Expr
	t    int64
	// steps is the number of a graph's steps before t.
	steps int64
	// sourceDelay is added to t for the source.
	sourceDelay int64
	// change is applied to each selector for both servers.
	change func(selector) selector
}

// with returns the question with a further change to its selectors.
func (q question) with(change func(selector) selector) question {
	earlier := q.change
	q.change = func(ms selector) selector { return change(earlier(ms)) }
	return q
}

// first returns the first evaluation time.
func (q question) first() int64 { return q.t - q.steps*graphStep }

// inputs returns what each selector reads.
func (q question) inputs() []selection {
	all := inputs(q.expr, q.t)
	for i, first := range inputs(q.expr, q.first()) {
		all[i].span.mint = first.span.mint
	}
	return all
}

// mismatch is how the answers of the servers to a question differ.
type mismatch struct {
	// series counts the series that differ without a reason. The first ones are described in examples.
	series   int64
	examples []string
	reasons  map[Reason]bool
	// downsampled is set if a server has marked its answer as an estimate.
	downsampled bool
	// otherValues is set if the answers differ even when their labels are ignored.
	otherValues bool
	// differing counts the points of those series, and onlyNaN the ones that only Barograph returns, and whose value is NaN.
	differing, onlyNaN int64
	deviation          deviation
	// ranked is set if a slight difference of values can make the query choose other series. The deviation then ignores labels.
	ranked bool
}

// ask compares the answers of both servers.
func (c *comparison) ask(ctx context.Context, q question) (mismatch, error) {
	// The selection serves only to find labels by which to divide the query.
	read := selection{span: span{q.t, q.t}}
	for _, in := range q.inputs() {
		read.selectors = append(read.selectors, in.selectors...)
		read.span = span{min(read.span.mint, in.span.mint), max(read.span.maxt, in.span.maxt)}
	}
	m := mismatch{reasons: map[Reason]bool{}, ranked: contains(q.expr, choosesAmongTies)}
	err := c.askInParts(ctx, q, read, &m)
	return m, err
}

func (c *comparison) askInParts(ctx context.Context, q question, read selection, m *mismatch) error {
	err := c.askOnce(ctx, q, m)
	if !errors.Is(err, errTooLarge) || len(read.selectors) == 0 {
		return err
	}

	parts, divideErr := c.divide(ctx, read, func(label string) bool { return separable(q.expr, label) })
	if divideErr != nil {
		return divideErr
	}
	if len(parts) == 0 {
		return fmt.Errorf("no label divides the query without changing its result: %w", err)
	}
	for _, part := range parts {
		narrowed := q.with(func(ms selector) selector { return slices.Concat(ms, part) })
		if err := c.askInParts(ctx, narrowed, read.narrow(part), m); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) askOnce(ctx context.Context, q question, m *mismatch) error {
	answer := func(from *server, q question, t int64) (result, error) {
		text, err := rewrite(c.opts.Parser, q.text, q.change)
		if err != nil {
			return result{}, err
		}
		if q.steps == 0 {
			return from.query(ctx, text, t)
		}
		return from.queryRange(ctx, text, span{t - q.steps*graphStep, t}, graphStep)
	}
	source, err := answer(c.source, q, q.t+q.sourceDelay)
	if err != nil {
		return err
	}
	barograph, err := answer(c.barograph, q.with(c.relabeling.imported), q.t)
	if err != nil {
		return err
	}

	m.downsampled = m.downsampled || source.downsampled || barograph.downsampled
	if q.steps == 0 {
		m.series += c.diffResults(source, barograph, "", m)
		return nil
	}

	// The examples come from the newest step that differs.
	var series int64
	for t := q.t; t >= q.first(); t -= graphStep {
		want := source.filter(func(p sample) bool { return p.t == t+q.sourceDelay })
		got := barograph.filter(func(p sample) bool { return p.t == t })
		examples := m.examples
		differing := c.diffResults(want, got, " at "+timeText(t), m)
		if series > 0 {
			m.examples = examples
		}
		series = max(series, differing)
	}
	m.series += series
	return nil
}

func sortedValues(all []resultSeries) []float64 {
	values := make([]float64, len(all))
	for i, s := range all {
		values[i] = s.samples[0].v
	}
	slices.Sort(values)
	return values
}

// diffResults adds the differences between two results of one instant to m, and returns the number of series that differ. when
// ends each example.
func (c *comparison) diffResults(source, barograph result, when string, m *mismatch) (series int64) {
	want, got := sortedValues(source.series), sortedValues(barograph.series)
	m.otherValues = m.otherValues || !slices.EqualFunc(want, got, near)
	if m.ranked {
		m.deviation.count(want, slices.DeleteFunc(got, math.IsNaN))
	}

	type sides struct{ source, barograph []resultSeries }
	byIdentity := map[string]*sides{}
	sidesOf := func(s resultSeries) *sides {
		ls := s.labels
		if c.source.victoria { // Many of its functions keep the metric name.
			ls = withoutName(ls)
		}
		key := c.relabeling.key(ls)
		if byIdentity[key] == nil {
			byIdentity[key] = &sides{}
		}
		return byIdentity[key]
	}
	for _, s := range source.series {
		both := sidesOf(s)
		both.source = append(both.source, s)
	}
	for _, s := range barograph.series {
		both := sidesOf(s)
		both.barograph = append(both.barograph, s)
	}

	for _, key := range slices.Sorted(maps.Keys(byIdentity)) {
		both := byIdentity[key]
		if len(both.source) == 0 && len(both.barograph) == 1 && both.barograph[0].samples[0].isNaN() {
			m.onlyNaN++
		} else if !m.ranked {
			m.deviation.count(sortedValues(both.source), sortedValues(both.barograph))
		}
		v := c.diffSeries(both.source, both.barograph)
		for _, reason := range v.reasons {
			m.reasons[reason] = true
		}
		if v.problem == "" {
			continue
		}
		series++
		m.differing++
		if len(m.examples) < maxExamples {
			m.examples = append(m.examples, v.problem+when)
		}
	}
	return series
}

// diffSeries compares the series of two results that have one identity.
func (c *comparison) diffSeries(source, barograph []resultSeries) (v verdict) {
	for _, want := range source {
		i := slices.IndexFunc(barograph, func(got resultSeries) bool { return slices.EqualFunc(want.samples, got.samples, sample.sameValue) })
		if i < 0 {
			got := "nothing"
			if len(barograph) > 0 {
				got = barograph[0].valueText()
			}
			return verdict{problem: fmt.Sprintf("%s: the source returns %s, and Barograph %s", want.labels, want.valueText(), got)}
		}

		v.reasons = append(v.reasons, c.relabeling.reasons(want.labels, barograph[i].labels)...)
		if a, b := want.samples[0].v, barograph[i].samples[0].v; c.source.victoria && a != b && !math.IsNaN(a) {
			v.reasons = append(v.reasons, Rounding)
		}
		barograph = slices.Delete(barograph, i, i+1)
	}
	if len(barograph) > 0 {
		return verdict{problem: fmt.Sprintf("%s: the source returns nothing, and Barograph %s", barograph[0].labels, barograph[0].valueText())}
	}
	return v
}

func (s resultSeries) valueText() string {
	if len(s.samples) > 1 {
		return fmt.Sprintf("%d samples", len(s.samples))
	}
	return s.samples[0].valueText()
}
