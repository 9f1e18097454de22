package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Lost samples look like absent ones, so they would resolve some alerts and fire others. But they never return, and a rule over
// 30 days must not be silent for a month. So an alerting rule that reads lost samples is held only until somebody has been told of
// the loss. Meanwhile its firing alerts do not resolve, and it is skipped if missing series could trigger it. Recording rules always
// run, since no better result will ever exist.

// maxLossHold ends the hold if the loss is not announced, as without the built-in Alertmanager.
const maxLossHold = 5 * time.Minute

// lossHolds has, for each alerting rule of a group that reads lost samples, when it first did so.
type lossHolds map[rules.ID]time.Time

// resumeLossHolds returns the holds of a group that another process has evaluated last. The ledger does not have their starts, so the
// end of the lost time stands in for them. That is when the loss was found.
func resumeLossHolds(reports []ledger.Report, now time.Time) lossHolds {
	holds := lossHolds{}
	for _, report := range reports {
		if report.Lacked.Coverage().Has(coverage.Lost) {
			holds[report.ID] = time.UnixMilli(min(report.Lacked.Maxt, now.UnixMilli()))
		}
	}
	return holds
}

// holdsForLoss reports whether an alerting rule is held. ctx has the coverage of its query.
func (e *evaluation) holdsForLoss(ctx context.Context, r *rules.Rule) bool {
	lost := coverage.Of(ctx).Filter(func(m coverage.Missing) bool { return m.Cause == coverage.Lost })
	if lost.Complete() || e.lossHolds == nil {
		delete(e.lossHolds, r.ID)
		return false
	}

	if _, known := e.lossHolds[r.ID]; !known {
		e.lossHolds[r.ID] = e.opts.Clock.Now()
	}
	if e.opts.Clock.Since(e.lossHolds[r.ID]) >= maxLossHold {
		return false
	}

	// Whether another region has announced its loss is not known here.
	isRemote := slices.ContainsFunc(lost.Missing, func(m coverage.Missing) bool { return m.Region != "" })
	return isRemote || !e.opts.Cluster.LossAnnounced()
}
