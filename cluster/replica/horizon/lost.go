package horizon

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

// Lost records that repair has found no replica that is certain to have some samples. It returns when the other nodes have had
// time to learn of it.
//
// Losses are ordered and acknowledged by epochs of the placement, so this one needs an epoch after that of the last one.
func (t *Tracker) Lost(ctx context.Context, lost placement.Loss, epochAfter func(context.Context, uint64) (uint64, error)) error {
	for {
		known := t.merged()
		epoch, err := epochAfter(ctx, max(known.Loss.Epoch, known.Acknowledged))
		if err != nil {
			return fmt.Errorf("number the loss: %w", err)
		}
		if err := t.publishLoss(lost, epoch); err != nil {
			return err
		}
		if !backoff.Sleep(ctx, notice) {
			return ctx.Err()
		}

		// Another node may have published a loss at the same time, whose earlier end has prevailed.
		known = t.merged()
		if known.Loss.Before >= lost.Before || known.Acknowledged >= epoch {
			return nil
		}
	}
}

// LossesAfter returns the epoch of the latest loss that the cluster has recorded, even if it is acknowledged or has expired. It also
// returns the shards of the losses after an epoch, or nil if one of these is acknowledged, which forgets its shards. heard is false
// while another node may know of a later one.
func (t *Tracker) LossesAfter(epoch uint64) (latest uint64, shards *series.ShardSet, heard bool) {
	t.withSurvey(func(r *record, s *survey) {
		known := s.next(*r)
		latest = max(known.Loss.Epoch, known.Acknowledged)
		if known.Acknowledged <= epoch {
			shards = known.Loss.Shards.set(s.placement.Bits)
		}
		heard = s.hasHeardPeers()
	})
	return latest, shards, heard || t.opts.Peers.Placement() == nil
}

// merged returns the record with what the other nodes have published.
func (t *Tracker) merged() record {
	t.withSurvey(func(r *record, s *survey) { *r = s.next(*r) })

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.record
}

func (t *Tracker) publishLoss(lost placement.Loss, epoch uint64) error {
	known := t.merged()
	affected := cut{Shards: bitmapOf(slices.Collect(lost.Shards.All())...), Before: max(lost.Before, known.Loss.Before)}

	t.mu.Lock()
	t.mu.record.mergeLoss(loss{affected, epoch}, 0)
	t.mu.Unlock()
	return t.sync()
}
