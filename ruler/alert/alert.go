package alert

import (
	"fmt"
	"iter"

	"github.com/prometheus/prometheus/model/labels"
)

// State of an alert.
type State uint8

// The states, in order of severity.
const (
	Inactive State = iota + 1 // resolved; kept for a while so that Alertmanager is sure to get it
	Pending
	Firing
)

// String returns the state as in the HTTP API and in ALERTS.
func (s State) String() string {
	switch s {
	case Inactive:
		return "inactive"
	case Pending:
		return "pending"
	case Firing:
		return "firing"
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// Alert is one alert of a rule, identified by its labels. Times are Unix milliseconds, timestamps of evaluations, and 0 for
// never. It is immutable.
type Alert struct {
	Labels      labels.Labels // includes alertname and the labels of the rule
	Annotations labels.Labels
	State       State
	Value       float64 // at the last evaluation

	ActiveAt        int64 // first evaluation that found it
	FiredAt         int64
	ResolvedAt      int64
	KeepFiringSince int64 // first evaluation that did not find it, while keep_firing_for holds it
	LastSentAt      int64
	ValidUntil      int64 // EndsAt of the last message to Alertmanager

	// Gap is how many milliseconds since ActiveAt do not count toward `for`, since no server evaluated the rule. See
	// Rule.Resume. Rule.Inherit may make it negative.
	Gap int64
}

// Same reports whether two alerts differ only in their values.
func (a *Alert) Same(b *Alert) bool {
	x, y := *a, *b
	x.Value, y.Value, x.Labels, y.Labels, x.Annotations, y.Annotations = 0, 0, labels.Labels{}, labels.Labels{}, labels.Labels{}, labels.Labels{}
	return x == y && labels.Equal(a.Labels, b.Labels) && labels.Equal(a.Annotations, b.Annotations)
}

// SetBack shifts the alerts of some rules after the clock was set back: last is the last evaluation, at the next one. Times
// after at keep their distance to the evaluation.
func SetBack[Rule comparable](alerts map[Rule][]*Alert, last, at int64) map[Rule][]*Alert {
	all := make(map[Rule][]*Alert, len(alerts))
	for rule, list := range alerts {
		for _, a := range list {
			b := *a
			for _, t := range []*int64{&b.ActiveAt, &b.FiredAt, &b.ResolvedAt, &b.KeepFiringSince, &b.LastSentAt, &b.ValidUntil} {
				if *t > at {
					*t -= last - at
				}
			}
			all[rule] = append(all[rule], &b)
		}
	}
	return all
}

// Pairs yields the alerts of a rule before and after a change, matched by labels: before is nil for a new alert, after for
// one that is gone. Both inputs are sorted by labels.
func Pairs(before, after []*Alert) iter.Seq2[*Alert, *Alert] {
	return func(yield func(before, after *Alert) bool) {
		for i, j := 0, 0; i < len(before) || j < len(after); {
			var b, a *Alert
			order := -1 // Only in before.
			switch {
			case i == len(before):
				order = 1
			case j < len(after):
				order = labels.Compare(before[i].Labels, after[j].Labels)
			}
			if order <= 0 {
				b = before[i]
				i++
			}
			if order >= 0 {
				a = after[j]
				j++
			}
			if !yield(b, a) {
				return
			}
		}
	}
}
