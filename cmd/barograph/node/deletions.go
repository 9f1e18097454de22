package node

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/storage/series"
)

// newDeleter creates the Deleter, which makes all nodes delete the same samples.
func (r *member) newDeleter(list *deletions.State) (err error) {
	c := r.cluster
	r.deleter, err = deletions.New(deletions.Options{
		Clock: r.node.clock,
		Self:  c.Self(), State: list, Propose: c.Propose, Placement: c.Placement, Changed: c.Changed, Alive: c.Alive, Leader: c.Leader,
		Excused:   r.node.fitness.Absent,
		Published: c.Deleted, Publish: c.PublishDeleted,
		Done: r.db.Deleted, Delete: r.delete, Drop: r.dropUndeleted,
		Cleanups: &deletions.Cleanups{Run: r.db.CleanTombstones, Publish: c.PublishCleaned, Published: c.Cleaned},
		Replay: &deletions.Replay{
			Peers: c, Empty: !hasSamples(r.db), Dir: r.node.cfg.Storage.Path, FS: r.node.cfg.disk,
		},
		GapsChanged: func() { r.updateView(c.Placement()) },
		Logger:      r.node.logger,
	})
	if err != nil {
		return err
	}
	return r.deleter.Announce()
}

// deleteSeries deletes samples on all nodes.
func (r *member) deleteSeries(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	if len(ms) == 0 {
		return errors.New("delete needs at least one matcher")
	}
	what, err := json.Marshal(series.KeepMatchers(ms))
	if err != nil {
		return err
	}
	return r.deleter.Delete(ctx, deletions.Deletion{Mint: mint, Maxt: maxt, What: what})
}

// correction is a deletion that consists of encoded chunk.Corrections. It is the only kind that is a JSON object.
type correction struct {
	Corrections []byte `json:"corrections"`
}

// correctSamples applies encoded corrections on all nodes.
func (r *member) correctSamples(ctx context.Context, span series.Span, encoded []byte) error {
	what, err := json.Marshal(correction{encoded})
	if err != nil {
		return err
	}
	return r.deleter.Delete(ctx, deletions.Deletion{Mint: span.Mint, Maxt: span.Maxt, What: what})
}

// cleanTombstones frees the disk space of deleted samples on all nodes.
func (r *member) cleanTombstones(ctx context.Context) error {
	return r.deleter.Delete(ctx, deletions.Deletion{})
}

// expiredSamples is the deletion of what the retention rules have expired.
const expiredSamples = `"expired"`

// delete carries out a deletion on this node.
func (r *member) delete(ctx context.Context, d deletions.Deletion) error {
	if len(d.What) == 0 { // The Deleter runs the cleanup in the background.
		return r.db.SetDeleted(d.Number)
	}
	if string(d.What) == expiredSamples {
		if err := errors.Join(r.outbox.GiveUp(d.Mint, d.Maxt), r.db.Expire(ctx, r.expired())); err != nil {
			return err
		}
		return r.db.SetDeleted(d.Number)
	}
	if c := (correction{}); json.Unmarshal(d.What, &c) == nil {
		if err := r.outbox.GiveUp(d.Mint, d.Maxt); err != nil {
			return err
		}
		return r.db.Correct(ctx, d.Number, c.Corrections)
	}
	var kept []series.KeptMatcher
	if err := json.Unmarshal(d.What, &kept); err != nil {
		return err
	}
	ms, err := series.RestoreMatchers(kept)
	if err != nil {
		return err
	}
	if err := r.outbox.GiveUp(d.Mint, d.Maxt); err != nil {
		return err
	}
	return r.db.DeleteOnce(ctx, d.Number, d.Mint, d.Maxt, ms...)
}

// dropUndeleted drops shards on disk that still have deleted samples.
func (r *member) dropUndeleted(ctx context.Context, number uint64, choose func(*series.ShardSet) *series.ShardSet) error {
	if err := r.rescue.Check(ctx); err != nil {
		return err
	}
	if err := errors.Join(r.db.Flush(ctx), r.db.Expire(ctx, r.expired())); err != nil {
		return err
	}
	held, err := r.db.Holdings(ctx)
	if err != nil {
		return err
	}
	if drop := choose(held.Shards); drop.Len() > 0 {
		if err := r.rescue.Drop(ctx, drop, held.Before); err != nil {
			return err
		}
	}
	return r.db.SetDeleted(number)
}
