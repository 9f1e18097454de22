package standby

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/ingest/standby/wire"
)

// recheckAfterLoss adds the primary's whole history to the changes of a round, once for each loss of this site. It returns the
// next Cursor.Rechecked, which must be committed together with those changes.
func (l *leader) recheckAfterLoss(ctx context.Context, changes *wire.Changes) (rechecked int64, _ error) {
	var noticed int64
	if l.opts.LossNoticed != nil {
		noticed = l.opts.LossNoticed()
	}
	if noticed <= l.plan.cursor.Rechecked {
		return l.plan.cursor.Rechecked, nil
	}

	// Without a stamp, the primary reports the time since its first sample, which may be far less than the retention.
	history, _, err := l.peer.Changes(ctx, nil)
	if err != nil {
		return 0, fmt.Errorf("request the history of the primary: %w", err)
	}

	// These times count as changed, not just unverified, since samples are known to be missing there.
	changes.Changed = slices.Concat(changes.Changed, history.Unverified, history.Changed)
	l.opts.Logger.Info("This site has lost samples, so it compares its history with the primary's")

	// The next leader may have noticed the same loss a little later than this one.
	return max(noticed, l.roundTime.UnixMilli()), nil
}
