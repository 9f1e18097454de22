package alert

import (
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// ForSeries returns the selector of the series that expose since when the alerts of a rule are active.
func ForSeries(name string) string {
	return ForSeriesName + "{" + labels.AlertName + "=" + strconv.Quote(name) + "}"
}

// Continue returns the alerts of a rule before its first evaluation by a cluster that has taken over from another one. They
// are those that the other cluster had, according to its samples of ForSeries at the time until, and that are found again
// at the time at. The time between the two does not count toward `for`.
func (r *Rule) Continue(name string, rule labels.Labels, found []Found, since []Sample, until, at int64) []*Alert {
	active := make(map[uint64]int64, len(since)) // how long, by labels
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, s := range since {
		b.Reset(s.Labels)
		active[b.Del(model.MetricNameLabel).Labels().Hash()] = until - int64(s.Value)*millisPerSecond
	}
	var before []*Alert
	for _, f := range found {
		exposes(b, name, rule, f.Labels)
		if long, ok := active[b.Labels().Hash()]; ok && long >= 0 {
			before = append(before, &Alert{Labels: f.Labels, State: Pending, ActiveAt: r.startOf(long, at)})
		}
	}
	slices.SortFunc(before, func(a, b *Alert) int { return labels.Compare(a.Labels, b.Labels) })
	return before
}

// Inherit returns an alert that has been active in another cluster during some time.
func (r *Rule) Inherit(f Found, active Span, firing bool) *Alert {
	a := &Alert{Labels: f.Labels, Annotations: f.Annotations, Value: f.Value, State: Pending, ActiveAt: active.From}
	if firing {
		a.State, a.FiredAt = Firing, min(active.From+r.For.Milliseconds(), active.To)
		// The other cluster may have counted the outages of this one, which must not make the alert pending again.
		a.Gap = min(0, r.startOf(r.For.Milliseconds(), active.To)-active.From)
	}
	return a
}

// startOf returns when a condition must have begun to have lasted for some milliseconds at a time, apart from outages.
func (r *Rule) startOf(long, at int64) int64 {
	start := at - long
	for _, s := range slices.Backward(r.Away) {
		if end := min(s.To, at); s.From < at && end > start {
			start -= end - s.From
		}
	}
	return start
}

// FiringLabels returns the labels that the series ALERTS has for all firing alerts of a rule.
func FiringLabels(name string) labels.Labels {
	return labels.FromStrings(model.MetricNameLabel, SeriesName, labels.AlertName, name, stateLabel, Firing.String())
}

// ForLabelsOf returns the labels of an alert's series ALERTS_FOR_STATE, given those of its series ALERTS.
func ForLabelsOf(series labels.Labels) labels.Labels {
	return labels.NewBuilder(series).Set(model.MetricNameLabel, ForSeriesName).Del(stateLabel).Labels()
}
