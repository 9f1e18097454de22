package horizon

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/backoff"
)

// Lost records that repair has found no replica that is certain to have some samples. It returns when the other nodes have had
// time to learn of it.
//
// Losses are ordered and acknowledged by epochs of the placement, so this one needs an epoch after that of the last one.
func (t *Tracker) Lost(ctx context.Context, lost Loss, epochAfter func(context.Context, uint64) (uint64, error)) error {
	var last uint64
	t.withSurvey(func(r *record, s *survey) {
		*r = s.next(*r)
		last = max(r.Loss.Epoch, r.Acknowledged)
	})
	epoch, err := epochAfter(ctx, last)
	if err != nil {
		return fmt.Errorf("number the loss: %w", err)
	}

	t.mu.Lock()
	affected := cut{Shards: bitmapOf(slices.Collect(lost.Shards.All())...), Before: max(lost.Before, t.mu.record.Loss.Before)}
	t.mu.record.mergeLoss(loss{affected, epoch}, 0)
	t.mu.Unlock()
	if err := t.sync(); err != nil {
		return err
	}

	backoff.Sleep(ctx, notice)
	return ctx.Err()
}
