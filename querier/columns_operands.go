package querier

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// This file walks a plan of package eval: it evaluates each node after its operands, here or on the nodes that have the
// series.

// resultOf returns the result of a plan. If it is an operand of one that was left to promql, that is already known.
func (v *vectorizer) resultOf(ctx context.Context, x *eval.Expr, p eval.Params) (*eval.Result, error) {
	if res, known := v.leftOver[x]; known {
		delete(v.leftOver, x)
		if res == nil {
			return nil, eval.ErrFallback
		}
		return res, nil
	}

	v.concurrent = x.Selectors() > 1 && readsOtherNodes(x, p, v.source.engine.view())
	v.forked.Store(false)
	res, err := v.evaluate(ctx, x, p)

	if v.forked.Load() && lacksRoom(err) {
		v.concurrent = false
		return v.evaluate(ctx, x, p)
	}
	return res, err
}

// lacksRoom reports whether an evaluation has run out of memory or of places in a queue, on this node or another.
// Operands that do so together may succeed one after the other.
func lacksRoom(err error) bool {
	return err != nil && (KindOf(err) == TooMany || exceedsQueryBytes(err))
}

func exceedsQueryBytes(err error) bool {
	limit, ok := errors.AsType[*LimitError](err)
	return ok && limit.ID == limitQueryBytes.id()
}

// evaluate evaluates a node. In the end, only its result counts towards the account or, if promql must evaluate it, its
// selection or the results of its operands.
func (v *vectorizer) evaluate(ctx context.Context, x *eval.Expr, p eval.Params) (res *eval.Result, err error) {
	// It may have a goroutine of its own, or its caller may have to wait for one.
	defer panics.Recover(ctx, &err)

	if p.Grid.Steps == 0 { // A subquery may have none.
		return &eval.Result{Grid: p.Grid}, nil
	}
	begin := time.Now()
	work := tally{account: v.source.account, what: "the operands of an operation or a subquery"}
	p.Take = work.take
	if ms := x.Matchers(); ms != nil {
		work.what = selectorText(ms)
		v.mu.Lock()
		v.source.selectors.forget(ms)
		v.mu.Unlock()
	}

	res, by, err := v.tryWays(ctx, x, p, &work)
	if errors.Is(err, eval.ErrFallback) {
		v.source.trace.Left(x.Root())
	}
	if err != nil {
		work.give(0)
		return nil, err
	}
	v.source.trace.Evaluated(x.Root(), by, x.Operators(), time.Since(begin))
	if err := work.keepOnly(computedBytes(res)); err != nil {
		work.give(int64(res.Read))
		return nil, err
	}
	return res, nil
}

// tryWays evaluates a node in the way that seems best and, if that fails for a reason that the other way avoids, in that.
func (v *vectorizer) tryWays(ctx context.Context, x *eval.Expr, p eval.Params, work *tally) (*eval.Result, explain.By, error) {
	e := v.source.engine
	here := func(w way) (*eval.Result, error) {
		if !x.Scans() {
			return v.over(ctx, x, p)
		}
		res, err := v.read(ctx, x, p, w.read, work.what)

		// The summaries of sparse series take more memory than their samples, until they are cached.
		if errors.Is(err, eval.ErrNeedsSamples) || exceedsQueryBytes(err) && x.Selections(p)[0].Summaries.Allowed() {
			work.give(0)
			plain := p
			plain.NoSummaries = true
			return v.read(ctx, x, plain, w.read, work.what)
		}
		return res, err
	}

	first := e.decide(ctx, x, p, v.source.fetch)
	if first.by == explain.Nodes {
		res, err := v.push(ctx, x, p, first)
		worthRetrying := err != nil && !errors.Is(err, eval.ErrFallback) && !errors.Is(err, panics.Err) && ctx.Err() == nil
		if first.unspread != nil && worthRetrying {
			// The other replicas may have lower limits, and their results need room here.
			work.give(0)
			res, err = v.push(ctx, x, p, *first.unspread)
		}
		if !errors.Is(err, eval.ErrFallback) {
			return res, explain.Nodes, err
		}
		work.give(0)
		res, err = here(byColumns(x, p, e.view())) // The nodes may have changed.
		return res, explain.Columns, err
	}

	res, err := here(first)
	if !exceedsQueryBytes(err) || v.source.fetch || x.Selectors() > maxPushedSelectors || !x.ReadsLongRanges(p) {
		return res, explain.Columns, err
	}

	// A long range is larger than was estimated, and may fit in batches.
	if batches, ok := inParts(x, p, e.view()); ok {
		work.give(0)
		if res, err := v.push(ctx, x, p, batches); !errors.Is(err, eval.ErrFallback) {
			return res, explain.Nodes, err
		}
	}
	return nil, explain.Columns, err
}

// over evaluates the operands of x, and then x.
func (v *vectorizer) over(ctx context.Context, x *eval.Expr, p eval.Params) (res *eval.Result, err error) {
	operands, inner := x.Operands(p)
	results, err := v.evaluateOperands(ctx, operands, inner)
	if err == nil {
		res, err = x.Over(ctx, results, p)
	}
	if err == nil {
		for _, r := range results {
			v.source.account.give(computedBytes(r), 0)
		}
		return res, nil
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if v.leftOver == nil {
		v.leftOver = map[*eval.Expr]*eval.Result{}
	}
	for i, operand := range operands {
		v.leftOver[operand] = results[i]
	}
	if !errors.Is(err, eval.ErrFallback) || !x.SharesOperands() {
		v.discardOperandsLocked(x, p)
	}
	return nil, err
}

// discardOperandsLocked releases the results that are left over below a node.
func (v *vectorizer) discardOperandsLocked(x *eval.Expr, p eval.Params) {
	operands, inner := x.Operands(p)
	for _, operand := range operands {
		res, known := v.leftOver[operand]
		delete(v.leftOver, operand)
		if res != nil {
			v.source.account.give(computedBytes(res), int64(res.Read)) // The series are counted when they are read again.
			v.source.trace.Discarded(operand.Root())
		} else if known {
			v.discardOperandsLocked(operand, inner)
		}
	}
}

// evaluateOperands returns the result of each operand, or nil for those without one. If they wait for other nodes, they
// are evaluated concurrently. Either way the error is that of the first operand that fails, or else ErrFallback if one
// is left to promql.
func (v *vectorizer) evaluateOperands(ctx context.Context, operands []*eval.Expr, p eval.Params) ([]*eval.Result, error) {
	results, errs := make([]*eval.Result, len(operands)), make([]error, len(operands))
	failed := func(err error) bool { return err != nil && !errors.Is(err, eval.ErrFallback) }

	if len(operands) == 2 && v.reserveFork() {
		// A selection that is kept for promql goes on reading with this context, so only a failure or the end of the
		// query may cancel it.
		forkCtx, cancel := context.WithCancel(ctx)
		context.AfterFunc(ctx, cancel)

		var fork sync.WaitGroup
		fork.Go(func() {
			defer v.source.engine.forks.Add(-1)
			results[1], errs[1] = v.evaluate(forkCtx, operands[1], p)
		})
		results[0], errs[0] = v.evaluate(ctx, operands[0], p)
		if failed(errs[0]) && !lacksRoom(errs[0]) { // A second attempt must not find the first still running on other nodes.
			cancel()
		}
		fork.Wait()
	} else {
		for i, operand := range operands {
			results[i], errs[i] = v.evaluate(ctx, operand, p)
			if failed(errs[i]) {
				break
			}
		}
	}

	if i := slices.IndexFunc(errs, failed); i >= 0 {
		return results, errs[i]
	}
	if slices.Contains(results, nil) {
		return results, eval.ErrFallback
	}
	return results, nil
}

// reserveFork reports whether an operand may get a goroutine of its own, and counts it. Operands only use slots for
// queries that are idle, so that a busy node sends the others no more requests than it has queries.
func (v *vectorizer) reserveFork() bool {
	if !v.concurrent {
		return false
	}
	e := v.source.engine
	if e.forks.Add(1) > int64(e.queries.Clients.Slots-e.queries.Running()) {
		e.forks.Add(-1)
		return false
	}
	v.forked.Store(true)
	return true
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
	wanted := x.Selections(p)[0]

	// Of equal chunks of several nodes one is dropped, but not if one is raw, or has the windows of days that only this node returns.
	isMerged := mergesReplicas(readers)
	sel := series.Selector{
		Matchers: ms, Mint: readers.Mint, Maxt: readers.Maxt, Take: read.take, Workers: p.Pool(ctx),
		Days: wanted.Days && !isMerged, Counters: wanted.Counters && !isMerged, Latest: wanted.Latest, Raw: !isMerged,
		Summaries: wanted.Summaries,
	}
	ctx, selection := v.source.trace.Read(ctx, readers, explain.Series)
	sets, err := e.fanout.Select(ctx, readers, sel)
	selection.Settle(false, err)
	if err != nil {
		read.give(0)
		return nil, e.storageError(err)
	}
	set := merge.Sets(sets)
	var recorded *recorder
	if len(ms) > 0 && !sel.Days && !sel.Summaries.Allowed() { // promql knows neither windows of a day nor summaries.
		recorded = &recorder{SeriesSet: set}
		set = recorded
	}
	res, err := x.Run(ctx, set, p)
	e.metrics.series.Add(float64(count))
	e.metrics.bytes.Add(float64(bytes))
	if err != nil {
		v.source.account.give(0, count) // The series are counted when they are read again.
	}
	if errors.Is(err, eval.ErrFallback) && recorded != nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.source.selectors.of(ms[0]).selected = &selected{set: recorded.again(), mint: sel.Mint, maxt: sel.Maxt, taken: &read}
		return nil, err
	}
	if closeErr := set.Close(); err == nil {
		err = closeErr
	}
	read.give(0)
	return res, err
}
