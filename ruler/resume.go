package ruler

import (
	"context"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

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
	offset := e.group.QueryOffset.Milliseconds()
	// Thousands of rules may share the name, and differ only in their labels.
	own := output{metric: alert.ForSeriesName, alert: r.Name}.selection(fixedLabels(r))
	samples, err := e.last(ctx, own.with, oldest-offset+1, first-offset-1)
	if err != nil {
		return err
	}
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
	vector, err := e.queryOf(e.group)(ctx, expr, at-e.group.QueryOffset.Milliseconds())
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
