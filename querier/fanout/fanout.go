package fanout

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// maxAtOnce is the most nodes that are asked at the same time for one question. Since asking is waiting, it does not
// depend on the number of cores.
const maxAtOnce = 256

// Fanout asks the nodes of a plan. It may be used concurrently.
type Fanout struct {
	opts    Options
	metrics *metrics
	delays  *delays
}

// New returns a Fanout.
func New(opts Options) *Fanout {
	opts.EnsureDefaults()
	return &Fanout{opts: opts, metrics: newMetrics(opts.Registerer), delays: newDelays(opts.MinHedge, opts.MaxHedge)}
}

// Select runs a plan for series. It replaces the times and shards of sel by those of each part. It returns one set for
// each part, and the caller closes them all.
func (f *Fanout) Select(ctx context.Context, p plan.Plan, sel series.Selector) ([]chunk.SeriesSet, error) {
	do := func(ctx context.Context, n leaf.Node, sel series.Selector) (chunk.SeriesSet, error) {
		set, err := n.Select(ctx, sel)
		if err != nil {
			return nil, err
		}
		return explain.Set(ctx, set), nil
	}
	if p.Standalone() {
		return alone(ctx, f, &p, sel, do)
	}
	a := &fanoutCall[chunk.SeriesSet]{
		fanout: f, plan: &p, sel: sel, method: forSeries, do: do,
		mark: func(s chunk.SeriesSet, n plan.Node) chunk.SeriesSet { return nodeSet{s, n} },
		drop: func(s chunk.SeriesSet) { _ = s.Close() }, // Another error is reported.
	}
	out, err := a.all(ctx)
	if err != nil {
		return nil, err
	}
	sets := make([]chunk.SeriesSet, 0, len(out))
	for _, o := range out {
		sets = append(sets, newPartSet(ctx, a, o))
	}
	return sets, nil
}

// Partial runs a plan for the partial results of an aggregation; ask puts the question to a node. All parts of the plan
// must be whole or delegated. The results are in the order of the parts. unmerged has the sources of the delegated parts
// without a result: the caller must read their series itself.
func (f *Fanout) Partial(ctx context.Context, p plan.Plan, sel series.Selector,
	ask func(context.Context, leaf.Node, series.Selector) (*leaf.Partial, error),
) (results []*leaf.Partial, unmerged []plan.Part, err error) {
	if p.Standalone() {
		results, err = alone(ctx, f, &p, sel, ask)
		return results, nil, err
	}
	a := &fanoutCall[*leaf.Partial]{
		fanout: f, plan: &p, sel: sel, method: forPartials, do: ask, drop: func(*leaf.Partial) {}, whole: true,
	}
	out, err := a.all(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, part := range p.Parts {
		answered := func(o Outcome[*leaf.Partial]) bool { return o.Part.Shards == part.Shards }
		if len(part.Sources) > 0 && !slices.ContainsFunc(out, answered) {
			unmerged = append(unmerged, part.Sources...)
		}
	}
	return valuesOf(out), unmerged, nil
}

// LabelNames runs the plan for label names; the result is sorted.
func (f *Fanout) LabelNames(ctx context.Context, p plan.Plan, sel series.Selector) ([]string, error) {
	return union(lists(ctx, f, &p, sel, forNames, func(ctx context.Context, n leaf.Node, sel series.Selector) ([]string, error) {
		return n.LabelNames(ctx, sel)
	}))
}

// LabelValues runs the plan for the values of one label; the result is sorted.
func (f *Fanout) LabelValues(ctx context.Context, p plan.Plan, name string, sel series.Selector) ([]string, error) {
	return union(lists(ctx, f, &p, sel, forValues, func(ctx context.Context, n leaf.Node, sel series.Selector) ([]string, error) {
		return n.LabelValues(ctx, name, sel)
	}))
}

// Exemplars runs the plan for the exemplars of series that match all matchers of any of the sets. It asks all replicas,
// since shards move without their exemplars.
func (f *Fanout) Exemplars(ctx context.Context, p plan.Plan, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	p = p.Everywhere()
	all, err := lists(ctx, f, &p, series.Selector{}, forExemplars,
		func(ctx context.Context, n leaf.Node, sel series.Selector) ([]frame.ExemplarSeries, error) {
			return n.Exemplars(ctx, sel, ms...)
		})
	if err != nil || len(all) == 0 {
		return nil, err
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return joinExemplars(slices.Concat(all...)), nil
}

// Cardinality runs a plan for statistics of series, with rankings as long as the selector's limit. If the plan is for a
// single moment, it counts the newest series. One node is asked for each shard.
func (f *Fanout) Cardinality(ctx context.Context, p plan.Plan, sel series.Selector) (*cardinality.Counts, error) {
	do := func(ctx context.Context, n leaf.Node, sel series.Selector) (*cardinality.Counts, error) {
		return n.Cardinality(ctx, sel)
	}
	var all []*cardinality.Counts
	var err error
	if p.Standalone() {
		all, err = alone(ctx, f, &p, sel, do)
	} else {
		p.Parts = plan.Once(p.Parts)
		a := &fanoutCall[*cardinality.Counts]{
			fanout: f, plan: &p, sel: sel, method: forCardinality, do: do, drop: func(*cardinality.Counts) {}, once: true,
		}
		all, err = a.values(ctx)
	}
	if err != nil {
		return nil, err
	}
	return cardinality.Merge(all, cardinality.Of(sel.Limit)), nil
}

// joinExemplars sorts series by labels, and joins the exemplars of equal series.
func joinExemplars(all []frame.ExemplarSeries) []frame.ExemplarSeries {
	slices.SortStableFunc(all, func(a, b frame.ExemplarSeries) int { return series.CompareBytes(a.Labels, b.Labels) })
	out := all[:0]
	for _, s := range all {
		n := len(out)
		if n == 0 || !bytes.Equal(out[n-1].Labels, s.Labels) {
			out = append(out, s)
			continue
		}
		both := slices.Concat(out[n-1].Exemplars, s.Exemplars)
		slices.SortFunc(both, compareExemplars)
		out[n-1].Exemplars = slices.CompactFunc(both, func(a, b frame.Exemplar) bool { return compareExemplars(a, b) == 0 })
	}
	return out
}

func compareExemplars(a, b frame.Exemplar) int {
	return cmp.Or(cmp.Compare(a.T, b.T), cmp.Compare(math.Float64bits(a.V), math.Float64bits(b.V)),
		series.CompareBytes(a.Labels, b.Labels))
}

// Metadata asks all nodes of the view for the metadata of metric families. Nodes that don't answer are left out, unless
// none does, or one has panicked. A Final error, such as that of a missing region, fails the request too.
func (f *Fanout) Metadata(ctx context.Context, v plan.View) ([]frame.Metadata, error) {
	// Metadata has neither shards nor times, so no other cause applies, and no reader relies on having all of it.
	isolation := f.Known(series.Always()).Filter(func(m coverage.Missing) bool { return m.Cause == coverage.Isolated })
	coverage.Note(ctx, isolation.Missing...)

	nodes := v.Nodes()
	found, errs := make([][]frame.Metadata, len(nodes)), make([]error, len(nodes))
	var wait sync.WaitGroup
	slots := make(chan struct{}, maxAtOnce)
	for i, n := range nodes {
		wait.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			defer panics.Recover(ctx, &errs[i])

			var node leaf.Node
			if node, errs[i] = f.opts.Reach(n); errs[i] == nil {
				found[i], errs[i] = node.Metadata(ctx)
			}
		})
	}
	wait.Wait()

	err := errors.Join(errs...)
	if final, ok := errors.AsType[*finalError](err); ok {
		return nil, final.err
	}
	if !slices.Contains(errs, nil) || errors.Is(err, panics.Err) {
		return nil, err
	}
	if len(nodes) == 1 {
		return found[0], nil
	}
	all := slices.Concat(found...)
	slices.SortFunc(all, func(a, b frame.Metadata) int { // The order must not depend on which node is asked.
		return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Help, b.Help), cmp.Compare(a.Unit, b.Unit))
	})
	return slices.Compact(all), nil
}

// request asks a node; the selector has the times and shards of a part.
type request[T any] func(context.Context, leaf.Node, series.Selector) (T, error)

// alone asks the only node.
func alone[T any](ctx context.Context, f *Fanout, p *plan.Plan, sel series.Selector, do request[T]) (_ []T, err error) {
	defer panics.Recover(ctx, &err)

	if len(p.Parts) == 0 {
		return nil, nil
	}
	if err := f.admit(ctx, p); err != nil {
		return nil, err
	}

	part := &p.Parts[0]
	node, err := f.opts.Reach(part.Node)
	if err != nil {
		return nil, err
	}
	sel.Mint, sel.Maxt, sel.Shards = part.Mint, part.Maxt, part.Shards
	attempt := explain.ReadOf(ctx).Attempt(*part, explain.Planned)
	ask := attempt.Ask(*part)
	value, err := do(ask.Into(ctx), node, sel)
	ask.Answered(err)
	if err != nil {
		return nil, err
	}
	attempt.Taken()
	return []T{value}, nil
}

// lists asks for lists, which are in memory once they have arrived.
func lists[T any](ctx context.Context, f *Fanout, p *plan.Plan, sel series.Selector, m method, do request[[]T]) ([][]T, error) {
	if p.Standalone() {
		return alone(ctx, f, p, sel, do)
	}
	a := &fanoutCall[[]T]{fanout: f, plan: p, sel: sel, method: m, do: do, drop: func([]T) {}}
	return a.values(ctx)
}

// values returns the values of all parts in their order, for questions whose answers need no node afterwards.
func (a *fanoutCall[T]) values(ctx context.Context) ([]T, error) {
	out, err := a.all(ctx)
	return valuesOf(out), err
}

// valuesOf ends the attempts of the outcomes, and returns their values.
func valuesOf[T any](out []Outcome[T]) []T {
	var all []T
	for _, o := range out {
		o.try.end()
		all = append(all, o.Values...)
	}
	return all
}

// settle combines the outcomes: it returns those with an answer, or an error that says what is missing and why.
func settle[T any](out []Outcome[T]) ([]Outcome[T], error) {
	missing := &MissingError{}
	var others []error
	answered := out[:0:0]
	for _, o := range out {
		var lacks *MissingError
		switch {
		case o.Err == nil && o.try == nil: // Everything is missing, which is allowed, or the caller merges the part.
		case o.Err == nil:
			answered = append(answered, o)
		case !errors.As(o.Err, &lacks):
			others = append(others, &partError{o.Part, o.Err})
		default:
			missing.Missing = append(missing.Missing, lacks.Missing...)
			missing.Err = errors.Join(missing.Err, lacks.Err)
		}
	}
	switch {
	case len(others) > 0:
		return answered, errors.Join(others...)
	case len(missing.Missing) > 0:
		return answered, missing
	}
	return answered, nil
}

// union joins sorted lists.
func union(lists [][]string, err error) ([]string, error) {
	if err != nil || len(lists) == 0 {
		return nil, err
	}
	if len(lists) == 1 {
		return lists[0], nil
	}
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all), nil
}
