package querier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// vectorizer evaluates parts of a query over columns, and promql evaluates the rest. It replaces such a part by a
// selector. The series of this selector have a sample at each step, either the value or a stale marker. So promql finds
// a value at exactly the steps that have one, whatever the lookback is.
type vectorizer struct {
	source *queryable
	mode   eval.Mode
	query  promql.Query
	root   parser.Expr  // the expression of the query
	grid   eval.Grid    // its steps
	answer *eval.Result // result of the whole query, if all of it was evaluated
	// asTable says that the result of an instant query may be a Table.
	asTable bool
	// Corrections of promql's statistics, which count the replacement series.
	samples, newSamples, series int64

	// These are for evaluating operands concurrently: see evaluateOperands.
	concurrent bool
	forked     atomic.Bool // An operand has had a goroutine of its own.

	mu sync.Mutex // guards source.selectors while operands are evaluated, and leftOver
	// leftOver has the results of the operands of nodes that were left to promql; nil for those that were left too.
	leftOver map[*eval.Expr]*eval.Result
}

// columnar returns the vectorizer for a query, or nil if columns are disabled or can't be used.
func (e *Engine) columnar(source *queryable, opts promql.QueryOpts, s *scope.Scope) *vectorizer {
	if e.opts.Plain || opts != nil && opts.EnablePerStepStats() && e.opts.has(featurePerStepStats) {
		return nil // Only promql counts samples by step.
	}
	return &vectorizer{source: source, mode: e.mode(opts, s)}
}

func (e *Engine) mode(opts promql.QueryOpts, s *scope.Scope) eval.Mode {
	m := eval.Mode{
		DelayedNames: e.opts.has(featureDelayedNames),
		StartTimes:   e.opts.has(featureStartTimes),
		TypeUnit:     e.opts.has(featureTypeUnitLabels),
		SubqueryStep: e.subqueryStep(),
		Scope:        s,
	}
	if opts != nil && opts.UseStartTimestamps() != nil {
		m.StartTimes = *opts.UseStartTimestamps()
	}
	return m
}

// rewrite evaluates the parts that it can, and replaces them in the expression of the query.
func (v *vectorizer) rewrite(ctx context.Context) error {
	defer v.source.trace.SortReads()
	return v.each(func(x *eval.Expr, at parser.Expr, p eval.Params, nesting eval.Nesting) (parser.Expr, error) {
		return v.replace(ctx, x, at, p, nesting)
	})
}

// each calls replace for each part of the query that can be evaluated over columns, as eval.Rewrite does: the largest
// part first, and its inner parts only if it was not replaced.
func (v *vectorizer) each(replace func(x *eval.Expr, at parser.Expr, p eval.Params, nesting eval.Nesting) (parser.Expr, error)) error {
	if v == nil {
		return nil
	}
	stmt, ok := v.query.Statement().(*parser.EvalStmt)
	if !ok {
		return nil
	}
	grid, ok := gridOf(stmt)
	if !ok {
		return nil
	}
	v.root, v.grid = stmt.Expr, grid
	for p, ok := v.root.(*parser.ParenExpr); ok; p, ok = v.root.(*parser.ParenExpr) {
		v.root = p.Expr
	}
	e := v.source.engine
	params := eval.Params{
		Grid: grid, Lookback: stmt.LookbackDelta.Milliseconds(), Workers: e.cores(), Helpers: e.helpers,
		MaxSamples: e.opts.MaxSamples, SkipConsumed: e.opts.skipConsumed, Trimmed: true,
	}
	return eval.Rewrite(&stmt.Expr, v.mode, func(x *eval.Expr, at parser.Expr, nesting eval.Nesting) (parser.Expr, error) {
		p := nesting.Params(params)
		if p.Grid.Steps == 0 { // promql evaluates nothing in a subquery without steps.
			return nil, nil
		}
		if nesting.ShiftsAt(grid) {
			return nil, nil
		}
		p.Points = at == v.root
		return replace(x, at, p, nesting)
	})
}

// gridOf returns the steps of a statement as promql counts them.
func gridOf(s *parser.EvalStmt) (eval.Grid, bool) {
	start, end := s.Start.UnixNano()/int64(time.Millisecond), s.End.UnixNano()/int64(time.Millisecond)
	if s.Start.Equal(s.End) && s.Interval == 0 {
		return eval.Grid{Start: start, Step: 1, Steps: 1}, true
	}
	step := s.Interval.Milliseconds()
	if step <= 0 || end < start {
		return eval.Grid{}, false
	}
	return eval.Grid{Start: start, Step: step, Steps: int((end-start)/step) + 1}, true
}

// replace evaluates x and returns its replacement, or nil if promql must evaluate it.
func (v *vectorizer) replace(ctx context.Context, x *eval.Expr, at parser.Expr, p eval.Params, nesting eval.Nesting) (parser.Expr, error) {
	res, err := v.resultOf(ctx, x, p)
	switch {
	case errors.Is(err, eval.ErrFallback):
		v.source.engine.metrics.columnar.WithLabelValues("left").Inc()
		return nil, nil
	case errors.Is(err, eval.ErrTooManySamples):
		return nil, promql.ErrTooManySamples("query execution")
	case err != nil:
		return nil, fmt.Errorf("expanding series: %w", err) // The same text as promql's.
	}
	v.source.engine.metrics.columnar.WithLabelValues("computed").Inc()
	if p.Points {
		v.answer, v.samples, v.newSamples, v.series = res, res.Samples, res.NewSamples, int64(res.Read)
		return at, nil
	}

	// promql counts the series of the result instead of those behind it.
	samples, reads := nesting.Uncounted(v.grid, res)
	v.samples += samples
	v.newSamples += reads
	v.series += int64(res.Read - len(res.Series))

	m := &labels.Matcher{Type: labels.MatchEqual, Name: model.MetricNameLabel, Value: "computed"}
	v.source.selectors.of(m).computed = res
	// Without the parentheses, functions would take it for a selector of the query.
	return &parser.ParenExpr{
		Expr:     &parser.VectorSelector{LabelMatchers: []*labels.Matcher{m}, PosRange: at.PositionRange()},
		PosRange: at.PositionRange(),
	}, nil
}

// tally counts the bytes that it takes from an account.
type tally struct {
	account *Account
	what    string
	bytes   atomic.Int64
}

func (t *tally) take(n int64) error {
	err := t.account.Take(n, t.what)
	if err == nil {
		t.bytes.Add(n)
	}
	return err
}

// give releases all bytes that were taken, and a number of series.
func (t *tally) give(series int64) { t.account.give(t.bytes.Swap(0), series) }

// keepOnly leaves n bytes in the account in place of those that were taken, or none after an error.
func (t *tally) keepOnly(n int64) error {
	defer t.give(0)
	if more := n - t.bytes.Load(); more > 0 {
		if err := t.take(more); err != nil {
			return err
		}
	}
	t.bytes.Add(-n)
	return nil
}

// computedBytes returns the memory of a result.
func computedBytes(r *eval.Result) int64 {
	const header, float = 128, 8
	n := int64(0)
	for i := range r.Series {
		s := &r.Series[i]
		n += header + int64(len(s.Labels)) + int64(len(s.Floats))*float + int64(len(s.Points))*pointBytes
		n += s.HistogramBytes()
		for _, p := range s.HPoints {
			n += pointBytes + int64(p.H.Size())
		}
	}
	return n
}

// finish completes the statistics after promql has finished, and closes selections that it did not read.
func (v *vectorizer) finish() {
	if v == nil {
		return
	}
	for _, known := range v.source.selectors {
		known.drop() // It was not read.
	}
	if s := v.query.Stats(); s != nil && s.Samples != nil {
		s.Samples.TotalSamples += v.samples
		s.Samples.SamplesRead += v.newSamples
		s.Samples.TotalSeries += v.series
	}
}

// result returns the result of the query if all of it was evaluated over columns. Like promql's, it is a vector in the
// order of the series, or a matrix sorted by labels.
func (v *vectorizer) result() *promql.Result {
	if v == nil || v.answer == nil {
		return nil
	}
	stmt := v.query.Statement().(*parser.EvalStmt)
	res := &promql.Result{Warnings: v.answer.Annotations}
	switch {
	case stmt.Interval != 0:
		res.Value = answerMatrix(v.answer)
	case v.asTable:
		res.Value = Table{v.answer}
	default:
		res.Value = Table{v.answer}.vector()
	}
	if s := v.query.Stats(); s != nil && s.Samples != nil {
		s.Samples.UpdatePeak(int(v.answer.Count()))
	}
	return res
}

func answerMatrix(r *eval.Result) promql.Matrix {
	sorted := make([]*eval.Series, len(r.Series))
	for i := range sorted {
		sorted[i] = &r.Series[i]
	}
	series.SortByLabels(sorted, func(s *eval.Series) series.Labels { return s.Labels })

	out := make(promql.Matrix, len(sorted))
	builder := labels.NewScratchBuilder(8)
	for i, s := range sorted {
		out[i] = promql.Series{Metric: merge.Labels(&builder, s.Labels), Floats: s.Points, Histograms: s.HPoints}
	}
	return out
}

// release releases the memory of the answer.
func (v *vectorizer) release() {
	if v != nil && v.answer != nil {
		v.answer.Release()
	}
}
