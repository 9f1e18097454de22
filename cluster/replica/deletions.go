package replica

import (
	"context"
	"encoding/json"
	"errors"
	"math"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/storage/series"
)

// A deletion has one of four kinds, which its field What tells apart:
//
//	empty             a cleanup, which frees the space of earlier deletions
//	expiredSamples    the samples that the retention rules have expired
//	a JSON object     a correction
//	a JSON array      the matchers of the series to delete
const expiredSamples = `"expired"`

// correction is a deletion that consists of encoded chunk.Corrections.
type correction struct {
	Corrections []byte `json:"corrections"`
}

func (m *Manager) openDeleter() (err error) {
	m.deleter, err = deletions.New(deletions.Options{
		Self: m.self, State: m.opts.Deletions, Cluster: m.cluster, Replica: deletingReplica{m}, Cleanups: cleanups{m},
		Replay:  &deletions.Replay{Peers: m.cluster, Empty: m.opts.Start.Empty, Dir: m.opts.Dir, FS: m.opts.FS},
		Excused: m.opts.Excused, GapsChanged: m.UpdateView, Clock: m.opts.Clock, Logger: m.opts.Logger,
	})
	if err != nil {
		return err
	}
	return m.deleter.Announce()
}

// DeleteSeries deletes samples on all nodes.
func (m *Manager) DeleteSeries(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	if len(ms) == 0 {
		return errors.New("delete needs at least one matcher")
	}
	what, err := json.Marshal(series.KeepMatchers(ms))
	if err != nil {
		return err
	}
	return m.deleter.Delete(ctx, deletions.Deletion{Mint: mint, Maxt: maxt, What: what})
}

// Correct applies encoded corrections on all nodes.
func (m *Manager) Correct(ctx context.Context, span series.Span, encoded []byte) error {
	what, err := json.Marshal(correction{encoded})
	if err != nil {
		return err
	}
	return m.deleter.Delete(ctx, deletions.Deletion{Mint: span.Mint, Maxt: span.Maxt, What: what})
}

// CleanTombstones frees the disk space of deleted samples on all nodes.
func (m *Manager) CleanTombstones(ctx context.Context) error {
	return m.deleter.Delete(ctx, deletions.Deletion{})
}

// AnnounceExpiry has all nodes apply the retention rules, which have expired samples up to a time. It waits for none of them.
func (m *Manager) AnnounceExpiry(ctx context.Context, cutoff int64) error {
	_, err := m.deleter.Submit(ctx, deletions.Deletion{Mint: math.MinInt64, Maxt: cutoff, What: []byte(expiredSamples)})
	return err
}

// LastDeletion returns the number of the last deletion that this node knows of.
func (m *Manager) LastDeletion() uint64 { return m.deleter.Last() }

// AfterDeletion is deletions.Deleter.After.
func (m *Manager) AfterDeletion(ctx context.Context, number uint64, store func(last uint64) error) error {
	return m.deleter.After(ctx, number, store)
}

// DeletionUnderWay reports whether a living node has yet to carry out a deletion that this node knows of.
func (m *Manager) DeletionUnderWay() bool { return m.deleter.UnderWay() }

// AcceptsHints reports whether hints may be delivered to a node. It must have carried out the same deletions as this one: hints
// could otherwise bring deleted samples back, or be deleted although they are newer.
func (m *Manager) AcceptsHints(id placement.NodeID) bool { return m.deleter.UpToDate(id) }

// deletingReplica implements deletions.Replica.
type deletingReplica struct{ *Manager }

func (r deletingReplica) Done() uint64 { return r.store.Deleted() }

// Delete first gives up the hints of the time range, which would bring the samples back. Repair delivers the others among them.
func (r deletingReplica) Delete(ctx context.Context, d deletions.Deletion) error {
	var c correction
	switch {
	case len(d.What) == 0: // The Deleter runs the cleanup in the background.
		return r.store.SetDeleted(d.Number)

	case string(d.What) == expiredSamples:
		if err := errors.Join(r.opts.Hints.GiveUp(d.Mint, d.Maxt), r.store.Expire(ctx, r.opts.Expired())); err != nil {
			return err
		}
		return r.store.SetDeleted(d.Number)

	case json.Unmarshal(d.What, &c) == nil:
		if err := r.opts.Hints.GiveUp(d.Mint, d.Maxt); err != nil {
			return err
		}
		return r.store.Correct(ctx, d.Number, c.Corrections)
	}

	var kept []series.KeptMatcher
	if err := json.Unmarshal(d.What, &kept); err != nil {
		return err
	}
	ms, err := series.RestoreMatchers(kept)
	if err != nil {
		return err
	}
	if err := r.opts.Hints.GiveUp(d.Mint, d.Maxt); err != nil {
		return err
	}
	return r.store.DeleteOnce(ctx, d.Number, d.Mint, d.Maxt, ms...)
}

// Drop drops shards that may still have samples of deletions that this node has missed.
func (r deletingReplica) Drop(ctx context.Context, number uint64, choose func(*series.ShardSet) *series.ShardSet) error {
	if err := r.guard.Check(ctx); err != nil {
		return err
	}

	// Only parts can be dropped, so the head is flushed. A missed deletion may also have been an expiry.
	if err := errors.Join(r.store.Flush(ctx), r.store.Expire(ctx, r.opts.Expired())); err != nil {
		return err
	}

	held, err := r.store.Holdings(ctx)
	if err != nil {
		return err
	}
	if drop := choose(held.Shards); drop.Len() > 0 {
		if err := r.guard.Drop(ctx, drop, held.Before); err != nil {
			return err
		}
	}
	return r.store.SetDeleted(number)
}

// cleanups implements deletions.Cleanups.
type cleanups struct{ m *Manager }

func (c cleanups) Run(ctx context.Context) error          { return c.m.store.CleanTombstones(ctx) }
func (c cleanups) Publish(number uint64) error            { return c.m.cluster.PublishCleaned(number) }
func (c cleanups) Published() map[placement.NodeID]uint64 { return c.m.cluster.Cleaned() }
