package push

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
)

// A push that has missed its quorum may be on some replicas, from which repair copies it to the others. Repeats of the older values
// would then look like counter resets. So such a push is stored again before the next repeat, and the group is reloaded.

// mayBeStored reports whether some replicas may have a push that has failed.
func (g *Gateway) mayBeStored(err error) bool {
	return g.opts.Mine != nil && ingest.AsError(err).Reason == ingest.StoreUnavailable
}

// keepUnconfirmed keeps the samples of a failed push for the series that the group is repeating. It changes the shape, so the
// caller must roll back.
func (g *group) keepUnconfirmed(s *shape, samples *exposition.Samples, t int64, saved *savedTimes) {
	if !slices.ContainsFunc(g.members, func(m *member) bool { return m.stored != 0 }) {
		return
	}
	for i, m := range s.order {
		if m != nil && m.stored == 0 {
			s.order[i] = nil
		}
	}
	s.added = slices.DeleteFunc(s.added, func(a addedMember) bool { return a.stored == 0 })

	g.unconfirmed = new(exposition.Batch)
	s.fill(g.unconfirmed, samples, t)
	g.stampPush(g.unconfirmed, t, saved)
}

// storeUnconfirmed stores the last failed push of a held group, if there is one.
func (g *Gateway) storeUnconfirmed(ctx context.Context, one *group) error {
	if one.unconfirmed == nil {
		return nil
	}
	_, err := one.unconfirmed.Append(onBehalfOf(ctx, one.scope), g.opts.Appender)
	if err != nil && ingest.AsError(err).Reason.Passes() {
		return err
	}
	one.unconfirmed, one.acked, one.epoch = nil, g.now(), g.epoch.Load()-1
	return nil
}
