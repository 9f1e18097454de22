package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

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

// inherit takes the place of a rule's evaluation at a takeover.
func (e *evaluation) inherit(ctx context.Context, r *rules.Rule) {
	res := result{rule: r, index: len(e.out.Rules), usable: true}
	e.out.Rules = append(e.out.Rules, ledger.Report{ID: r.ID})
	if r.Kind != rules.Alerting || e.out.Paused {
		return
	}

	held := e.held.Held()
	err := e.retry(ctx, e.retryDeadline, func(ctx context.Context) error {
		e.held.ShrinkTo(held)
		return e.contain(ctx, r, func(ctx context.Context) (err error) {
			res.alerts, err = e.formerAlerts(ctx, r)
			return err
		})
	})
	if err != nil { // Its first evaluation continues the alerts that it finds.
		e.failed(ctx, res.index, err)
		e.continueLater(&e.out.Rules[res.index])
		return
	}

	// These samples pass the alerts on if the sites switch again before the first evaluation.
	res.samples = e.alertSamples(r, res.alerts)
	res.series = seriesOf(res.samples)
	e.waiting = append(e.waiting, res)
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
		claimed, err := e.claim(ctx, r, at, stored)
		if err != nil {
			return nil, err
		}
		alerts = append(alerts, claimed...)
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

// claim removes the alerts from stored that a rule finds at a time, and returns those that have not ended.
func (e *evaluation) claim(ctx context.Context, r *rules.Rule, at int64, stored map[labels.Labels]*storedAlert) ([]*alert.Alert, error) {
	vector, err := e.queryOf(e.group)(ctx, r.Query(), at-e.group.QueryOffset.Milliseconds())
	if err != nil {
		return nil, err
	}
	if len(vector) > e.opts.MaxAlerts {
		return nil, e.tooManyAlerts(vector)
	}
	found, err := e.expand.Found(ctx, &e.held, r, at, vector)
	if found == nil { // Any other error concerns only annotations.
		return nil, err
	}
	if err := confine(e.scope(), found); err != nil {
		return nil, err
	}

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
