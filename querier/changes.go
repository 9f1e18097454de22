package querier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Changed is what all nodes know of the changes since some stamps.
type Changed struct {
	// Stamps are the present ones. A node that did not answer keeps its old one, so that it is asked for the same again.
	Stamps map[placement.NodeID]changes.Stamp
	// Spans are the times in which samples have changed, in any order.
	Spans []series.Span
	// Complete says that every sample acknowledged since lies in Spans, or will do so once a node answers again.
	Complete bool
	// Restarted says that a node no longer knows its changes.
	Restarted bool
	// Postponed says that some shard has too few replicas that responded, so that its changes may be reported later.
	Postponed bool
}

// changedWait is how long a node may take to tell its changes.
const changedWait = 5 * time.Second

// ChangedSince asks all nodes for their changes. An acknowledged sample is on a quorum of replicas, so one node that does not
// answer, or has restarted, hides nothing.
func (e *Engine) ChangedSince(ctx context.Context, before map[placement.NodeID]changes.Stamp) (c Changed, err error) {
	nodes := e.view().Nodes()
	answers := make([]moment, len(nodes))
	waiting, cancel := context.WithTimeout(ctx, changedWait)
	defer cancel()
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { answers[i] = e.moment(waiting, n, before[n.ID]) })
	}
	all.Wait()
	c.Stamps = map[placement.NodeID]changes.Stamp{}
	told, answered := map[placement.NodeID]bool{}, 0
	for i, a := range answers {
		id := nodes[i].ID
		if a.err != nil {
			err = errors.Join(err, fmt.Errorf("changes of %s: %w", nodes[i], a.err))
			continue
		}
		answered++
		c.Stamps[id] = a.stamp
		if a.stamp.Life != before[id].Life {
			_, known := before[id]
			c.Restarted = c.Restarted || known
			continue
		}
		told[id] = true
		c.Spans = append(c.Spans, a.changed...)
	}
	if answered == 0 {
		return Changed{}, errors.Join(err, ctx.Err())
	}
	var p *placement.Placement
	if e.opts.Cluster.Placement != nil {
		p = e.opts.Cluster.Placement()
	}
	if p == nil {
		c.Complete = len(told) == len(nodes)
		return c, nil
	}
	responded := func(id placement.NodeID) bool { _, ok := c.Stamps[id]; return ok }
	for s := range p.Shards {
		c.Postponed = c.Postponed || !p.Suffice(series.Shard(s), responded)
	}
	for id, stamp := range before {
		if _, answered := c.Stamps[id]; !answered {
			if _, ok := p.Node(id); ok {
				c.Stamps[id], told[id] = stamp, true // It will tell.
			}
		}
	}
	c.Complete = true
	for s := range p.Shards {
		c.Complete = c.Complete && p.Suffice(series.Shard(s), func(id placement.NodeID) bool { return told[id] })
	}
	return c, nil
}

// Raw returns every series of some shards as Copy does, also from a single node. It leaves out the shards that can't be
// read, and returns them in missing; nil is none.
func (e *Engine) Raw(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (set chunk.SeriesSet, missing *series.ShardSet, err error) {
	if scope.Of(ctx) != nil {
		return nil, nil, errScoped
	}
	if e.view().Standalone() {
		set, err = e.local.Select(ctx, series.Selector{Mint: mint, Maxt: maxt, Shards: shards})
		return set, nil, err
	}
	set, err = e.Copy(ctx, shards, mint, maxt)
	var lacks *fanout.MissingError
	if !errors.As(err, &lacks) {
		return set, nil, err
	}
	missing = &series.ShardSet{Bits: shards.Bits}
	for _, m := range lacks.Missing {
		for s := range m.Shards.Intersect(shards).Overlapping(shards.Bits).All() {
			missing.Add(s)
		}
	}
	seen := *missing
	rest := shards.Without(&seen)
	if rest == nil {
		return nil, missing, nil
	}
	set, err = e.Copy(ctx, rest, mint, maxt)
	return set, missing, err
}
