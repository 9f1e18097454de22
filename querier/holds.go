package querier

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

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
