package querier

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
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
	answer *eval.Result // result of the whole query, if all of it was evaluated
	// Corrections of promql's statistics, which count the replacement series.
	samples, newSamples, series int64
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
	return v.each(func(x *eval.Expr, at parser.Expr, p eval.Params, repeat int64) (parser.Expr, error) {
		return v.replace(ctx, x, at, p, repeat)
	})
}

// each calls replace for each part of the query that can be evaluated over columns, as eval.Rewrite does: the largest
// part first, and its inner parts only if it was not replaced. repeat is how often the query evaluates the steps of x.
func (v *vectorizer) each(replace func(x *eval.Expr, at parser.Expr, p eval.Params, repeat int64) (parser.Expr, error)) error {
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
	v.root = stmt.Expr
	for p, ok := v.root.(*parser.ParenExpr); ok; p, ok = v.root.(*parser.ParenExpr) {
		v.root = p.Expr
	}
	return eval.Rewrite(&stmt.Expr, v.mode, func(x *eval.Expr, at parser.Expr, once bool) (parser.Expr, error) {
		g := grid
		if once {
			g.Steps = 1
		}
		return replace(x, at, eval.Params{
			Grid: g, Lookback: stmt.LookbackDelta.Milliseconds(),
			Workers: runtime.GOMAXPROCS(0), Helpers: v.source.engine.helpers, MaxSamples: v.source.engine.opts.MaxSamples,
			Points: at == v.root,
		}, int64(grid.Steps/g.Steps))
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

// replace evaluates x and returns its replacement, or nil if promql must evaluate it. repeat is how often the query
// evaluates the steps of x.
func (v *vectorizer) replace(ctx context.Context, x *eval.Expr, at parser.Expr, p eval.Params, repeat int64) (parser.Expr, error) {
	begin := time.Now()
	res, err := v.evaluate(ctx, x, p)
	v.source.trace.Evaluated(at, explain.Columns, errors.Is(err, eval.ErrFallback), time.Since(begin))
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
	v.samples += res.Samples * repeat
	v.newSamples += res.NewSamples
	v.series += int64(res.Read)
	if p.Points {
		v.answer = res
		return at, nil
	}
	points := res.Count() // promql counts these too.
	v.samples -= points * repeat
	v.newSamples -= points
	v.series -= int64(len(res.Series))

	m := &labels.Matcher{Type: labels.MatchEqual, Name: model.MetricNameLabel, Value: "computed"}
	v.source.selectors.of(m).computed = res
	// Without the parentheses, functions would take it for a selector of the query.
	return &parser.ParenExpr{
		Expr:     &parser.VectorSelector{LabelMatchers: []*labels.Matcher{m}, PosRange: at.PositionRange()},
		PosRange: at.PositionRange(),
	}, nil
}

// evaluate reads the series and evaluates x. In the end, only the result counts towards the account, or the selection
// if promql must evaluate it.
func (v *vectorizer) evaluate(ctx context.Context, x *eval.Expr, p eval.Params) (res *eval.Result, err error) {
	work := tally{account: v.source.account, what: "the operands of an operation or a subquery"}
	if ms := x.Matchers(); ms != nil {
		work.what = selectorText(ms)
	}
	p.Take = work.take
	v.source.selectors.forget(x.Matchers())
	way := decide(x, p, v.source.engine.view(), v.source.fetch)
	if way.by == explain.Nodes {
		if res, err = v.push(ctx, x, p, way); errors.Is(err, eval.ErrFallback) {
			way = byColumns(x, p, v.source.engine.view()) // The nodes may have changed.
		}
	}
	if way.by == explain.Columns {
		if way.sides == nil {
			res, err = v.read(ctx, x, p, way.read, work.what)
		} else {
			res, err = v.over(ctx, x, way.sides, way.inner, p)
		}
	}
	if err == nil {
		err = work.account.Take(computedBytes(res), work.what)
	}
	work.give(0)
	return res, err
}

// over evaluates the operands of x, and then x.
func (v *vectorizer) over(ctx context.Context, x *eval.Expr, parts []*eval.Expr, inner, p eval.Params) (res *eval.Result, err error) {
	done, err := v.evaluateAll(ctx, parts, inner)
	if err == nil {
		res, err = x.Over(ctx, done, p)
	}
	for _, r := range done {
		series := int64(0)
		if err != nil {
			series = int64(r.Read) // promql counts them when it reads them.
		}
		v.source.account.give(computedBytes(r), series)
	}
	return res, err
}

// evaluateAll evaluates the parts, and returns the results so far if there is an error.
func (v *vectorizer) evaluateAll(ctx context.Context, parts []*eval.Expr, p eval.Params) ([]*eval.Result, error) {
	var done []*eval.Result
	for _, x := range parts {
		if p.Grid.Steps == 0 {
			done = append(done, &eval.Result{Grid: p.Grid})
			continue
		}
		r, err := v.evaluate(ctx, x, p)
		if err != nil {
			return done, err
		}
		done = append(done, r)
	}
	return done, nil
}

// read evaluates an expression that reads series. If it can't, it keeps the selected series for promql.
func (v *vectorizer) read(ctx context.Context, x *eval.Expr, p eval.Params, readers plan.Plan, name string) (*eval.Result, error) {
	e, ms := v.source.engine, x.Matchers()
	read := tally{account: v.source.account, what: name}
	var count, bytes int64
	p.Hold = func(s chunk.Series) error {
		count++
		v.source.account.see(s)
		for i := range s.Chunks {
			bytes += int64(len(s.Chunks[i].Data))
		}
		return v.source.account.count(1, e.opts.MaxSeries, name)
	}
	sel := series.Selector{
		Matchers: ms, Mint: readers.Mint, Maxt: readers.Maxt, Days: x.Days(p.Grid), Counters: x.Counters(), Take: read.take,
		// Of equal chunks of several nodes one is dropped, but not if one is raw.
		Raw: !slices.ContainsFunc(readers.Parts, func(p plan.Part) bool { return p.Merged }),
	}
	ctx, selection := v.source.trace.Read(ctx, readers, explain.Series)
	sets, err := e.fanout.Select(ctx, readers, sel)
	selection.Settle(false, err)
	if err != nil {
		return nil, e.storageError(err)
	}
	set := &recorder{SeriesSet: merge.Sets(sets)}
	res, err := x.Run(ctx, set, p)
	e.metrics.series.Add(float64(count))
	e.metrics.bytes.Add(float64(bytes))
	if errors.Is(err, eval.ErrFallback) {
		v.source.account.give(0, count) // promql counts the series when it reads them.
	}
	if errors.Is(err, eval.ErrFallback) && len(ms) > 0 && !sel.Days { // promql does not know windows of a day.
		v.source.selectors.of(ms[0]).selected = &selected{set: set.again(), mint: sel.Mint, maxt: sel.Maxt, taken: &read}
		return nil, err
	}
	if closeErr := set.Close(); err == nil {
		err = closeErr
	}
	read.give(0)
	return res, err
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

// computedBytes returns the memory of a result.
func computedBytes(r *eval.Result) int64 {
	const header, float = 64, 8
	n := int64(0)
	for _, s := range r.Series {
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
