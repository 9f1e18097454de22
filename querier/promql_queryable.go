package querier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// queryable implements Prometheus' interfaces with plan, fanout, leaf and merge.
type queryable struct {
	engine *Engine
	// account of the query; if nil, each querier has its own.
	account *Account
	// lookback of the query; 0 if nothing will be evaluated.
	lookback time.Duration
	// fetch reads series instead of partial results.
	fetch bool
	// allReplicas reads and merges the series of all reachable replicas.
	allReplicas bool
	// selectors of the query; nil if nothing is known about them.
	selectors knownSelectors
	// trace records the execution for an explanation; nil if there is none.
	trace *explain.Trace
}

// Queryable returns an interface to the series of all nodes for Prometheus' libraries. Until a querier is closed, what
// it has read counts towards the limits. KindOf returns the kind of its errors.
func (e *Engine) Queryable() promstorage.Queryable { return &queryable{engine: e} }

// AllReplicas is like Queryable, but merges all reachable replicas, so it also finds samples of writes that have failed.
func (e *Engine) AllReplicas() promstorage.Queryable { return &queryable{engine: e, allReplicas: true} }

// Querier returns a querier for samples.
func (q *queryable) Querier(mint, maxt int64) (promstorage.Querier, error) {
	return &querier{q.labelQuerier(mint, maxt)}, nil
}

func (q *queryable) labelQuerier(mint, maxt int64) *labelQuerier {
	l := &labelQuerier{queryable: *q, mint: mint, maxt: maxt}
	if l.account == nil {
		l.account, l.owner = q.engine.account(context.Background()), true // See restrict.
	}
	return l
}

// labelQuerier is the part of a querier that does not depend on Prometheus' form of series. Like Prometheus' queriers, it must not be used concurrently.
type labelQuerier struct {
	queryable
	owner      bool // must close the account
	used       bool // It has been called with a context.
	latest     bool // Only the last sample of each series is needed.
	mint, maxt int64
	sets       []chunk.SeriesSet // closed by Close
}

// restrict returns the matchers that are sent to the storage in place of ms. Every read begins with it. A querier is created
// without a context, so the first call also tells whose memory it uses.
func (q *labelQuerier) restrict(ctx context.Context, ms []*labels.Matcher) []*labels.Matcher {
	if q.owner && !q.used {
		q.account.consumer, q.used = q.engine.scheduler.ConsumerOf(ctx), true
	}
	return scope.Of(ctx).Restrict(ms)
}

type querier struct{ *labelQuerier }

// Select returns the matching series. They are only read when the first one is needed.
func (q *querier) Select(ctx context.Context, sorted bool, hints *promstorage.SelectHints, ms ...*labels.Matcher) promstorage.SeriesSet {
	if r := q.selectors.get(ms).computed; r != nil && len(ms) == 1 {
		w := q.weight(ms)
		return newComputedSet(r, func(s *eval.Series) error {
			if s.Labels.IsDelta() {
				s.Labels = q.selectors.hide(ms, s.Labels)
			}
			steps := int64(r.Grid.Steps)
			return q.account.Take(w.of(len(s.Labels), steps, steps, pointBytes), "an intermediate result")
		})
	}
	lazy := &lazySet{ctx: ctx}
	lazy.open = func() promstorage.SeriesSet {
		set, opts, err := q.read(ctx, sorted, hints, ms)
		if err != nil {
			return promstorage.ErrSeriesSet(err)
		}
		return merge.NewSeriesSet(ctx, q.estimated(ctx, set, hints, ms, &lazy.notes), opts)
	}
	return lazy
}

// read plans and performs a selection.
func (q *labelQuerier) read(ctx context.Context, sorted bool, hints *promstorage.SelectHints, ms []*labels.Matcher) (chunk.SeriesSet, merge.Options, error) {
	if hints == nil {
		hints = &promstorage.SelectHints{Start: q.mint, End: q.maxt}
	}
	opts := merge.Options{Mint: hints.Start, Maxt: hints.End, Sorted: sorted}
	name := selectorText(ms)
	sel := series.Selector{
		Mint: hints.Start, Maxt: hints.End, Matchers: q.restrict(ctx, ms),
		SkipChunks: hints.Func == "series",
		Limit:      hints.Limit,
		Latest:     q.latest,
		Take:       func(n int64) error { return q.account.Take(n, name) },
	}
	w := q.weight(ms)
	opts.Hold = func(s chunk.Series) error { return q.hold(s, hints, w, name) }
	if q.selectors.get(ms).selected.covers(hints) {
		set := q.selectors.take(ms).set
		q.sets = append(q.sets, set)
		return set, opts, nil
	}
	p := plan.Make(plan.Query{Matchers: sel.Matchers, Mint: sel.Mint, Maxt: sel.Maxt}, q.engine.view())
	if q.allReplicas {
		p = p.Everywhere()
	}
	sel.Raw = !q.allReplicas && !mergesReplicas(p)
	ctx, read := q.trace.Read(ctx, p, explain.Series)
	sets, err := q.engine.fanout.Select(ctx, p, sel)
	read.Settle(false, err)
	if err != nil {
		return nil, opts, q.engine.storageError(err)
	}
	set := merge.Sets(sets)
	q.sets = append(q.sets, set)
	return set, opts, nil
}

// mergesReplicas reports whether a plan reads some series from several nodes.
func mergesReplicas(p plan.Plan) bool {
	return slices.ContainsFunc(p.Parts, func(p plan.Part) bool { return p.Merged })
}

// hold takes the memory of a series before it is passed on, and of everything that will be computed from it.
func (q *labelQuerier) hold(s chunk.Series, hints *promstorage.SelectHints, w *weight, selector string) error {
	if err := q.account.count(1, q.engine.opts.MaxSeries, selector); err != nil {
		return err
	}
	bytes, samples, size := 0, 0, int64(pointBytes)
	for _, c := range s.Chunks {
		bytes += len(c.Data)
		samples += samplesToRead(c, hints)
		if !c.Enc.Float() {
			size = histogramBytes
		}
	}
	q.account.addSamples(int64(samples))
	q.engine.metrics.series.Inc()
	q.engine.metrics.bytes.Add(float64(bytes))
	steps := stepsOf(hints, q.lookback.Milliseconds())
	n := min(points(s.Chunks, hints, q.lookback.Milliseconds()), steps)
	if w.raw {
		n = int64(samples)
	}
	return q.account.Take(w.of(len(s.Labels), n, steps, size), selector)
}

// samplesToRead returns about how many samples of a chunk a selection needs. A Raw chunk has all samples of the head's open chunk,
// however short the time range is.
func samplesToRead(c chunk.Chunk, hints *promstorage.SelectHints) int {
	if c.Enc != chunk.Raw || hints.Start <= c.MinT || hints.Start > c.MaxT {
		return c.Samples
	}
	return int(int64(c.Samples-1)*(c.MaxT-hints.Start)/(c.MaxT-c.MinT)) + 1
}

// weight returns the weight of the selector with these matchers.
func (q *queryable) weight(ms []*labels.Matcher) *weight {
	if w := q.selectors.get(ms).weight; w != nil {
		return w
	}
	return newWeight()
}

// stepsOf returns how many steps are evaluated over a selection. The selection begins earlier, by the range or the lookback.
func stepsOf(hints *promstorage.SelectHints, lookback int64) int64 {
	if hints.Step == 0 {
		return 1
	}
	return max(hints.End-hints.Start-cmp.Or(hints.Range, lookback), 0)/hints.Step + 1
}

// points returns at how many steps a series with these chunks has a value.
func points(chunks []chunk.Chunk, hints *promstorage.SelectHints, lookback int64) int64 {
	if lookback == 0 || len(chunks) == 0 {
		return 0
	}
	if hints.Step == 0 {
		return 1
	}
	mint, maxt := chunks[0].MinT, chunks[0].MaxT
	for _, c := range chunks {
		maxt = max(maxt, c.MaxT)
	}
	span := min(maxt+max(hints.Range, lookback), hints.End) - max(mint, hints.Start)
	return max(span, 0)/hints.Step + 1
}

// LabelValues returns the values of a label in matching series.
func (q *labelQuerier) LabelValues(ctx context.Context, name string, hints *promstorage.LabelHints, ms ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	p, sel := q.labelPlan(ctx, hints, ms)
	values, err := q.engine.fanout.LabelValues(ctx, p, name, sel)
	return q.limit(values, hints), nil, q.engine.storageError(err)
}

// LabelNames returns the label names of matching series.
func (q *labelQuerier) LabelNames(ctx context.Context, hints *promstorage.LabelHints, ms ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	p, sel := q.labelPlan(ctx, hints, ms)
	names, err := q.engine.fanout.LabelNames(ctx, p, sel)
	return q.limit(names, hints), nil, q.engine.storageError(err)
}

func (q *labelQuerier) labelPlan(ctx context.Context, hints *promstorage.LabelHints, ms []*labels.Matcher) (plan.Plan, series.Selector) {
	name := selectorText(ms)
	sel := series.Selector{
		Mint: q.mint, Maxt: q.maxt, Matchers: q.restrict(ctx, ms),
		Take: func(n int64) error { return q.account.Take(n, name) },
	}
	if hints != nil {
		sel.Limit = hints.Limit
	}
	return plan.Make(plan.Query{Matchers: sel.Matchers, Mint: q.mint, Maxt: q.maxt}, q.engine.view()), sel
}

func (q *labelQuerier) limit(list []string, hints *promstorage.LabelHints) []string {
	if hints != nil && hints.Limit > 0 && len(list) > hints.Limit {
		return slices.Clip(list[:hints.Limit])
	}
	return list
}

// Close releases the selected series.
func (q *labelQuerier) Close() error {
	var errs []error
	for _, s := range q.sets {
		errs = append(errs, s.Close())
	}
	q.sets = nil
	if q.owner {
		q.account.Close()
	}
	return errors.Join(errs...)
}

// storageError adds the kind to an error of the storage or of other nodes.
func (e *Engine) storageError(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Kind: KindOf(err), Err: err}
}

func selectorText(ms []*labels.Matcher) string {
	const longest = 512
	return excerpt.Head(plan.Selector(ms), longest, "...")
}

// lazySet opens a set when its first series is needed. So a query reads one selector after the other, and none that its
// evaluation does not use.
type lazySet struct {
	ctx   context.Context
	open  func() promstorage.SeriesSet
	set   promstorage.SeriesSet
	notes annotations.Annotations // about downsampled data and deltas
}

func (s *lazySet) Next() (ok bool) {
	// promql would take most panics for errors of the query, and show them to the client.
	err := panics.Do(s.ctx, func() error {
		if s.set == nil {
			s.set = s.open()
		}
		ok = s.set.Next()
		return nil
	})
	if err != nil {
		s.set = promstorage.ErrSeriesSet(err)
	}
	return ok
}

func (s *lazySet) At() promstorage.Series { return s.set.At() }

func (s *lazySet) Err() error {
	if s.set == nil {
		return nil
	}
	return s.set.Err()
}

func (s *lazySet) Warnings() annotations.Annotations { return s.notes }
