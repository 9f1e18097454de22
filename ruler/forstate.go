package ruler

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// The ledger has the state of alerts, and the series ALERTS_FOR_STATE only reports it. But that series is the only source for an alert
// that began outside this cluster, and whose `for` must not start again. There are three such cases:
//
//	restoredAlerts   A rule is evaluated for the first time after a restore, or after a promotion at which it inherited nothing.
//	inheritRule      A standby has been promoted, and takes over the alerts of its former primary before it evaluates anything.
//	resume           This cluster has replaced a Prometheus, whose samples are imported later.

// restoredAlerts returns the alerts that a rule had in the backup or in the former primary, as far as it still finds them.
func (e *evaluation) restoredAlerts(ctx context.Context, r *rules.Rule, found []alert.Found) ([]*alert.Alert, error) {
	until := e.continueFromOf(r.ID)
	vector, err := e.opts.Queries.Query(ctx, alert.ForSeries(r.Name), until)
	if err != nil {
		return nil, err
	}
	since := make([]alert.Sample, len(vector))
	for i, s := range vector {
		since[i] = alert.Sample{Labels: s.Metric, Value: s.F}
	}
	step := alert.Rule{Away: e.coverage.away}
	return step.Continue(r.Name, r.Labels, found, since, until, e.at), nil
}

// continueLater is called for a rule without a result. If this was to be its first evaluation after a promotion or a restore, the
// next one takes that place.
func (e *evaluation) continueLater(report *ledger.Report) {
	report.Continues = e.continueFromOf(report.ID)
	if report.Continues != 0 {
		e.after.continueFrom[report.ID] = report.Continues
	}
}

// continueFromOf returns the time at which another cluster had the alerts that a rule continues, or 0.
func (e *evaluation) continueFromOf(rule rules.ID) int64 {
	return max(e.continueFrom, e.before.continueFrom[rule])
}

// The series ALERTS and ALERTS_FOR_STATE tell which alerts a former primary had. But they lack the annotations, and may belong to
// another rule with the same name, or to a Prometheus that sends its own by remote write. So a rule inherits an alert only if its
// expression returns that alert at a time when it was active.

const (
	// inheritLookback is how much older than one interval the last samples of an alert may be. The other cluster writes none while
	// it waits for senders, as it does after its own promotion.
	inheritLookback = 15 * time.Minute
	// maxInheritQueries limits the times at which a rule looks for its alerts. Those that it has not found by then start anew.
	maxInheritQueries = 10
)

// storedAlert is an active alert as its series show it.
type storedAlert struct {
	activeAt int64 // rounded down to seconds
	lastSeen int64 // timestamp of the evaluation that wrote its last sample
	firing   bool
}

// inheritRule takes the place of evaluateRule in modeInherit.
func (e *evaluation) inheritRule(ctx context.Context, r *rules.Rule) {
	res := result{rule: r, index: len(e.out.Rules), usable: true}
	e.out.Rules = append(e.out.Rules, ledger.Report{ID: r.ID})
	if r.Kind != rules.Alerting || e.out.Paused {
		return
	}

	held := e.alertMemory.Held()
	err := e.retry(ctx, e.retryDeadline, func(ctx context.Context) error {
		e.alertMemory.ShrinkTo(held)
		return e.catchPanic(ctx, r, func(ctx context.Context) (err error) {
			res.alerts, err = e.formerAlerts(ctx, r)
			return err
		})
	})
	if err != nil { // Its first evaluation continues the alerts that it finds.
		e.reportError(ctx, res.index, err)
		e.continueLater(&e.out.Rules[res.index])
		return
	}

	// These samples pass the alerts on if the sites switch again before the first evaluation.
	res.samples = e.alertSamples(r, res.alerts)
	res.series = seriesOf(res.samples)
	e.batch.results = append(e.batch.results, res)
}

// formerAlerts returns the alerts that a rule had in the other cluster, sorted by labels.
func (e *evaluation) formerAlerts(ctx context.Context, r *rules.Rule) ([]*alert.Alert, error) {
	stored, err := e.storedAlerts(ctx, r)
	if err != nil {
		return nil, err
	}

	var alerts []*alert.Alert
	for _, at := range searchTimes(e.opts.Takeover.evaluated(), stored) {
		if len(stored) == 0 {
			break
		}
		matched, err := e.matchStored(ctx, r, at, stored)
		if err != nil {
			return nil, err
		}
		alerts = append(alerts, matched...)
	}

	slices.SortFunc(alerts, func(a, b *alert.Alert) int { return labels.Compare(a.Labels, b.Labels) })
	return alerts, nil
}

// storedAlerts returns the alerts with the name of a rule that were active in the end, by the labels of ALERTS_FOR_STATE.
func (e *evaluation) storedAlerts(ctx context.Context, r *rules.Rule) (map[labels.Labels]*storedAlert, error) {
	offset, until := e.group.QueryOffset.Milliseconds(), e.opts.Takeover.Until
	oldest := until - offset - (e.group.Interval + inheritLookback).Milliseconds()
	active, err := e.last(ctx, labels.FromStrings(model.MetricNameLabel, alert.ForSeriesName, labels.AlertName, r.Name), oldest, until)
	if err != nil || len(active) == 0 {
		return nil, err
	}

	stored := map[labels.Labels]*storedAlert{}
	for _, s := range active {
		// A stale marker is a NaN, so it fails the comparisons.
		if activeAt, seen := s.Value*1000, s.At+offset; activeAt > 0 && activeAt <= float64(seen) {
			stored[s.Labels] = &storedAlert{activeAt: int64(activeAt), lastSeen: seen}
		}
	}

	firing, err := e.last(ctx, alert.FiringLabels(r.Name), oldest, until)
	for _, s := range firing {
		if a := stored[alert.ForLabelsOf(s.Labels)]; a != nil {
			a.firing = s.Value == 1 && s.At+offset >= a.activeAt
		}
	}
	return stored, err
}

// searchTimes returns the times at which a rule looks for stored alerts. Most are found at the time of the last evaluation. Those
// that were only being held were found when they became active, and probably also when the newest one did.
func searchTimes(evaluated int64, stored map[labels.Labels]*storedAlert) []int64 {
	var times []int64
	for _, a := range stored {
		times = append(times, a.activeAt+time.Second.Milliseconds()-1)
	}
	slices.Sort(times)
	times = append(slices.Compact(times), evaluated)
	slices.Reverse(times)
	return times[:min(len(times), maxInheritQueries)]
}

// matchStored removes the alerts from stored that a rule finds at a time, and returns those that have not ended.
func (e *evaluation) matchStored(ctx context.Context, r *rules.Rule, at int64, stored map[labels.Labels]*storedAlert) ([]*alert.Alert, error) {
	vector, err := e.query(ctx, r.Query(), at-e.group.QueryOffset.Milliseconds())
	if err != nil {
		return nil, err
	}
	if len(vector) > e.opts.MaxAlerts {
		return nil, tooManyAlerts(e.opts.MaxAlerts, vector)
	}

	found, err := e.expand.Found(ctx, &e.alertMemory, r, at, vector)
	if found == nil { // Any other error concerns only annotations.
		return nil, err
	}
	if err := confine(e.scope(), found); err != nil {
		return nil, err
	}

	// An alert that is found only at an earlier time may have ended since. It was merely held if it had no data in the end.
	evaluated := e.opts.Takeover.evaluated()
	var withData map[string]bool
	if at != evaluated && r.Unfiltered() != "" {
		if withData, err = e.elements(ctx, r.Unfiltered(), evaluated); err != nil {
			return nil, err
		}
	}

	var alerts []*alert.Alert
	step := alert.Rule{For: r.For, Away: e.coverage.away}
	for i, f := range found {
		series := alert.ForLabels(r.Name, r.Labels, f.Labels)
		a := stored[series]
		if a == nil {
			continue
		}
		delete(stored, series)

		// An alert that began just before an earlier failover has no stale marker, since the next primary never knew of it.
		unmet := at != evaluated && (r.Unfiltered() == "" || withData[elementKey(vector[i])])
		if unmet && a.lastSeen < evaluated-e.group.Interval.Milliseconds() {
			continue
		}
		alerts = append(alerts, step.Inherit(f, alert.Span{From: a.activeAt, To: a.lastSeen}, a.firing))
	}
	return alerts, nil
}

// When a cluster replaces a Prometheus, its alerts start as pending, and the `for` of each would begin again. Prometheus'
// samples of ALERTS_FOR_STATE have the real start, but they are imported only after the first evaluations:
//
//	Prometheus: start ── last sample    here: first evaluation ── ActiveAt ──────── import ── next evaluation
//	                          └────────────────── gap ────────────────┘
//
// So while a group is new, each evaluation looks for such samples. A pending alert takes the earlier start if nothing
// suggests that it was resolved in between:
//
//   - Its last sample before the group's first evaluation is less than an hour old, and is not a stale marker.
//   - It became pending within Grace of the first evaluation. That leaves time for the first scrapes.
//   - The evaluations that did not find it had no data for it.
//   - The samples are not those of a rule of this cluster: statetransfer.go decides about these.
//
// The gap does not count toward `for`. The result is an ordinary change of an alert, which is committed to the ledger.

// resumable is a pending alert that may have begun on another server.
type resumable struct {
	index   int    // in the alerts of its rule
	element string // the labels of its element in the result of the expression; see elementKey
	last    Sample // of ALERTS_FOR_STATE, by the other server
	hadData bool   // an evaluation before the one that is being checked had data for it
}

// resume gives the pending alerts of a rule the start that they had on another server, by replacing them in alerts. found
// has the alerts of the elements of vector, in the same order.
func (e *evaluation) resume(ctx context.Context, r *rules.Rule, step alert.Rule, vector promql.Vector, found []alert.Found, alerts []*alert.Alert) error {
	first, oldest := e.group.Next(e.since), e.opts.Clock.Now().Add(-inheritable).UnixMilli()
	if r.For == 0 || first <= oldest+1 || e.opts.Takeover.concerns(0, e.since) {
		return nil
	}

	// Only the alerts that became pending in the group's first evaluations are candidates.
	pending := map[string]*resumable{} // by the labels of their series
	for i, f := range found {
		index, ok := slices.BinarySearchFunc(alerts, f.Labels, func(a *alert.Alert, ls labels.Labels) int { return labels.Compare(a.Labels, ls) })
		if !ok {
			continue
		}
		if a := alerts[index]; a.State == alert.Pending && a.ActiveAt >= first && a.ActiveAt <= first+e.opts.Grace.Milliseconds() {
			series := alert.ForLabels(r.Name, r.Labels, a.Labels)
			pending[string(series.Bytes(nil))] = &resumable{index: index, element: elementKey(vector[i])}
		}
	}
	if len(pending) == 0 || e.alertedBefore(r) {
		return nil
	}

	// Thousands of rules may share the name, and differ only in their labels.
	offset := e.group.QueryOffset.Milliseconds()
	own := output{metric: alert.ForSeriesName, alert: r.Name}.selection(fixedLabels(r))
	samples, err := e.last(ctx, own.with, oldest-offset+1, first-offset-1)
	if err != nil {
		return err
	}

	// Keep those that were active in their last sample, and whose condition has held since.
	var active []*resumable
	for _, s := range samples {
		s.At += offset
		// A stale marker is a NaN, so it fails the comparisons, too.
		if p := pending[string(s.Labels.Bytes(nil))]; p != nil && s.Value > 0 && s.Value*1000 <= float64(s.At) {
			p.last = s
			active = append(active, p)
		}
	}
	if active, err = e.uninterrupted(ctx, r, alerts, active); err != nil {
		return err
	}

	for _, p := range active {
		alerts[p.index] = step.Resume(alerts[p.index], alert.Span{From: int64(math.Round(p.last.Value * 1000)), To: p.last.At}, e.at)
	}
	if len(active) > 0 {
		e.opts.Logger.Info("Pending alerts continue from their start in imported samples of ALERTS_FOR_STATE",
			"group", e.group.Key.String(), "rule", rules.Shorten(r.Name), "alerts", len(active))
	}
	return nil
}

// alertedBefore reports whether a former group of the same owner had alerts of a rule with the same name and labels before
// this group's first evaluation. The ledger keeps former groups for as long as resume looks back.
func (e *evaluation) alertedBefore(r *rules.Rule) bool {
	view, _ := e.opts.Ledger.View()
	return slices.ContainsFunc(view.Removed, func(l *ledger.RemovedGroup) bool {
		return l.Key.Owner == e.group.Owner && l.Since < e.since && len(l.Alerts[r.ID]) > 0
	})
}

// uninterrupted returns the alerts whose condition was not false at any of the group's timestamps before they became
// pending. It evaluates the rule again, since these timestamps may have more data by now.
func (e *evaluation) uninterrupted(ctx context.Context, r *rules.Rule, alerts []*alert.Alert, active []*resumable) ([]*resumable, error) {
	for at := e.group.Next(e.since); ; at = e.group.Next(at) {
		missed := func(p *resumable) bool { return at < alerts[p.index].ActiveAt }
		if !slices.ContainsFunc(active, missed) {
			return active, nil
		}
		met, err := e.elements(ctx, r.Query(), at)
		if err != nil {
			return nil, err
		}
		withData := met
		if r.Unfiltered() != "" {
			if withData, err = e.elements(ctx, r.Unfiltered(), at); err != nil {
				return nil, err
			}
		}
		active = slices.DeleteFunc(active, func(p *resumable) bool {
			p.hadData = p.hadData || withData[p.element] || r.Unfiltered() == ""
			return missed(p) && p.hadData && !met[p.element]
		})
	}
}

// elements evaluates an expression for one of the group's timestamps, and returns the keys of the result.
func (e *evaluation) elements(ctx context.Context, expr string, at int64) (map[string]bool, error) {
	vector, err := e.query(ctx, expr, at-e.group.QueryOffset.Milliseconds())
	keys := make(map[string]bool, len(vector))
	for _, s := range vector {
		keys[elementKey(s)] = true
	}
	return keys, err
}

// elementKey identifies an element of a result by its labels, without the metric name, which `bool` comparisons drop.
func elementKey(s promql.Sample) string {
	return string(s.Metric.BytesWithoutLabels(nil, model.MetricNameLabel))
}
