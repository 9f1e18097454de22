package ruler

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// GlobalQuery says how a rule of a global group reads the regions.
type GlobalQuery struct {
	// Partial allows a result that lacks regions.
	Partial bool
	// Local has the metrics that are read only from this cluster, with their labels as stored. It is sorted and read-only.
	Local []string
}

// MissingRegionError is an error of Queries.QueryGlobal: a region did not respond in time, or is waiting after an outage.
type MissingRegionError struct{ Err error }

func (e *MissingRegionError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *MissingRegionError) Unwrap() error { return e.Err }

func missesRegion(err error) bool {
	_, ok := errors.AsType[*MissingRegionError](err)
	return ok
}

// queryOf returns the function that evaluates the expressions of a group, and the queries in its templates.
func (r *Ruler) queryOf(g *rules.Group) QueryFunc {
	if !g.Mode.IsGlobal() {
		return r.opts.Queries.Query
	}
	return func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
		return r.opts.Queries.QueryGlobal(ctx, expr, at, *r.GlobalQueryOf(g))
	}
}

// evaluateInTurn waits for a turn and evaluates. It returns false when ctx has ended.
//
// Slow regions can hold up a global group for longer than its alerts are valid in Alertmanager, so they are repeated meanwhile.
func (u *runner) evaluateInTurn(ctx context.Context, e *evaluation) bool {
	if u.group.Mode.IsGlobal() {
		var repeating sync.WaitGroup
		defer repeating.Wait()
		during, stop := context.WithCancel(ctx)
		defer stop()
		repeating.Go(func() { u.repeatAlerts(during) })
	}
	if !e.enter(ctx) {
		return false
	}
	u.evaluate(ctx, e)
	return ctx.Err() == nil
}

// repeatAlerts sends the alerts of the last evaluation again at the usual interval, until ctx ends.
func (u *runner) repeatAlerts(ctx context.Context) {
	tick := time.NewTicker(u.opts.Resend)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if view, _ := u.opts.Ledger.View(); u.mayRun(view, u.opts.Clock.Now()) { // Otherwise another node may have the group.
			u.tellAgain()
		}
	}
}

// regionDeadline returns until when a missing region is asked again. That bridges short interruptions, and ends before the
// next evaluation is due, so that the group does not fall behind while a region is down.
func (e *evaluation) regionDeadline() time.Time {
	return globalDue(e.group, e.queryTime()).Add(e.group.Interval / 2)
}

// globalDue returns when the evaluation of a global group is due that queries at a time.
func globalDue(g *rules.Group, looks int64) time.Time {
	return time.UnixMilli(looks).Add(max(arrives, g.QueryOffset))
}

// blocked returns an error if the rule at an index must fail without a query, because of a missing region.
func (e *evaluation) blocked(ctx context.Context, index int) (ledger.Missing, error) {
	if e.group.Mode != rules.Global {
		return "", nil
	}
	e.awaitInputs(ctx, index)
	if metric := e.incompleteInput(index); metric != "" {
		return ledger.MissingInput, fmt.Errorf("the rule was not evaluated, because it reads %.200q, which a global rule could not write while a region was missing", metric)
	}
	if e.missingRegion != nil && time.Now().After(e.retryDeadline) { // Each further rule might wait for the same region.
		return ledger.MissingRegion, e.missingRegion
	}
	return "", nil
}

// wasMissing reports whether a rule fails for lack of a region, as it did at its last evaluation. The log has that only once.
func (e *evaluation) wasMissing(report *ledger.Report, index int) bool {
	if report.Missing == "" {
		return false
	}
	view, _ := e.opts.Ledger.View()
	g := view.Group(e.group.Key)
	if g == nil {
		return false
	}
	last := reportOf(g.Rules, index, report.ID)
	return last != nil && last.Missing != ""
}

// continueLater is called for a rule without a result. If this was to be its first evaluation after a promotion or a restore, the
// next one takes that place.
func (e *evaluation) continueLater(report *ledger.Report) {
	report.Continues = e.continuesOf(report.ID)
	if report.Continues != 0 {
		e.after.continues[report.ID] = report.Continues
	}
}

// continuesOf returns the time at which another cluster had the alerts that a rule continues, or 0.
func (e *evaluation) continuesOf(rule rules.ID) int64 {
	return max(e.continues, e.before.continues[rule])
}
