package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/move"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// dropChecks is the number of checks within the hold time for shards to drop.
const dropChecks = 10

// fillingReplica implements move.Replica.
type fillingReplica struct{ *Manager }

func (r fillingReplica) Gaps() (gaps []move.Gap) {
	for _, g := range r.cluster.Completeness().GapsOf(completeness.FinishMove, r.self) {
		gaps = append(gaps, move.Gap{From: g.Mint, To: g.Maxt})
	}
	return gaps
}

func (r fillingReplica) Extents(ctx context.Context, shards *series.ShardSet, within series.Span) ([]series.Extent, error) {
	return r.reader.Extents(ctx, shards, within)
}

func (r fillingReplica) Copy(ctx context.Context, request move.TimeRange, take move.Take) error {
	// If a rescue snapshot is due, it must have the samples as this node has brought them.
	if err := r.guard.Check(ctx); err != nil {
		return err
	}
	// Each copy adds parts, which must not outpace their merges.
	if err := r.store.WaitForMerges(ctx); err != nil {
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

	// The samples may come from any replica, so all living ones must have carried out the same deletions.
	return r.deleter.Fetch(placement.NodeID{}, func() error {
		set, err := r.reader.Copy(ctx, request.Shards, request.Mint, request.Maxt)
		if err != nil {
			return err
		}
		if err := r.store.Receive(ctx, &throttledSet{SeriesSet: set, take: take}); err != nil {
			return err
		}
		return r.horizon.Copied(request.Shards.Overlapping(r.cluster.Placement().Bits), request.Mint)
	})
}

func (r fillingReplica) Report(p move.Progress) {
	if err := r.cluster.PublishFilling(cluster.Filling(p)); err != nil {
		r.opts.Logger.Error("Could not publish the progress of shard moves", "err", err)
	}
}

// throttledSet is a series set that reports each series to the rate limit when it is read.
type throttledSet struct {
	chunk.SeriesSet
	take move.Take
	err  error
}

func (t *throttledSet) Next() bool {
	if t.err != nil || !t.SeriesSet.Next() {
		return false
	}

	s := t.At()
	bytes, samples := len(s.Labels), 0
	for _, c := range s.Chunks {
		bytes += len(c.Data)
		samples += c.Samples
	}
	t.err = t.take(bytes, samples)
	return t.err == nil
}

func (t *throttledSet) Err() error {
	if t.err != nil {
		return t.err
	}
	return t.SeriesSet.Err()
}

// dropMovedShards drops the shards that have moved to other nodes, until ctx ends.
func (m *Manager) dropMovedShards(ctx context.Context) error {
	tick := time.NewTicker(m.opts.DropHold / dropChecks)
	defer tick.Stop()

	var dropper move.Dropper
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}

		// The storage cancels long work as soon as the node begins to shut down, which is before ctx ends.
		err := m.dropNext(ctx, &dropper)
		if err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			m.opts.Logger.Error("Could not drop shards that other nodes hold; retrying", "err", err)
		}
	}
}

// dropNext drops the shards whose hold time has ended, if there are any.
func (m *Manager) dropNext(ctx context.Context, dropper *move.Dropper) error {
	// While a rescue snapshot fails, nothing may be dropped, and the hold time starts again afterwards.
	p := m.cluster.Placement()
	if p == nil || m.guard.Failure() != nil || holdsAll(p, m.self) {
		*dropper = move.Dropper{}
		m.opts.GivenUp.Set(0)
		return nil
	}

	// A shard may go once all nodes know that it has moved, and its replicas are alive and complete.
	held, err := m.store.Holdings(ctx)
	if err != nil {
		return err
	}
	known, heard := m.cluster.Followed()
	if !heard {
		known = 0
	}
	state := m.cluster.Completeness()
	incomplete := state.Lacking(completeness.Drop, series.Always())
	drop, isDue := dropper.Next(move.Situation{
		Now: time.Now(), Hold: m.opts.DropHold, Self: m.self, Placement: p, Known: known, Newest: m.cluster.Newest(),
		Sound: func(id placement.NodeID) bool { return m.cluster.Alive(id) && !slices.Contains(incomplete, id) },
		Lost:  state.Loss(completeness.Drop).Shards,
		Held:  held,
	})
	m.opts.GivenUp.Set(float64(dropper.Waiting()))

	// A newer placement may have given a shard back. One that arrives after this check makes its copy wait for the drop.
	m.dropping <- struct{}{}
	defer func() { <-m.dropping }()
	if !isDue || m.cluster.Placement() != p {
		return nil
	}

	if err := m.guard.Drop(ctx, drop.Shards, drop.Before); err != nil {
		return err
	}
	m.opts.Logger.Info("Dropped shards that other nodes hold; their disk space is freed gradually", "shards", drop.Shards.Len(), "epoch", p.Epoch)
	return nil
}

// holdsAll reports whether a node has a replica of each shard, so that there is nothing to drop.
func holdsAll(p *placement.Placement, id placement.NodeID) bool {
	replicas, _ := p.Holding(id)
	return replicas == len(p.Shards)
}

// guardedStore implements rescue.Store. Nothing else calls Store.DropShards.
type guardedStore struct{ *Manager }

func (s guardedStore) Shards(ctx context.Context) (*series.ShardSet, error) {
	if err := s.store.Flush(ctx); err != nil {
		return nil, err
	}
	held, err := s.store.Holdings(ctx)
	return held.Shards, err
}

// Snapshot adds what this node itself has lost, so that an import reports it. The losses of the cluster are why it is taken.
func (s guardedStore) Snapshot(ctx context.Context, skipHead bool, complete func(dir string) error) (string, error) {
	lost := catalog.SnapshotCoverage{Replica: s.LostSamples()}
	return s.store.Snapshot(ctx, skipHead, func(dir string) error {
		return errors.Join(lost.Save(s.opts.FS, dir), complete(dir))
	})
}

func (s guardedStore) Drop(ctx context.Context, shards *series.ShardSet, before uint32) error {
	return s.store.DropShards(ctx, shards, before)
}

// MayDrop returns the time before which retention may drop samples now, if it wants to drop those before the given one.
func (m *Manager) MayDrop(before int64) (allowed int64) { return m.horizon.MayDrop(before) }
