package ruler

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/coverage"
	storedseries "github.com/barograph-db/barograph/storage/series"
)

var (
	errSameSeries = errors.New("vector contains metrics with the same labelset after applying rule labels")
	staleMarker   = math.Float64frombits(value.StaleNaN)
)

// recordedSamples returns the samples and the series of a recording rule.
func (e *evaluation) recordedSamples(r *rules.Rule, vector promql.Vector) ([]Sample, seriesSet, error) {
	if e.group.Limit > 0 && len(vector) > e.group.Limit {
		return nil, seriesSet{}, fmt.Errorf("exceeded limit of %d with %d series", e.group.Limit, len(vector))
	}

	before, bytes := e.before.series[r.ID], recordedBytes(r, e.scope(), vector)
	if err := e.account.grow(e.user, bytes-before.bytes); err != nil {
		return nil, seriesSet{}, fmt.Errorf("not enough memory to record %d series of %d bytes in all: %w", len(vector), bytes, err)
	}

	samples := make([]Sample, len(vector))
	b := labels.NewBuilder(labels.EmptyLabels())
	for i, s := range vector {
		b.Reset(s.Metric)
		b.Set(model.MetricNameLabel, r.Name).Del(storedseries.TemporalityLabel) // Resampled deltas do not add up.
		r.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
		ls, err := e.scope().ForceLabels(b.Labels())
		if err != nil {
			return nil, seriesSet{}, outOfScope("series", ls, err)
		}
		if known, ok := before.all[ls]; ok { // Both sets exist until the evaluation is committed.
			ls = known
		}
		samples[i] = Sample{Labels: ls, At: e.queryTime(), Value: s.F, Histogram: s.H}
	}

	series := seriesOf(samples)
	series.bytes = bytes
	if len(series.all) < len(samples) {
		return nil, seriesSet{}, errSameSeries
	}
	return samples, series, nil
}

// stepAlerts advances the alerts of a rule by the result of its expression, and stores them in res with the samples that expose
// them. An error of annotations is returned separately, since it does not keep alerts from firing.
func (e *evaluation) stepAlerts(ctx context.Context, res *result, vector promql.Vector) (annotationErr, err error) {
	// Expand the templates, and confine the alerts to the owner's scope.
	r := res.rule
	found, annotationErr := e.expand.Found(ctx, &e.alertMemory, r, e.at, vector)
	switch {
	case ctx.Err() != nil:
		return nil, &TemporaryError{Err: ctx.Err()} // Templates may have been interrupted.
	case found == nil && annotationErr != nil:
		return nil, annotationErr
	}
	if err := confine(e.scope(), found); err != nil {
		return nil, err
	}

	// After a promotion or a restore, the ledger may lack alerts whose `for` has begun in the other cluster.
	before := e.previousAlerts(r)
	if e.continueFromOf(r.ID) != 0 && r.For > 0 && len(found) > 0 && len(before) == 0 {
		if before, err = e.restoredAlerts(ctx, r, found); err != nil {
			return nil, err
		}
	}

	// An alert that is not found resolves, unless missing samples may be the reason.
	step := alert.Rule{
		For: r.For, KeepFiringFor: r.KeepFiringFor, Limit: e.group.Limit, Away: e.coverage.away,
		Hold: e.coverage.hold, HoldBefore: e.coverage.holdBefore, HoldFiring: e.coverage.backlog || res.heldForLoss,
	}
	current := found
	if e.coverage.readsMissing(r) {
		step.HoldFiring, step.HoldBefore = true, lastEnd(e.cluster.outages())
		current = withoutEarlier(found, before, step.HoldBefore)
	}
	if e.opts.Sites.Paired() {
		res.found = current
	}
	if res.alerts, err = alert.Step(step, e.at, current, before); err != nil {
		return nil, err
	}

	// A pending alert may have begun in a former Prometheus. After an error, the next evaluation looks again.
	if err := e.resume(ctx, r, step, vector, found, res.alerts); err != nil {
		e.opts.Logger.Debug("Could not look for an earlier start of pending alerts", "group", e.group.Key.String(), "rule", rules.Shorten(r.Name), "err", err)
	}

	// The samples have labels that the alerts lack, so their scope is checked too.
	res.samples = e.alertSamples(r, res.alerts)
	for _, s := range res.samples {
		if _, err := e.scope().ForceLabels(s.Labels); err != nil {
			return nil, outOfScope("series", s.Labels, err)
		}
	}
	res.series = seriesOf(res.samples)
	return annotationErr, nil
}

func tooManyAlerts(limit int, vector promql.Vector) error {
	return fmt.Errorf("exceeded the limit of %d series for an alerting rule with %d series", limit, len(vector))
}

// previousAlerts returns the previous alerts of a rule, adapted to a scope that may have changed since. An active alert that only lacks
// new forced labels continues with them. Other alerts outside the scope are dropped without being resolved.
func (e *evaluation) previousAlerts(r *rules.Rule) []*alert.Alert {
	s, before := e.scope(), e.before.alerts[r.ID]
	outside := func(a *alert.Alert) bool { return !containsAlert(s, a.Labels) }
	if s == nil || !slices.ContainsFunc(before, outside) {
		return before
	}
	kept := slices.DeleteFunc(slices.Clone(before), outside)
	for _, a := range before {
		if !outside(a) || a.State == alert.Inactive {
			continue
		}
		if ls, err := forceAlert(s, a.Labels); err == nil {
			next := *a
			next.Labels, next.LastSentAt, next.ValidUntil = ls, 0, 0
			kept = append(kept, &next)
		}
	}
	slices.SortStableFunc(kept, func(a, b *alert.Alert) int { return labels.Compare(a.Labels, b.Labels) })
	return slices.CompactFunc(kept, func(a, b *alert.Alert) bool { return labels.Equal(a.Labels, b.Labels) })
}

// alertSamples returns the samples that expose the alerts of a rule.
func (e *evaluation) alertSamples(r *rules.Rule, alerts []*alert.Alert) []Sample {
	all := alert.Samples(r.Name, r.Labels, alerts)
	samples := make([]Sample, len(all))
	for i, s := range all {
		samples[i] = Sample{Labels: s.Labels, At: e.queryTime(), Value: s.Value}
	}
	return samples
}

func (e *evaluation) sending() alert.Sending {
	return alert.Sending{At: e.at, Now: e.opts.Clock.Now().UnixMilli(), Interval: e.group.Interval, Resend: e.opts.Resend}
}

// acceptAlerts makes alerts the new state of a rule, and notes those that are due to be sent.
func (e *evaluation) acceptAlerts(r *rules.Rule, alerts []*alert.Alert, found []alert.Found) {
	if r.Kind != rules.Alerting {
		return
	}
	var due []*alert.Alert
	if e.opts.Sites.Paired() {
		alerts, due = e.dueAtActiveSite(r, alerts, found)
	} else {
		alerts, due = alert.Due(e.sending(), alerts)
	}
	e.after.alerts[r.ID], e.due[r.ID] = alerts, due
}

// keepAlerts leaves the alerts of a rule in their state. They are still sent, or Alertmanagers would treat them as resolved.
func (e *evaluation) keepAlerts(r *rules.Rule) {
	e.acceptAlerts(r, alert.Unknown(e.at, e.previousAlerts(r)), nil)
}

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

// deltasWarning is the warning of a rule for which NoteDeltas was called.
const deltasWarning = "The rule reads deltas, so each sample is what happened since the previous one, and not a total. " +
	"Only rate, increase and irate, applied directly to a selector, take that into account."

type deltasKey struct{}

// watchDeltas returns the context for the queries of a rule, and whether NoteDeltas has been called with it.
func watchDeltas(ctx context.Context) (context.Context, *atomic.Bool) {
	noted := &atomic.Bool{}
	return context.WithValue(ctx, deltasKey{}, noted), noted
}

// NoteDeltas is called by Queries.Query or QueryGlobal with their context if an expression has taken deltas for other samples.
func NoteDeltas(ctx context.Context) {
	if noted, ok := ctx.Value(deltasKey{}).(*atomic.Bool); ok {
		noted.Store(true)
	}
}
