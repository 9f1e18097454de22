package querier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// ShardReader reads whole shards and their changes, for moves, repair and the change feed. It chooses replicas as a query does,
// but its reads are not queries: the limits of queries do not apply. Its sets fetch one page after the other, so they take little
// memory however large they are, and are not a snapshot: later series may be read at a later time.
type ShardReader struct{ engine *Engine }

// Shards returns the reader of the engine's cluster.
func (e *Engine) Shards() ShardReader { return ShardReader{e} }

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

// Local returns those of some shards that Copy would read from this node alone; nil if there are none.
func (r ShardReader) Local(shards *series.ShardSet, mint, maxt int64) *series.ShardSet {
	v := r.engine.view().WithBackfills()
	if v.Standalone() {
		return shards
	}
	p := plan.Make(plan.Query{Mint: mint, Maxt: maxt}, v)
	parts, _ := p.Instead(plan.Part{Shards: shards, Mint: mint, Maxt: maxt}, nil)
	for _, part := range parts {
		if part.Node.ID == v.Self.ID && p.Whole(part) && !part.Gaps {
			if own := part.Shards.Within(shards.Bits).Intersect(shards); own.Len() > 0 {
				return own
			}
		}
	}
	return nil
}

// Newest is like Engine.Newest for all series, without the limits of a query. Its result may be up to a minute too early. It
// searches backwards, so it is cheap if there are samples near maxt.
func (r ShardReader) Newest(ctx context.Context, mint, maxt int64) (t int64, ok bool, err error) {
	const minute, hour = int64(time.Minute / time.Millisecond), int64(time.Hour / time.Millisecond)
	all, it := &series.ShardSet{}, chunk.NewIterator(nil)
	all.Add(0)
	for width := minute; maxt >= mint; maxt, width = maxt-width, min(2*width, hour) {
		from := max(mint, maxt-width+1)
		set, missing, err := r.Read(ctx, all, from, maxt)
		if err == nil && missing != nil { // There is only one shard, so there is no set.
			err = errors.New("some shards have no replica that can be read")
		}
		if err != nil {
			return 0, false, err
		}
		for t = from - 1; err == nil && (t < from || t < maxt-minute) && set.Next(); {
			t, err = newerThan(it, set.At().Chunks, t, maxt)
		}
		if err = errors.Join(err, set.Err(), set.Close()); err != nil || t >= from {
			return t, err == nil, err
		}
	}
	return 0, false, nil
}
