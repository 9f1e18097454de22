package notify

import (
	"encoding/json"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// Alert is an alert to be sent to Alertmanagers.
type Alert struct {
	Labels, Annotations labels.Labels
	// StartsAt is when the alert began to fire.
	StartsAt time.Time
	// EndsAt is when it was resolved or, while it fires, when Alertmanager treats it as resolved unless it is sent again.
	// Zero leaves that to Alertmanager.
	EndsAt time.Time
	// GeneratorURL links to the source of the alert.
	GeneratorURL string
}

// resolvedFor is how long a resolved alert may stay queued. It counts from when it was queued, not from its end: the ruler
// repeats it for 15 minutes after the end.
const resolvedFor = 15 * time.Minute

// entry is an alert in a queue. It is immutable.
type entry struct {
	alert    Alert
	name     string
	hash     uint64 // of the labels
	queued   time.Time
	resolved bool // at the time it was queued
}

func newEntry(a Alert, now time.Time) *entry {
	return &entry{alert: a, name: a.Labels.Get(labels.AlertName), hash: a.Labels.Hash(), queued: now, resolved: !a.EndsAt.IsZero() && !a.EndsAt.After(now)}
}

// replaces reports whether e makes the other entry obsolete.
func (e *entry) replaces(other *entry) bool {
	return e.resolved == other.resolved && e.sameLabels(other)
}

func (e *entry) sameLabels(other *entry) bool {
	return e.hash == other.hash && labels.Equal(e.alert.Labels, other.alert.Labels)
}

// expired reports whether it is too late to send the alert.
func (e *entry) expired(now time.Time) bool {
	switch {
	case e.alert.EndsAt.IsZero():
		return false
	case e.resolved:
		return now.Sub(e.queued) > resolvedFor
	}
	return !e.alert.EndsAt.After(now)
}

// relabelled returns the alert with external labels added, where it has no such label, and relabelled by configs; false if
// they drop it.
func relabelled(a Alert, external labels.Labels, configs []*relabel.Config) (Alert, bool) {
	if external.IsEmpty() && len(configs) == 0 {
		return a, !a.Labels.IsEmpty()
	}
	lb := labels.NewBuilder(a.Labels)
	external.Range(func(l labels.Label) {
		if a.Labels.Get(l.Name) == "" {
			lb.Set(l.Name, l.Value)
		}
	})
	if !relabel.ProcessBuilder(lb, configs...) {
		return Alert{}, false
	}
	a.Labels = lb.Labels()
	return a, !a.Labels.IsEmpty()
}

// postable is an alert as in Alertmanager's API v2.
type postable struct {
	Labels       labels.Labels `json:"labels"`
	Annotations  labels.Labels `json:"annotations"`
	StartsAt     string        `json:"startsAt,omitempty"`
	EndsAt       string        `json:"endsAt,omitempty"`
	GeneratorURL string        `json:"generatorURL,omitempty"`
}

// encode returns the body of a request, with plain names if required.
func encode(batch []*entry, plain bool) ([]byte, error) {
	out := make([]postable, len(batch))
	for i, e := range batch {
		a := e.alert
		if plain {
			a.Labels, a.Annotations = plainNames(a.Labels), plainNames(a.Annotations)
		}
		out[i] = postable{
			Labels: a.Labels, Annotations: a.Annotations,
			StartsAt: rfc3339(a.StartsAt), EndsAt: rfc3339(a.EndsAt), GeneratorURL: a.GeneratorURL,
		}
	}
	return json.Marshal(out)
}

// rfc3339 formats a time with milliseconds; zero is omitted.
func rfc3339(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}
