package alert

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

// keepResolved is how long a resolved alert is kept and sent again, in case Alertmanager was down. As in Prometheus.
const keepResolved = 15 * time.Minute

// ErrSameLabels is returned if two alerts of a rule have the same labels.
var ErrSameLabels = errors.New("vector contains metrics with the same labelset after applying alert labels")

// Found is one element of the result of a rule's expression, with expanded templates.
type Found struct {
	Labels, Annotations labels.Labels
	Value               float64
}

// Rule has what Step needs to know of a rule.
type Rule struct {
	For, KeepFiringFor time.Duration
	Limit              int // of pending and firing alerts; 0 means no limit
	// Hold keeps alerts that were not found as they are: after an outage, an empty result may only mean that samples are
	// missing.
	Hold bool
	// HoldBefore does the same for alerts that were active before this time, in Unix milliseconds: the end of an outage.
	HoldBefore int64
	// HoldFiring does the same for all firing alerts.
	HoldFiring bool
	// Away are the outages, in order and without overlap. They count neither toward For nor toward KeepFiringFor.
	Away []Span
}

// Span is a time range in Unix milliseconds.
type Span struct{ From, To int64 }

// lasts reports whether a condition that began at since has lasted for the given duration.
func (r *Rule) lasts(since, at int64, long time.Duration) bool {
	took := at - since
	for _, s := range r.Away {
		took -= max(0, min(s.To, at)-max(s.From, since))
	}
	return took >= long.Milliseconds()
}

// wasAway reports whether a time is within an outage. An alert can have fired then if two outages were merged into one.
func (r *Rule) wasAway(at int64) bool {
	return slices.ContainsFunc(r.Away, func(s Span) bool { return s.From < at && at < s.To })
}

// Step returns the alerts after an evaluation, sorted by labels, given what it found and the previous alerts, sorted
// likewise. On an error the alerts stay as they were.
func Step(r Rule, at int64, found []Found, before []*Alert) ([]*Alert, error) {
	found = slices.Clone(found)
	slices.SortFunc(found, func(a, b Found) int { return labels.Compare(a.Labels, b.Labels) })
	for i := range found[:max(len(found), 1)-1] {
		if labels.Equal(found[i].Labels, found[i+1].Labels) {
			return nil, ErrSameLabels
		}
	}
	after := make([]*Alert, 0, max(len(found), len(before)))
	active := 0
	add := func(a *Alert) {
		if a == nil {
			return
		}
		if a.State != Inactive {
			active++
		}
		after = append(after, a)
	}
	for len(found) > 0 || len(before) > 0 {
		order := -1 // Only in found.
		switch {
		case len(found) == 0:
			order = 1
		case len(before) > 0:
			order = labels.Compare(found[0].Labels, before[0].Labels)
		}
		switch {
		case order < 0:
			add(r.found(at, &found[0], nil))
			found = found[1:]
		case order > 0:
			add(r.absent(at, before[0]))
			before = before[1:]
		default:
			add(r.found(at, &found[0], before[0]))
			found, before = found[1:], before[1:]
		}
	}
	if r.Limit > 0 && active > r.Limit {
		return nil, fmt.Errorf("exceeded limit of %d with %d alerts", r.Limit, active)
	}
	return after, nil
}

// Unknown returns the alerts after a failed evaluation: all stay as they are, except those resolved long ago.
func Unknown(at int64, before []*Alert) []*Alert {
	return slices.DeleteFunc(slices.Clone(before), func(a *Alert) bool { return a.forgotten(at) })
}

// forgotten reports whether an alert was resolved so long ago that it is no longer sent.
func (a *Alert) forgotten(at int64) bool {
	return a.State == Inactive && at-a.ResolvedAt > keepResolved.Milliseconds()
}

// found returns the new state of an alert that was found. before may be nil.
func (r *Rule) found(at int64, f *Found, before *Alert) *Alert {
	next := Alert{Labels: f.Labels, State: Pending, ActiveAt: at}
	if before != nil && before.State != Inactive {
		next = *before
	}
	next.Annotations, next.Value, next.KeepFiringSince = f.Annotations, f.Value, 0
	r.settle(at, &next)
	if before != nil && before.Same(&next) && before.Value == next.Value {
		return before
	}
	return &next
}

// absent returns the new state of an alert that was not found, or nil if it is gone.
func (r *Rule) absent(at int64, before *Alert) *Alert {
	next := *before
	switch {
	case before.State == Inactive:
		if before.forgotten(at) {
			return nil
		}
		return before
	case r.Hold || before.ActiveAt < r.HoldBefore || r.HoldFiring && before.State == Firing:
		return before
	case before.State == Pending:
		return nil
	case r.KeepFiringFor > 0:
		if next.KeepFiringSince == 0 {
			next.KeepFiringSince = at
		}
		if !r.lasts(next.KeepFiringSince, at, r.KeepFiringFor) {
			r.settle(at, &next)
			break
		}
		fallthrough
	default:
		next.State, next.ResolvedAt = Inactive, at
	}
	if before.Same(&next) {
		return before
	}
	return &next
}

// settle makes a pending alert fire when its `for` has passed, and a firing one pending again if `for` was made longer.
func (r *Rule) settle(at int64, a *Alert) {
	over := r.lasts(a.ActiveAt+a.Gap, at, r.For)
	switch {
	case a.State == Pending && over:
		a.State, a.FiredAt = Firing, at
	case a.State == Firing && !over && !r.wasAway(a.FiredAt):
		a.State, a.FiredAt, a.LastSentAt, a.KeepFiringSince = Pending, 0, 0, 0
	}
}

// Resume returns a pending alert as it is at the evaluation at, given that it was also active during an earlier time on
// another server. The time between the two does not count toward `for`.
func (r *Rule) Resume(a *Alert, earlier Span, at int64) *Alert {
	next := *a
	next.ActiveAt, next.Gap = earlier.From, a.ActiveAt-earlier.To
	r.settle(at, &next)
	return &next
}

// Sending has the settings for sending alerts.
type Sending struct {
	At       int64         // timestamp of the evaluation
	Now      int64         // wall clock; an evaluation may be late
	Interval time.Duration // between evaluations
	Resend   time.Duration // interval for repeated messages
}

// Due marks the alerts to be sent now as sent. It returns all alerts, and those to be sent. An alert is sent when it fires
// or is resolved, and then repeatedly: by the timestamps of evaluations, as in Prometheus, and if these are late, by the
// wall clock before the receiver would treat it as resolved.
func Due(s Sending, alerts []*Alert) (after, due []*Alert) {
	after = slices.Clone(alerts)
	for i, a := range alerts {
		lately := a.LastSentAt+s.Resend.Milliseconds() >= s.At && s.Now <= a.ValidUntil-s.valid()/2
		if a.State == Pending || a.ResolvedAt <= a.LastSentAt && lately {
			continue
		}
		sent := *a
		sent.LastSentAt, sent.ValidUntil = s.At, s.Valid()
		after[i] = &sent
		due = append(due, &sent)
	}
	return after, due
}

// Valid is the EndsAt of an alert that is sent now: late enough that two evaluations may fail, or messages get lost.
func (s *Sending) Valid() int64 { return max(s.At, s.Now) + s.valid() }

func (s *Sending) valid() int64 { return 4 * max(s.Resend, s.Interval).Milliseconds() }
