package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/move"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// newMover creates the Mover, which fills the replicas of this node.
func (r *member) newMover(engine *querier.Engine) (err error) {
	c := r.cluster
	r.mover, err = move.New(move.Options{
		Clock: r.node.clock,
		Self:  c.Self(), Placement: c.Placement, Changed: c.Changed, Fenced: c.Fenced, Gaps: r.ownGaps, Filled: c.Filled,
		Copy: r.copyShards, Extents: engine.Shards().Extents,
		Report: func(p move.Progress) {
			f := cluster.Filling(p)
			if err := c.PublishFilling(f); err != nil {
				r.node.logger.Error("Could not publish the progress of shard moves", "err", err)
			}
		},
		Retention: r.node.retention.Longest, Throttle: r.throttle,
		Dir: r.node.cfg.Storage.Path, FS: r.node.cfg.disk, Logger: r.node.logger, Registerer: r.node.registry,
	})
	return err
}

// copyShards copies a request of a move from other nodes.
func (r *member) copyShards(ctx context.Context, s move.TimeRange, take move.Take) error {
	if err := r.rescue.Check(ctx); err != nil {
		return err
	}
	if err := r.db.WaitForMerges(ctx); err != nil {
		return err
	}

	// Samples that this node still has of a returning shard are not stored again, so a drop that was decided before its return
	// must end first.
	select {
	case r.dropping <- struct{}{}:
		<-r.dropping
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	return r.deleter.Fetch(placement.NodeID{}, func() error {
		set, err := r.engine.Shards().Copy(ctx, s.Shards, s.Mint, s.Maxt)
		if err != nil {
			return err
		}
		if _, err := r.db.Receive(ctx, &taken{SeriesSet: set, take: take}); err != nil {
			return err
		}
		return r.horizon.Copied(s.Shards.Overlapping(r.cluster.Placement().Bits), s.Mint)
	})
}

// ownGaps is move.Options.Gaps.
func (r *member) ownGaps() (gaps []move.Gap) {
	for _, g := range r.cluster.Completeness().GapsOf(completeness.FinishMove, r.cluster.Self()) {
		gaps = append(gaps, move.Gap{From: g.Mint, To: g.Maxt})
	}
	return gaps
}

// taken is a series set that reports each series to the rate limit when it is read.
type taken struct {
	chunk.SeriesSet
	take move.Take
	err  error
}

func (t *taken) Next() bool {
	if t.err != nil || !t.SeriesSet.Next() {
		return false
	}
	s := t.At()
	bytes, samples := len(s.Labels), 0
	for _, c := range s.Chunks {
		bytes, samples = bytes+len(c.Data), samples+c.Samples
	}
	t.err = t.take(bytes, samples)
	return t.err == nil
}

func (t *taken) Err() error {
	if t.err != nil {
		return t.err
	}
	return t.SeriesSet.Err()
}

// dropLooks is the number of checks within the hold time for shards to drop.
const dropLooks = 10

// dropMoved drops shards that have moved to other nodes, until ctx ends.
func (r *member) dropMoved(ctx context.Context) error {
	tick := time.NewTicker(r.node.cfg.dropHold / dropLooks)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := r.dropNext(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, storage.ErrClosed) {
			r.node.logger.Error("Could not drop shards that other nodes hold; retrying", "err", err)
		}
	}
}

func (r *member) dropNext(ctx context.Context) error {
	p, self := r.cluster.Placement(), r.cluster.Self()
	if p == nil || r.rescue.Failure() != nil || holdsAll(p, self) {
		r.dropper = move.Dropper{}
		r.node.metrics.givenUp.Set(0)
		return nil
	}
	held, err := r.db.Holdings(ctx)
	if err != nil {
		return err
	}
	known, heard := r.cluster.Followed()
	if !heard {
		known = 0
	}
	state := r.cluster.Completeness()
	lacking := state.Lacking(completeness.Drop, series.Always())
	drop, ok := r.dropper.Next(move.Situation{
		Now: time.Now(), Hold: r.node.cfg.dropHold, Self: self, Placement: p, Known: known, Newest: r.cluster.Newest(),
		Sound: func(id placement.NodeID) bool { return r.cluster.Alive(id) && !slices.Contains(lacking, id) },
		Lost:  state.Loss(completeness.Drop).Shards,
		Held:  held,
	})
	r.node.metrics.givenUp.Set(float64(r.dropper.Waiting()))

	r.dropping <- struct{}{}
	defer func() { <-r.dropping }()
	if !ok || r.cluster.Placement() != p {
		return nil
	}
	if err := r.rescue.Drop(ctx, drop.Shards, drop.Before); err != nil {
		return err
	}
	r.node.logger.Info("Dropped shards that other nodes hold; their disk space is freed gradually", "shards", drop.Shards.Len(), "epoch", p.Epoch)
	return nil
}

// holdsAll reports whether a node has a replica of each shard, so that there is nothing to drop.
func holdsAll(p *placement.Placement, id placement.NodeID) bool {
	replicas, _ := p.Holding(id)
	return replicas == len(p.Shards)
}
