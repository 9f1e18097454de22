package eval

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Params of one run.
type Params struct {
	Grid     Grid
	Lookback int64 // milliseconds
	// Workers is the most pieces into which the series are split. The result depends on it, but not on how many helpers are free.
	Workers int
	// Helpers evaluate pieces beside the caller. If it is nil, the run has helpers of its own.
	Helpers *Helpers
	// MaxSamples is the most values that all series may have together.
	MaxSamples int
	// Hold is called with each series that is read, and Take before memory is allocated. Their errors end the run.
	// Several goroutines may call Take.
	Hold func(chunk.Series) error
	Take func(bytes int64) error
	// Points asks for points instead of values.
	Points bool
	// PerStep asks for the statistics of each step.
	PerStep bool
}

// Result is the result of an expression.
type Result struct {
	Grid        Grid
	Series      []Series
	Annotations annotations.Annotations
	// Read is the number of series that were read.
	Read int
	// Samples is the sum of the samples in the windows of all steps. NewSamples counts a sample only once if windows
	// overlap. These are the engine's statistics.
	Samples, NewSamples int64

	steps Statistics // with Params.PerStep
	slabs []*slab    // of the points

	dropped series.Labels // see Part, also for the next ones
	differ  bool
	bytes   int64
	overlap time.Duration
}

// Run evaluates the expression over a set of series, whose chunks must stay valid until the run ends. The results don't
// refer to the set. Series without a value are left out.
func (x *Expr) Run(ctx context.Context, set chunk.SeriesSet, p Params) (*Result, error) {
	r, err := x.start(&p, func() (*inputs, error) { return x.gather(set, &p) })
	if err != nil {
		return nil, err
	}
	return r.evaluate(ctx)
}

// perStep returns the statistics of each step.
func (r *run) perStep() Statistics {
	all := newStatistics(r.params.Grid.Steps)
	for _, p := range r.pieces {
		all.add(p.steps)
	}
	return all
}

func (r *run) evaluate(ctx context.Context) (*Result, error) {
	if r.expr.op == 0 {
		if err := r.work(ctx); err != nil {
			r.release()
			return nil, err
		}
		res := r.result()
		if r.params.PerStep {
			res.steps = r.perStep()
		}
		return res, nil
	}
	part, err := r.part(ctx)
	if err != nil {
		return nil, err
	}
	return r.expr.Finish(*r.params, part)
}

// start gathers the series and takes the memory for evaluating them.
func (x *Expr) start(p *Params, gather func() (*inputs, error)) (*run, error) {
	agg, ok := x.aggregate(p.Grid)
	if !ok {
		return nil, ErrFallback
	}
	in, err := gather()
	if err != nil {
		return nil, err
	}
	r := &run{expr: x, params: p, agg: agg, inputs: in, order: in.byGroup()}
	return r, r.takeAll()
}

// run is a running evaluation.
type run struct {
	*inputs
	expr    *Expr
	params  *Params
	sides   []*Result // the inner results of a join or a subquery
	agg     partial.Aggregate
	order   []int32
	whole   bool     // No group is split between workers.
	found   []Series // without an aggregation: the results by group, without labels
	pieces  []*piece // by worker
	points  atomic.Int64
	samples atomic.Int64
	reads   atomic.Int64
	overlap atomic.Int64 // in nanoseconds, see Part
}

// piece is the result of one worker.
type piece struct {
	groups []done
	points points
	steps  Statistics
	annos  annotations.Annotations
}

// done is a worker's partial result of one group.
type done struct {
	group  int32
	column *partial.Column
}

// Another worker pays off only from this many series, and from this many values, of samples or results, in all: waking
// a thread costs as much as computing some thousand values.
const (
	seriesPerWorker = 32
	valuesPerWorker = 16 << 10
)

func (r *run) workers() int {
	values := len(r.list) * max(r.most, r.params.Grid.Steps)
	return max(1, min(r.params.Workers, len(r.list)/seriesPerWorker, values/valuesPerWorker))
}

// takeAll takes the memory for columns of samples and results.
func (r *run) takeAll() error {
	steps := int64(r.params.Grid.Steps)
	value, workers := int64(8), int64(r.workers())
	if r.params.Points {
		value = pointBytes
	}
	n := int64(len(r.groups)) * steps * value
	if r.expr.op != 0 {
		n = r.agg.Bytes(min(len(r.groups)+r.workers(), len(r.list)), len(r.list))
	}
	const sampleBytes = 2 * (8 + 8 + 4) // Slices grow to twice of what they need.
	return r.params.Take(n + workers*(int64(r.most)*sampleBytes+steps*32))
}

// work splits the series between workers.
func (r *run) work(ctx context.Context) error {
	bounds := r.split(r.workers())
	r.pieces = make([]*piece, len(bounds)-1)
	if r.expr.op == 0 {
		r.found = make([]Series, len(r.groups))
	}
	one := func(ctx context.Context, i int) (err error) {
		defer func() { // As in promql, a bug in the evaluation must not crash the node.
			if p := recover(); p != nil {
				err = fmt.Errorf("evaluate over columns: unexpected: %v\n%s", p, debug.Stack())
			}
		}()
		r.pieces[i], err = r.piece(ctx, r.order[bounds[i]:bounds[i+1]])
		return err
	}
	if len(r.pieces) == 1 {
		return one(ctx, 0)
	}
	begin := time.Now()
	err := cmp.Or(r.params.Helpers, &Helpers{}).run(ctx, len(r.pieces), r.params.Workers-1, func(ctx context.Context, i int) error {
		defer func(begin time.Time) { r.overlap.Add(int64(time.Since(begin))) }(time.Now())
		return one(ctx, i)
	})
	r.overlap.Add(-int64(time.Since(begin)))
	return err
}

// split returns where each worker's series begin, and the end.
func (r *run) split(workers int) []int {
	bounds := make([]int, workers+1)
	for i := range bounds {
		at := i * len(r.order) / workers
		for r.whole && at > 0 && at < len(r.order) && r.list[r.order[at]].group == r.list[r.order[at-1]].group {
			at++
		}
		bounds[i] = at
	}
	return bounds
}

// piece evaluates some of the series.
func (r *run) piece(ctx context.Context, order []int32) (*piece, error) {
	x, g := r.expr, r.params.Grid
	want := x.want(r.params)
	w := newWork(x, g, r.params.Lookback)
	defer w.release()
	e := &evaluator{run: r, expr: x, want: want, work: w, floats: w.results}
	defer func(e *evaluator) {
		if e.deltas != nil {
			e.deltas.work.release()
		}
	}(e)
	out := &piece{}
	if r.params.PerStep && r.sides == nil {
		out.steps = newStatistics(g.Steps)
		e.steps = &out.steps
	}
	for _, i := range order {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s := &r.list[i]
		values, err := e.eval(s)
		if err != nil {
			return nil, err
		}
		if s.kept = s.points > 0 && (s.mixed || e.work.applyMappings(x, values.Floats)); !s.kept {
			continue
		}
		if x.op == 0 { // The group has no other series.
			if err := e.keep(&r.found[s.group], values, &out.points); err != nil {
				return nil, err
			}
			continue
		}
		if n := len(out.groups); n == 0 || out.groups[n-1].group != s.group {
			out.groups = append(out.groups, done{group: s.group, column: r.agg.New()})
		}
		if err := e.add(out.groups[len(out.groups)-1].column, s, values); err != nil {
			return nil, err
		}
	}
	for ; e != nil; e = e.deltas {
		if e.mixed != nil {
			out.annos.Merge(e.mixed.annos)
		}
		e.downsampled.annotate(x, &out.annos)
	}
	return out, nil
}

// evaluator evaluates series one after the other.
type evaluator struct {
	*run
	expr        *Expr
	deltas      *evaluator // set by the first series of deltas
	want        want
	work        *work
	steps       *Statistics
	mixed       *mixed // set by the first series with histograms
	downsampled downsampled
	floats      []float64
}

// eval returns the values of a series. They stay valid until the next call.
func (e *evaluator) eval(s *input) (partial.Values, error) {
	switch {
	case e.expr.join != nil:
		return e.evalPair(s)
	case e.expr.subquery != nil:
		return e.evalMember(s)
	case s.delta || s.paired:
		return e.evalWithDeltas(s)
	}
	return e.evalSamples(s)
}

// evalSamples is eval for a selected series.
func (e *evaluator) evalSamples(s *input) (partial.Values, error) {
	switch {
	case s.mixed && e.steps != nil:
		return partial.Values{}, ErrFallback
	case s.mixed:
		return e.evalMixed(s)
	case s.downsampled:
		return e.evalDownsampled(s)
	}
	if err := e.work.load(s.chunks, &e.want); err != nil {
		return partial.Values{}, err
	}
	if err := e.work.eval(e.expr, e.floats); err != nil {
		return partial.Values{}, err
	}
	if e.steps != nil {
		e.steps.see(e.expr, e.work, e.floats)
	}
	return partial.Values{Floats: e.floats}, e.count(s, e.work, e.floats)
}

func (e *evaluator) evalMixed(s *input) (partial.Values, error) {
	if e.mixed == nil {
		e.mixed = newMixed(e.expr, e.params.Grid, e.params.Lookback, e.want)
	}
	chunks, thinned := s.chunks, slices.ContainsFunc(s.chunks, chunk.Chunk.Downsampled)
	if f := e.expr.function; thinned && (f.current || f.thinned) {
		var err error
		if chunks, err = e.fill(chunks); err != nil {
			return partial.Values{}, err
		}
	}
	values, err := e.mixed.eval(s, chunks, e.floats, e.params.Take)
	if err == nil {
		s.points = int32(e.mixed.points)
		if thinned {
			e.checkThinned(s, values)
		}
		err = e.tally(e.mixed.tally)
	}
	return values, err
}

// keep stores values as a result.
func (e *evaluator) keep(to *Series, values partial.Values, points *points) error {
	if err := e.params.Take(values.HistogramBytes()); err != nil {
		return err
	}
	if to.Values = values; e.params.Points {
		points.draw(to, e.params.Grid)
		return nil
	}
	to.Histograms = slices.Clone(values.Histograms)
	e.floats = make([]float64, len(e.floats)) // The result has the others.
	e.work.results = e.floats
	return nil
}

// add adds a series to a column. With the first histograms, the column takes about as much memory as these, and the
// same for their rounding errors.
func (e *evaluator) add(c *partial.Column, s *input, values partial.Values) error {
	if values.Histograms != nil && !c.HasHistograms() {
		if err := e.params.Take(2 * values.HistogramBytes()); err != nil {
			return err
		}
	}
	cells := c.Cells()
	c.Add(s.labels, values)
	if cells = c.Cells() - cells; cells > 0 {
		return e.params.Take(2 * 8 * cells) // here, and where parts are merged
	}
	return nil
}

// count adds the statistics of a series without histograms.
func (r *run) count(s *input, w *work, values []float64) error {
	s.points = present(values)
	s.floats = s.points > 0
	t := tally{points: int64(s.points), samples: int64(s.points), reads: int64(s.points)}
	if !r.expr.function.current {
		t.samples, t.reads, t.widest = w.seen, w.fresh, int64(w.widest)
	}
	return r.tally(t)
}

// tally adds to the statistics, and checks the limit on samples as the engine does: by the values of all series and the
// samples of the widest window.
func (r *run) tally(t tally) error {
	r.samples.Add(t.samples)
	r.reads.Add(t.reads)
	if r.points.Add(t.points)+t.widest > int64(r.params.MaxSamples) {
		return ErrTooManySamples
	}
	return nil
}

// annotate adds an info for each metric that was used as a counter but does not look like one, and for deltas that were not
// used as such.
func (r *run) annotate(to *annotations.Annotations) {
	if r.hasDeltas && !r.expr.knowsDeltas() {
		to.Add(r.expr.annotation(Note{Info: true, Text: deltas.Info().Error()}))
	}
	if !r.expr.function.counter {
		return
	}
	last := ""
	for _, s := range r.list {
		if !s.floats {
			continue
		}
		name := s.labels.Get(model.MetricNameLabel)
		if len(name) == 0 || string(name) == last {
			continue
		}
		if last = string(name); !looksLikeCounter(last) {
			r.expr.annotate(last, to)
		}
		if r.named {
			return
		}
	}
}

func looksLikeCounter(name string) bool {
	for _, suffix := range []string{"_total", "_sum", "_count", "_bucket"} {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	return false
}

func (x *Expr) want(p *Params) want {
	if x.selector == nil {
		return want{}
	}
	w := want{stale: x.function.current, histograms: x.takesHistograms()}
	w.mint, w.maxt = x.Times(p.Grid, p.Lookback)
	return w
}

// eval computes the values of the loaded series.
func (w *work) eval(x *Expr, out []float64) error {
	w.place()
	f := x.function
	if err := w.fill(w.pick(f.sees), f.counter); err != nil {
		return err
	}
	x.kernel(w, out)
	return nil
}
