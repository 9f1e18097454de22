package ruler

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Carry adds the groups that this node had before it joined a cluster, with their state, to the cluster's ledger. It must be
// called before Run, so that the node's rule files find their groups there. It returns when each group is committed or was
// rejected, which is logged, or with ctx's error.
func (r *Ruler) Carry(ctx context.Context, groups []*ledger.Group) error {
	for _, g := range groups {
		for failures := 1; ; failures++ {
			_, err := r.change(ctx, &ledger.Command{Carry: g.Record()})
			if _, ok := errors.AsType[*ledger.RefusedError](err); ok {
				r.opts.Logger.Error("The cluster rejected a rule group of this node; the group is not carried over", "group", g.Key.String(), "err", err)
				break
			}
			if err == nil {
				break
			}
			if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
				return ctx.Err()
			}
		}
	}
	return nil
}
