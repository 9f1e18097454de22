package eval

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/base/tasks"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Params of one run.
type Params struct {
	Grid     Grid
	Lookback int64 // milliseconds
	// Workers is the most pieces into which the series are split. The result depends on it, but not on how many helpers are free.
	Workers int
	// Cores limits the busy helpers, if the run is one of several among which the workers are divided. The default is Workers.
	Cores int
	// Helpers evaluate pieces beside the caller. If it is nil, the run has helpers of its own.
	Helpers *Helpers
	// MaxSamples is the most values that all series may have together.
	MaxSamples int
	// SkipConsumed leaves the values that an aggregation consumes out of MaxSamples. They are never held together.
	SkipConsumed bool
	// Hold is called with each series that is read, and Take before memory is allocated. Their errors end the run.
	// Several goroutines may call Take.
	Hold func(chunk.Series) error
	Take func(bytes int64) error
	// Points asks for points instead of values.
	Points bool
	// Trimmed asks for values that span only the steps at which their series lives, instead of all steps.
	Trimmed bool
	// PerStep asks for the statistics of each step.
	PerStep bool
	// NoSummaries makes long windows select samples. It is not sent to other nodes.
	NoSummaries bool
}

// take calls Take, which the callers of Finish need not set.
func (p *Params) take(bytes int64) error {
	if p.Take == nil {
		return nil
	}
	return p.Take(bytes)
}

// Run evaluates a node that scans over a set of series, whose chunks must stay valid until the run ends. The results
// don't refer to the set. Series without a value are left out.
func (x *Expr) Run(ctx context.Context, set chunk.SeriesSet, p Params) (*Result, error) {
	r := &run{expr: x, params: p, set: set}
	return r.evaluate(ctx)
}

// Over evaluates a node from the results of its operands, which stay as they are.
func (x *Expr) Over(ctx context.Context, operands []*Result, p Params) (*Result, error) {
	r := &run{expr: x, params: p, operands: operands}
	return r.evaluate(ctx)
}

// run is the evaluation of one node.
type run struct {
	expr     *Expr
	params   Params
	set      chunk.SeriesSet // of a scan
	operands []*Result       // of all other operators
	divided  bool            // It has only some of the series, and computes a Part.
	consumer operator        // if it is divided: the operator that gets its result; nil for the last node

	// These are set by open.
	inputs
	interrupted func() error // returns an error once the query has ended
	pool        tasks.Pool   // may be nil
	newCursor   func() cursor
	annotate    func(to *annotations.Annotations) // adds those of the operator after the evaluation; may be nil
	agg         partial.Aggregate
	order       []int32
	shapes      []partial.Shape // with an aggregation: by group
	spanned     int64           // the sum of the lengths of all spans

	whole   bool     // No group is split between workers.
	found   []Series // without an aggregation: the results by group, without labels
	pieces  []*piece // by worker
	points  atomic.Int64
	overlap atomic.Int64 // in nanoseconds, see Part
}

func (r *run) evaluate(ctx context.Context) (_ *Result, err error) {
	defer panics.Recover(ctx, &err) // The caller must still close its set.

	if r.expr.op != 0 {
		part, err := r.part(ctx)
		if err != nil {
			return nil, err
		}
		return r.expr.Finish(ctx, r.params, part)
	}

	if err := r.open(ctx); err != nil {
		return nil, err
	}
	if err := r.work(ctx); err != nil {
		r.release()
		return nil, err
	}
	res := r.result()
	if err := res.pad(&r.params); err != nil {
		return nil, err
	}
	return res, nil
}

// open lists the series of the operator, and takes the memory for evaluating them.
func (r *run) open(ctx context.Context) (err error) {
	x := r.expr
	agg, ok := x.aggregate(r.params.Grid)
	if !ok {
		return ErrFallback
	}
	for _, operand := range r.operands {
		r.params.MaxSamples -= int(operand.Count())
	}

	r.agg, r.interrupted, r.pool = agg, r.params.Helpers.checker(ctx), r.params.Pool(ctx)
	r.agg.Interrupted = r.interrupted
	r.arena = labelArena{take: r.params.Take}
	r.relabeler = relabeler{relabels: x.relabels, take: r.params.Take, interrupted: r.interrupted}
	r.grouping, r.groups = x.groupFilter(), newLabelSets(&r.arena, 0)
	if r.newCursor, err = x.operator.open(r); err != nil {
		return err
	}
	if err := r.linkDuplicates(); err != nil {
		return err
	}

	r.inheritNames()
	r.order = r.byGroup()
	r.measureSpans()
	return r.params.Take(r.resultBytes() + int64(r.workers())*r.workerBytes())
}

const floatBytes = 8

// resultBytes returns the memory for the groups and their values.
func (r *run) resultBytes() int64 {
	n := int64(len(r.groups.list)) * groupBytes
	switch {
	case r.expr.op == 0 && r.params.Points:
		return n + r.spanned*pointBytes
	case r.expr.op == 0:
		return n + r.spanned*floatBytes
	}

	for _, shape := range r.shapes {
		if shape.Series == 1 && r.expr.keepsSeries() && !r.divided {
			n += shape.Values * floatBytes // A group of one series needs no heaps.
		} else {
			n += r.agg.ShapeBytes(shape)
		}
	}
	return n
}

// workerBytes returns the memory for a worker's columns of samples and steps.
func (r *run) workerBytes() int64 {
	const (
		sampleBytes = 2 * (8 + 8 + 4) // Slices grow to twice of what they need.
		stepBytes   = 32
	)
	return int64(r.most)*sampleBytes + int64(r.params.Grid.Steps)*stepBytes
}

// Another worker pays off only from this many series, and from this many values, of samples or results, in all: waking
// a thread costs as much as computing some thousand values.
const (
	seriesPerWorker = 32
	valuesPerWorker = 16 << 10
)

func (r *run) workers() int {
	if r.scannedDuplicates {
		return 1
	}
	values := max(len(r.list)*r.most, int(r.spanned))
	return max(1, min(r.params.Workers, len(r.list)/seriesPerWorker, values/valuesPerWorker))
}

// work evaluates all series. An operator may give up without an error once the run is interrupted, so the results of an interrupted
// run are discarded here, whether they were meant for this node or for another.
func (r *run) work(ctx context.Context) error {
	if err := r.evaluatePieces(ctx); err != nil {
		return err
	}
	return r.interrupted()
}

// evaluatePieces splits the series between workers.
func (r *run) evaluatePieces(ctx context.Context) error {
	bounds := r.split(r.workers())
	r.pieces = make([]*piece, len(bounds)-1)
	if r.expr.op == 0 {
		r.found = make([]Series, len(r.groups.list))
	}
	one := func(ctx context.Context, i int) (err error) {
		r.pieces[i], err = r.piece(ctx, r.order[bounds[i]:bounds[i+1]])
		return err
	}
	if len(r.pieces) == 1 {
		return one(ctx, 0)
	}
	begin := time.Now()
	err := cmp.Or(r.params.Helpers, &Helpers{}).Run(ctx, "piece", len(r.pieces), cmp.Or(r.params.Cores, r.params.Workers)-1, func(ctx context.Context, i int) error {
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

// checkSamples checks the limit on samples as the engine does: by the values of all series and the samples of the widest
// window.
func (r *run) checkSamples(t tally) error {
	held := r.points.Add(t.points)
	if r.expr.skipsConsumed(&r.params) {
		held = t.points
	}
	if held+t.widest > int64(r.params.MaxSamples) {
		return ErrTooManySamples
	}
	return nil
}

// skipsConsumed reports whether only the node's result counts towards the limit on samples. A quantile holds all values.
func (x *Expr) skipsConsumed(p *Params) bool {
	return p.SkipConsumed && x.op != 0 && x.op != partial.Quantile
}
