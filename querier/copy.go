package querier

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// CopyFrom is Copy from one node, even if that node lacks samples.
func (r ShardReader) CopyFrom(ctx context.Context, node placement.NodeID, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error) {
	return r.read(ctx, plan.Node{ID: node}, series.Selector{Mint: mint, Maxt: maxt, Shards: shards}, 1)
}

// Copy returns every series of some shards, from nodes with complete replicas. It is not a query. Nobody waits for it,
// so it never asks a second node because the first one is slow.
func (r ShardReader) Copy(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error) {
	query, view := plan.Query{Mint: mint, Maxt: maxt}, r.engine.view()

	// A move does not wait only because the live replicas may have missed a backfill.
	set, err := r.copyWithout(ctx, plan.Make(query, view.WithBackfills()), shards, coverage.Move)
	if _, missing := errors.AsType[*fanout.MissingError](err); missing {
		return r.copyWithout(ctx, plan.Make(query, view), shards, coverage.Move)
	}
	return set, err
}

// copyWithout fails if any samples are missing that the policy does not accept.
func (r ShardReader) copyWithout(ctx context.Context, p plan.Plan, shards *series.ShardSet, policy coverage.Policy) (chunk.SeriesSet, error) {
	parts, missing := p.Instead(plan.Part{Shards: shards, Mint: p.Mint, Maxt: p.Maxt}, nil)
	if refused := plan.Refused(policy, missing); len(refused) > 0 {
		return nil, &fanout.MissingError{Missing: refused}
	}
	var sets []chunk.SeriesSet
	for _, part := range parts {
		by := leaf.At(ctx, leaf.Planned{Epoch: p.Epoch, Gaps: part.Gaps})
		set, err := r.read(by, part.Node, selectorOf(part, shards), len(parts))
		if err != nil {
			return nil, errors.Join(err, merge.Sets(sets).Close())
		}
		sets = append(sets, set)
	}
	return merge.Sets(sets), nil
}

// selectorOf selects those of some shards that are in a part of a plan.
func selectorOf(part plan.Part, shards *series.ShardSet) series.Selector {
	return series.Selector{Mint: part.Mint, Maxt: part.Maxt, Shards: part.Shards.Intersect(shards)}
}

// read returns the selected series of one node. sources is the number of sets that the caller holds at a time.
func (r ShardReader) read(ctx context.Context, n plan.Node, sel series.Selector, sources int) (chunk.SeriesSet, error) {
	pageBytes := r.engine.opts.CopyBytes / 2 / int64(sources)
	return chunk.Paged(sel.Shards, func(left *series.ShardSet) (page chunk.Page, err error) {
		pager, err := r.pagerOf(n)
		if err == nil {
			err = pager.Page(ctx, series.Selector{Mint: sel.Mint, Maxt: sel.Maxt, Shards: left}, pageBytes, func(p chunk.Page) error {
				page = p
				return nil
			})
		}
		return page, copyError(n, err)
	})
}

func copyError(n plan.Node, err error) error {
	if err == nil || n == (plan.Node{}) {
		return err
	}
	return fmt.Errorf("copy from %s: %w", n, err)
}

// pagerOf returns the interface to a node for copies. For this node, that is a direct call.
func (r ShardReader) pagerOf(n plan.Node) (leaf.Pager, error) {
	if r.engine.isSelf(n) {
		return r.engine.pager, nil
	}

	node, err := r.engine.reach(n)
	if err != nil {
		return nil, err
	}
	pager, ok := node.(leaf.Pager)
	if !ok {
		return nil, fmt.Errorf("%T serves no copies", node)
	}
	return pager, nil
}

// Extents returns the time ranges in which the replicas that a copy would read store some shards together, oldest first, as far as
// they overlap a time range. A reader that follows them gets each chunk once. They are only a hint: there may be samples between
// them.
func (r ShardReader) Extents(ctx context.Context, shards *series.ShardSet, within series.Span) ([]series.Extent, error) {
	view := r.engine.view()
	if view.Standalone() {
		return r.engine.pager.Extents(ctx, series.Selector{Mint: within.Mint, Maxt: within.Maxt, Shards: shards})
	}

	// Shards that no replica can serve fail the copy itself.
	parts, missing := replicasFor(view.WithBackfills(), shards, within)
	if len(missing) > 0 {
		parts, _ = replicasFor(view, shards, within)
	}

	var all []series.Extent
	for _, part := range parts {
		pager, err := r.pagerOf(part.Node)
		if err != nil {
			return nil, copyError(part.Node, err)
		}
		extents, err := pager.Extents(ctx, selectorOf(part, shards))
		if err != nil {
			return nil, copyError(part.Node, err)
		}
		all = append(all, extents...)
	}
	return series.JoinExtents(all), nil
}

// replicasFor plans a read of some shards.
func replicasFor(view plan.View, shards *series.ShardSet, span series.Span) ([]plan.Part, []plan.Missing) {
	p := plan.Make(plan.Query{Mint: span.Mint, Maxt: span.Maxt}, view)
	return p.Instead(plan.Part{Shards: shards, Mint: p.Mint, Maxt: p.Maxt}, nil)
}
