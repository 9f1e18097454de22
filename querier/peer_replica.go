package querier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// replica is this node as a member of a cluster. It adds to the node's own storage what depends on the other nodes.
type replica struct {
	leaf.Node
	engine *Engine
}

// Changes returns the changes of the node's samples. For a query, which has an epoch, everything also counts as changed
// once the node's gaps or its placement have changed: other replicas may then have samples that this one lacks, and the
// result cache does not ask them.
func (r replica) Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	store, ok := r.Node.(leaf.Changer)
	if !ok {
		return changes.Stamp{}, nil, leaf.ErrUnchanging
	}
	own := uint64(0)
	if leaf.PlannedOf(ctx).Epoch > 0 {
		own = r.engine.view().OwnStamp()
	}
	since.Life ^= own
	now, changed, err := store.Changes(ctx, since)
	now.Life ^= own
	return now, changed, err
}

// Writes returns the writes to the node's own storage.
func (r replica) Writes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	return leaf.WritesOf(ctx, r.Node, since)
}

// History returns the history of the node's own storage.
func (r replica) History(ctx context.Context, since changes.Stamp) (changes.History, error) {
	return leaf.HistoryOf(ctx, r.Node, since)
}

// Partial evaluates an expression over the node's own series, or over the merged series of the plan's sources.
//
// It reads exactly these sources and does not plan for itself, since the node that asks may know of gaps that this one
// does not. Each source rejects a stale plan as usual. If one fails, the request fails, and the node that asks reads
// the series itself.
func (r replica) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	by := leaf.PlannedOf(ctx)
	if len(by.Sources) == 0 {
		return r.Node.Partial(ctx, sel, req)
	}
	var mu sync.Mutex
	var read leaf.Reading
	reading := leaf.Observe(ctx, func(source leaf.Reading) {
		mu.Lock()
		defer mu.Unlock()
		read.Join(source)
	})

	// Other nodes select whole shards, so a batch is no smaller.
	part, err := r.engine.own.OverBatches(reading, func(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
		return r.selectSources(ctx, by, sel)
	}, sel, req, by.Sources[0].Shards.Bits)
	if err != nil {
		var reported *leaf.Failure
		if ctx.Err() == nil && KindOf(err) == Timeout && !errors.As(err, &reported) {
			err = &Error{Kind: Unavailable, Err: err} // A connection has timed out, not the query.
		}
		return nil, err
	}
	if see := leaf.ObserverOf(ctx); see != nil {
		read.Worked = part.Overlap
		see(read)
	}
	return part, nil
}

// selectSources returns the merged series of all sources, within the times of the selector.
func (r replica) selectSources(ctx context.Context, by leaf.Planned, sel series.Selector) (chunk.SeriesSet, error) {
	sel.Days = false // Other nodes don't send windows of a day, and these can't be merged with shorter ones.
	ctx, cancel := context.WithCancelCause(ctx)
	sets := make([]chunk.SeriesSet, len(by.Sources))
	var all sync.WaitGroup
	for i, s := range by.Sources {
		sel, shards := sel, s.Shards
		if sel.Shards != nil {
			shards = shards.Intersect(sel.Shards)
		}
		sel.Shards, sel.Mint, sel.Maxt = shards, max(s.Mint, sel.Mint), min(s.Maxt, sel.Maxt)
		if sel.Mint > sel.Maxt || shards.Len() == 0 {
			continue
		}
		all.Go(func() {
			err := panics.Do(ctx, func() error {
				node, err := r.engine.reach(plan.Node{ID: s.Node})
				if err == nil {
					sets[i], err = node.Select(leaf.At(ctx, leaf.Planned{Epoch: by.Epoch, Gaps: s.Gaps}), sel)
				}
				return err
			})
			if err != nil {
				cancel(fmt.Errorf("read replica %s: %w", s.Node, err))
			}
		})
	}
	all.Wait()
	var opened []chunk.SeriesSet
	for _, set := range sets {
		if set != nil {
			opened = append(opened, set)
		}
	}
	set := cancelingSet{SeriesSet: merge.Sets(opened), cancel: cancel}
	if err := context.Cause(ctx); err != nil {
		return nil, errors.Join(err, set.Close())
	}
	return set, nil
}

// cancelingSet cancels its context when it is closed.
type cancelingSet struct {
	chunk.SeriesSet
	cancel context.CancelCauseFunc
}

// Close ends the life of all series.
func (s cancelingSet) Close() error {
	defer s.cancel(nil)
	return s.SeriesSet.Close()
}

// holds is the leaf.Holds of this node. It rejects shards of which the node has no whole replica by the latest placement that it
// knows or can fetch from the node that asks. It also rejects times for which this node lacks samples, unless the plan takes that
// into account: the node that asks has not learned of the gap yet.
func (c Cluster) holds(ctx context.Context, by leaf.Planned, sel *series.Selector) error {
	if err := c.holdsShards(ctx, by.Epoch, sel.Shards); err != nil || by.Epoch == 0 || by.Gaps {
		return err
	}

	g, ok := c.View().Lacks(sel.Shards, sel.Mint, sel.Maxt)
	if !ok {
		return nil
	}
	lack := &leaf.Lack{Mint: g.Mint, Maxt: g.Maxt, Forgot: g.Kind == placement.LostAcknowledged, Unconfirmed: g.Kind == placement.Unconfirmed}
	return &leaf.Failure{Kind: uint8(Internal), Elsewhere: true, Lacks: lack, Text: "the node may lack samples of that time"}
}

func (c Cluster) holdsShards(ctx context.Context, epoch uint64, shards *series.ShardSet) error {
	p := c.Placement()
	if p == nil || p.Epoch < epoch {
		if by := askerOf(ctx); by.Node != (placement.NodeID{}) {
			_, _ = c.CatchUp(ctx, plan.Node{ID: by.Node}, epoch) // The placement shows whether it did.
		}
		if p = c.Placement(); p == nil {
			return stale(0, "the node has no placement yet")
		}
	}
	if p.Epoch < epoch {
		return stale(p.Epoch, fmt.Sprintf("the node knows epoch %d, not %d", p.Epoch, epoch))
	}
	if s, ok := notHeld(p, c.Self, shards); ok {
		return stale(p.Epoch, fmt.Sprintf("the node does not hold shard %d in epoch %d", s, p.Epoch))
	}
	return nil
}

func stale(epoch uint64, why string) error {
	return &leaf.Failure{Kind: uint8(Internal), Elsewhere: true, Stale: true, Epoch: epoch, Text: why}
}

// notHeld returns a shard of the placement that shares series with the set, and of which the node has no whole replica. A nil set
// has all series.
func notHeld(p *placement.Placement, id placement.NodeID, shards *series.ShardSet) (series.Shard, bool) {
	for s := range p.Shards {
		shard := series.Shard(s)
		whole, _ := p.Replicas(shard)
		held := slices.ContainsFunc(whole, func(r placement.Replica) bool { return r.Node == id })
		if !held && shares(shards, shard, p.Bits) {
			return shard, true
		}
	}
	return 0, false
}

// shares reports whether a shard among 1<<bits shares series with the set.
func shares(set *series.ShardSet, shard series.Shard, bits uint8) bool {
	if set == nil {
		return true
	}
	first, last := shard.Fingerprints(bits)
	for n := int(first.Shard(set.Bits)); n <= int(last.Shard(set.Bits)); n++ {
		if set.Contains(series.Shard(n)) {
			return true
		}
	}
	return false
}
