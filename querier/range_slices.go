package querier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// slicedRange is a range query that runs in slices of time if it is large. Package slicing chooses them.
type slicedRange struct {
	slicing.Query
	engine *Engine
	text   string
	window Window
	opts   QueryOptions
	cutter *slicing.Cutter
	// sliceBytes is the intended size of a slice's selections.
	sliceBytes int64
	joined     *joinedSlices // set while it runs
	// workers is how many slices may run at once. ahead has those that have run with an earlier one, and are yet to be joined.
	workers int
	ahead   []*sliceTask
}

// sliceable returns nil if a prepared range query can only run whole.
func (e *Engine) sliceable(ctx context.Context, whole *query, w Window, opts QueryOptions) *slicedRange {
	if w.End.Sub(w.Start).Milliseconds() <= e.sliceSizes.Day || leaf.IsForRule(ctx) {
		return nil
	}
	key, steps, ok := e.numberSteps(w, opts)
	if !ok {
		return nil
	}

	// In the prepared expression, promql has already replaced start() and the like by their values.
	expr, err := e.parser.ParseExpr(whole.text)
	if err != nil || e.mayMixNames(expr) {
		return nil
	}
	analysis, ok := slicing.Analyse(expr, &key)
	if !ok {
		return nil
	}

	// An explicit limit also counts the series that live only between the steps of two slices.
	if !e.opts.seriesPerNode && analysis.LeavesGaps(key.Step) {
		analysis.Overlap = true
	}

	s := &slicedRange{Analysis: analysis, Key: &key, Steps: steps, engine: e, text: whole.text, window: w, opts: opts}
	estimate, sizes := s.estimator(ctx, whole), e.sliceSizes
	if estimate != nil { // Otherwise each slice depends on the size of the one before.
		s.workers = e.cores()
	}
	if analysis.Joins {
		sizes = sizes.DividedAmong(1 + e.helpers.Idle(s.workers))
	}
	s.cutter, s.sliceBytes = slicing.NewCutter(s.Query, sizes, estimate), sizes.Bytes
	return s
}

// run evaluates the query in place of the prepared one, which it closes.
func (s *slicedRange) run(ctx context.Context, whole *query) (*Result, error) {
	// All slices share one slot, so that a query does not wait in the queue with half of its result.
	own := &s.engine.executionOf(ctx).job
	leave, err := whole.admit(ctx, own)
	whole.Close()
	if err != nil {
		return nil, err
	}
	defer leave()

	s.joined = s.engine.newJoinedSlices(ctx, s.text, s.Query)
	res, err := s.evaluateAll(ctx)
	if err != nil {
		s.joined.account.Close()
		return nil, err
	}
	if x := res.Explanation; x != nil {
		x.Took, x.Waited = explain.Seconds(time.Since(own.began)), explain.Seconds(whole.waited)
	}
	return res, nil
}

func (s *slicedRange) evaluateAll(ctx context.Context) (*Result, error) {
	e := s.engine
	seriesChecked := e.opts.seriesPerNode // The default limit applies to each slice.
	triedWhole := false
	defer s.discardAhead()
	for !s.cutter.Done() {
		steps, part, err := s.evaluateNext(ctx)
		triedWhole = triedWhole || steps == s.Steps
		if s.cutter.CanHalve(steps) && e.fitsIfShorter(err) {
			e.metrics.slices.WithLabelValues("halved").Inc()
			s.cutter.Halve(steps)
			continue
		}
		if err != nil || steps == s.Steps {
			return part, err
		}

		e.metrics.slices.WithLabelValues("computed").Inc()
		s.cutter.Advance(steps, selectedBytes(part))
		if err := s.joined.add(ctx, steps, part); err != nil {
			return nil, err
		}

		// Some annotations are only equal to Prometheus' if the query runs whole. If it can't, those of the slices are merged.
		if !triedWhole && s.joined.notesDiffer {
			triedWhole = true
			s.discardAhead()
			if res, err := s.evaluate(ctx, s.Steps, true); !e.fitsIfShorter(err) {
				s.joined.account.Close()
				return res, err
			}
		}

		// The sum over the slices is an upper bound, since it counts a long-lived series in each of them.
		if !seriesChecked && s.joined.stats.Samples.TotalSeries > int64(e.opts.MaxSeries) {
			s.discardAhead()
			if err := s.checkSeries(ctx); err != nil {
				return nil, err
			}
			seriesChecked = true
		}
	}
	return s.joined.result()
}

// evaluate evaluates one slice.
func (s *slicedRange) evaluate(ctx context.Context, steps cache.Steps, canHalve bool) (*Result, error) {
	q, err := s.begin(ctx, s.opts, s.engine.ranged(ctx, s.text, s.windowOf(steps)))
	if err != nil {
		return nil, err
	}
	q.source.account.tentative = canHalve
	return s.engine.evaluate(ctx, q, s.opts)
}

// begin prepares a query that continues the slices so far: in their slot, with their timers, and beside their result.
func (s *slicedRange) begin(ctx context.Context, opts QueryOptions, build builder) (*query, error) {
	e := s.engine
	q, err := e.begin(ctx, opts, build)
	if err != nil {
		return nil, err
	}
	q.admitted = true
	q.Stats().Timers.TimerGroup = s.joined.stats.Timers.TimerGroup

	q.source.account.earlier = s.joined.account
	if e.onSlice != nil {
		e.onSlice()
	}
	return q, nil
}

// windowOf returns the times of a slice. The last one ends with the query, which may be after its last step.
func (s *slicedRange) windowOf(steps cache.Steps) Window {
	w := windowOf(s.Key, steps)
	if steps.Last == s.Steps.Last {
		w.End = s.window.End
	}
	return w
}

// regionBytesID is the ID of the error about too many bytes from other regions.
const regionBytesID = "err-barograph-regions-bytes"

// fitsIfShorter reports whether an error comes from a limit that a shorter slice may stay within.
func (e *Engine) fitsIfShorter(err error) bool {
	if short, ok := errors.AsType[*shortageError](err); ok {
		return short.quota // Otherwise the query waits for memory.
	}
	if err == nil || KindOf(err) != Execution {
		return false
	}

	// Only the text of another node's error is known.
	exceeds := func(id string) bool { return strings.Contains(err.Error(), id) }
	switch {
	case exceeds(limitSeries.id()):
		return e.opts.seriesPerNode
	case exceeds(limitSamples.id()):
		return e.opts.skipConsumed
	}
	return exceeds(limitQueryBytes.id()) || exceeds(regionBytesID)
}

// checkSeries returns an error if the selectors match more series over the whole range than Options.MaxSeries.
//
// Partial results do not say which series they come from. So each selector is aggregated once more, at two steps that are as far
// apart as all that it reads. Nodes and regions of any release do that in batches, and report how many series they have selected.
func (s *slicedRange) checkSeries(ctx context.Context) error {
	e, opts := s.engine, QueryOptions{LookbackDelta: time.Millisecond}
	for _, selector := range s.Selectors {
		text := fmt.Sprintf("count(%s)", &parser.VectorSelector{LabelMatchers: selector.Matchers})
		span := selector.Span(s.Key, s.Steps)
		w := Window{Start: time.UnixMilli(span.Mint), End: time.UnixMilli(span.Maxt)}
		w.Step = max(w.End.Sub(w.Start), time.Millisecond)

		q, err := s.begin(ctx, opts, e.ranged(ctx, text, w))
		if err != nil {
			return err
		}
		res, err := e.evaluate(ctx, q, opts)
		if err != nil {
			return err
		}
		matched := res.Stats.Samples.TotalSeries
		res.Close()

		if err := s.joined.account.count(matched, e.opts.MaxSeries, selectorText(selector.Matchers)); err != nil {
			return err
		}
	}
	return nil
}

// planRange returns the plan of a range query. If that would run in slices, it lists them and describes the first.
func (e *Engine) planRange(ctx context.Context, text string, w Window, opts QueryOptions) (*Result, error) {
	whole, err := e.begin(ctx, opts, e.ranged(ctx, text, w))
	if err != nil {
		return nil, err
	}
	s := e.sliceable(ctx, whole, w, opts)
	whole.Close()

	var slices []explain.Slice
	for s != nil && !s.cutter.Done() {
		steps := s.cutter.Next()
		s.cutter.Advance(steps, 0)
		slice := s.windowOf(steps)
		if len(slices) == 0 {
			w = slice
		}
		slices = append(slices, explain.Slice{Start: explain.Time(slice.Start.UnixMilli()), End: explain.Time(slice.End.UnixMilli())})
	}

	res, err := e.plan(ctx, opts, e.ranged(ctx, text, w))
	if err == nil && len(slices) > 1 {
		res.Plan.Slices, res.Plan.End = slices, slices[len(slices)-1].End
	}
	return res, err
}

// estimator returns a function that estimates slices from this node's index, or nil if that knows nothing of the series.
// Series are spread evenly over the shards, so any of these are a fair sample, and no other node has to be asked.
func (s *slicedRange) estimator(ctx context.Context, whole *query) slicing.Estimate {
	own, share := s.engine.own, s.engine.ownShare()
	if share == 0 || !own.CanEstimate() {
		return nil
	}

	daily := whole.columns.dailySelectors()
	selections := make([]series.Selector, len(s.Selectors))
	for i, selector := range s.Selectors {
		ms := scope.Of(ctx).Restrict(selector.Matchers)
		selections[i] = series.Selector{Matchers: ms, Days: daily[plan.Selector(ms)]}
	}

	return func(steps cache.Steps) int64 {
		total := int64(0)
		for i, sel := range selections {
			span := s.Selectors[i].Span(s.Key, steps)
			sel.Mint, sel.Maxt = span.Mint, span.Maxt
			total += own.Estimate(ctx, sel)
		}
		return int64(float64(total) / share)
	}
}

// ownShare returns the share of all series that this node's store has. It is 0 for an engine over regions.
func (e *Engine) ownShare() float64 {
	c := &e.opts.Cluster
	switch {
	case c.View == nil:
		return 1
	case c.Placement == nil:
		return 0
	}
	p := c.Placement()
	if p == nil {
		return 0
	}

	held := 0
	for _, replicas := range p.Shards {
		if slices.ContainsFunc(replicas, func(r placement.Replica) bool { return r.Node == c.Self && !r.Filling }) {
			held++
		}
	}
	return float64(held) / float64(len(p.Shards))
}

// dailySelectors says for the text of a selector whether windows of a day are enough wherever the query has it.
func (v *vectorizer) dailySelectors() map[string]bool {
	daily := map[string]bool{}
	_ = v.each(func(x *eval.Expr, at parser.Expr, p eval.Params, _ eval.Nesting) (parser.Expr, error) {
		for _, s := range x.Selections(p) {
			text := plan.Selector(s.Matchers)
			soFar, seen := daily[text]
			daily[text] = s.Days && (soFar || !seen)
		}
		return at, nil
	}) // Only the function could return an error, and it does not.
	return daily
}

// selectedBytes returns about how much memory the selections for a result have taken on all nodes, with Kubernetes' labels.
func selectedBytes(res *Result) int64 {
	const bytesPerSeries, bytesPerSample = 1024, 2
	return res.Stats.Samples.TotalSeries*bytesPerSeries + res.Stats.Samples.SamplesRead*bytesPerSample
}

// While workers are idle, the following slices of a query run together with the next one, each with an equal share of the query's
// memory. They are still joined one by one, in order. If any of them fails, the query goes on with one slice at a time from there,
// so its errors are those of a node with one core.

// sliceHeadroom is the memory that a slice needs beside others, as a multiple of the intended size of its selections.
const sliceHeadroom = 2

type sliceTask struct {
	steps  cache.Steps
	query  *query  // nil once it has run
	result *Result // nil unless it has succeeded
}

// evaluateNext returns the next slice with its result.
func (s *slicedRange) evaluateNext(ctx context.Context) (cache.Steps, *Result, error) {
	if len(s.ahead) == 0 {
		s.planAhead(ctx)
		if len(s.ahead) > 1 && s.evaluateAhead(ctx) != nil {
			s.workers = 1
		}
	}

	next := s.ahead[0]
	if next.result != nil {
		s.ahead = s.ahead[1:]
		return next.steps, next.result, nil
	}
	s.discardAhead()
	res, err := s.evaluate(ctx, next.steps, s.cutter.CanHalve(next.steps))
	return next.steps, res, err
}

// roomAhead returns the memory for the slices that run together. Joining a result copies it, for which a quarter is left.
func (s *slicedRange) roomAhead() int64 {
	return (s.engine.opts.MaxQueryBytes - s.joined.account.held()) / 4 * 3
}

// planAhead lists the next slice, and as many more as there are workers and memory for.
func (s *slicedRange) planAhead(ctx context.Context) {
	e := s.engine
	count := min(int64(1+e.helpers.Idle(s.workers)), s.roomAhead()/max(1, sliceHeadroom*s.sliceBytes))
	if count < 1 || e.executionOf(ctx).memory.HasWaited() || s.joined.account.MemoryIsShort() {
		count = 1
	}
	for cutter := *s.cutter; count > 0 && !cutter.Done(); count-- {
		steps := cutter.Next()
		cutter.Advance(steps, 0)
		s.ahead = append(s.ahead, &sliceTask{steps: steps})
	}
}

func (s *slicedRange) evaluateAhead(ctx context.Context) error {
	e := s.engine
	for _, task := range s.ahead {
		q, err := s.begin(ctx, s.opts, e.ranged(ctx, s.text, s.windowOf(task.steps)))
		if err != nil {
			return err
		}
		task.query = q
		q.Stats().Timers.TimerGroup = stats.NewTimerGroup() // Timers can't be shared between goroutines.

		account := q.source.account
		account.earlier, account.max = nil, s.roomAhead()/int64(len(s.ahead))
		account.exceeded.Store(true) // A limit is counted when the slice runs alone.
	}

	timers := s.joined.stats.Timers
	defer timers.GetTimer(stats.ExecTotalTime).Start().Stop()
	defer timers.GetTimer(stats.EvalTotalTime).Start().Stop()
	defer timers.GetTimer(stats.InnerEvalTime).Start().Stop()
	return e.helpers.Run(ctx, "slice", len(s.ahead), s.workers-1, func(ctx context.Context, i int) (err error) {
		task := s.ahead[i]
		task.result, err = e.evaluate(ctx, task.query, s.opts)
		task.query = nil
		return err
	})
}

// discardAhead releases the slices that have not been joined.
func (s *slicedRange) discardAhead() {
	for _, task := range s.ahead {
		if task.query != nil {
			task.query.Close()
		}
		if task.result != nil {
			task.result.Close()
		}
	}
	s.ahead = nil
}
