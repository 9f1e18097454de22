package alert

import (
	"cmp"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// Names of the series that expose alerts.
const (
	SeriesName      = "ALERTS"
	ForSeriesName   = "ALERTS_FOR_STATE"
	stateLabel      = "alertstate"
	millisPerSecond = 1000
)

// Sample of a series.
type Sample struct {
	Labels labels.Labels
	Value  float64
}

// Samples returns the samples for pending and firing alerts: ALERTS, with the state, and ALERTS_FOR_STATE, whose value is
// the time since when the alert is active, in Unix seconds. As in Prometheus, a rule's label whose template expands to
// nothing appears as the template itself.
func Samples(name string, rule labels.Labels, alerts []*Alert) []Sample {
	var out []Sample
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, a := range alerts {
		if a.State == Inactive {
			continue
		}
		exposes(b, name, rule, a.Labels)
		b.Set(model.MetricNameLabel, ForSeriesName)
		since := Sample{Labels: b.Labels(), Value: float64(a.ActiveAt / millisPerSecond)}
		b.Set(model.MetricNameLabel, SeriesName)
		b.Set(stateLabel, a.State.String())
		out = append(out, Sample{Labels: b.Labels(), Value: 1}, since)
	}
	return out
}

// SeriesLabel returns a label of the alert's series ALERTS, given the labels of its rule.
func (a *Alert) SeriesLabel(rule labels.Labels, name string) string {
	switch name {
	case model.MetricNameLabel:
		return SeriesName
	case stateLabel:
		return a.State.String()
	case model.MetricTypeLabel, model.MetricUnitLabel:
		return ""
	}
	return cmp.Or(a.Labels.Get(name), rule.Get(name))
}

// ForLabels returns the labels of the series ALERTS_FOR_STATE of an alert of a rule.
func ForLabels(name string, rule, alert labels.Labels) labels.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	exposes(b, name, rule, alert)
	return b.Set(model.MetricNameLabel, ForSeriesName).Labels()
}

// exposes sets the labels of the series that expose an alert of a rule, without their names.
func exposes(b *labels.Builder, name string, rule, of labels.Labels) {
	b.Reset(rule)
	of.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	b.Del(model.MetricTypeLabel, model.MetricUnitLabel)
	b.Set(labels.AlertName, name)
}
