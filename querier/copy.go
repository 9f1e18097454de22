package querier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// CopyFrom is Copy from one node, even if that node lacks samples.
func (r ShardReader) CopyFrom(ctx context.Context, n plan.Node, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error) {
	node, err := r.engine.reach(n)
	if err != nil {
		return nil, fmt.Errorf("copy from %s: %w", n, err)
	}
	set, err := node.Select(ctx, series.Selector{Mint: mint, Maxt: maxt, Shards: shards})
	if err != nil {
		return nil, fmt.Errorf("copy from %s: %w", n, err)
	}
	return set, nil
}

// Copy returns every series of some shards, from nodes with complete replicas. It is not a query. Nobody waits for it,
// so it never asks a second node because the first one is slow. It passes the series on as they arrive, so the limits
// of this node do not apply, but those of the other nodes do.
func (r ShardReader) Copy(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error) {
	// A move must not wait for a dead node, which it may be replacing. The new replica inherits the horizon instead.
	permanent := func(m plan.Missing) bool { return m.Permanent }
	query, view := plan.Query{Mint: mint, Maxt: maxt}, r.engine.view()

	// Nor does it wait only because the live replicas may have missed a backfill.
	set, err := r.copyWithout(ctx, plan.Make(query, view.WithBackfills()), shards, permanent)
	if _, missing := errors.AsType[*fanout.MissingError](err); missing {
		return r.copyWithout(ctx, plan.Make(query, view), shards, permanent)
	}
	return set, err
}

// onNoReplica reports whether waiting for missing samples would be in vain. Backups and standbys must wait for all others, since
// they would take a read without them for a deletion.
func onNoReplica(m plan.Missing) bool { return m.Permanent && !m.OnDownNode }

// copyWithout fails if any samples are missing that are not dispensable.
func (r ShardReader) copyWithout(ctx context.Context, p plan.Plan, shards *series.ShardSet, dispensable func(plan.Missing) bool) (chunk.SeriesSet, error) {
	parts, missing := p.Instead(plan.Part{Shards: shards, Mint: p.Mint, Maxt: p.Maxt}, nil)
	if missing = slices.DeleteFunc(missing, dispensable); len(missing) > 0 {
		return nil, &fanout.MissingError{Missing: missing}
	}
	var sets []chunk.SeriesSet
	for _, part := range parts {
		node, err := r.engine.reach(part.Node)
		if err == nil {
			var set chunk.SeriesSet
			by := leaf.At(ctx, leaf.Planned{Epoch: p.Epoch, Gaps: part.Gaps})
			if set, err = node.Select(by, series.Selector{Mint: part.Mint, Maxt: part.Maxt, Shards: part.Shards.Intersect(shards)}); err == nil {
				sets = append(sets, set)
			}
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("copy from %s: %w", part.Node, err), merge.Sets(sets).Close())
		}
	}
	return merge.Sets(sets), nil
}
