package backtest

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
)

// maxFailures limits the failures that a report lists. Further ones are only counted.
const maxFailures = 100

// seconds is a time or a duration in milliseconds, which JSON has in seconds.
type seconds int64

// MarshalJSON implements json.Marshaler.
func (s seconds) MarshalJSON() ([]byte, error) {
	return strconv.AppendFloat(nil, float64(s)/1000, 'f', -1, 64), nil
}

// report is the result of a backtest.
type report struct {
	Start             seconds    `json:"start"`
	End               seconds    `json:"end"`
	Interval          seconds    `json:"interval"`
	QueryOffset       seconds    `json:"queryOffset"`
	Evaluations       int        `json:"evaluations"`
	FailedEvaluations int        `json:"failedEvaluations"`
	Downsampled       bool       `json:"downsampled"`
	Truncated         bool       `json:"truncated"`
	Alerts            []*history `json:"alerts"`
	Failures          []failure  `json:"failures"`
}

// history has the periods of one alert, in order.
type history struct {
	Labels  labels.Labels `json:"labels"`
	Periods []period      `json:"periods"`
}

// period lasts from the evaluation at which an alert entered a state to the one at which it left it.
type period struct {
	State string  `json:"state"`
	Start seconds `json:"start"`
	End   seconds `json:"end"`
	Value string  `json:"value"` // at the start
	// Earlier and Ongoing say that the period was cut at the start or the end of the range.
	Earlier bool `json:"earlier,omitempty"`
	Ongoing bool `json:"ongoing,omitempty"`
}

// failure is a sequence of failed evaluations, with the error of the first. It ends at the next successful one.
type failure struct {
	Start seconds `json:"start"`
	End   seconds `json:"end"`
	Error string  `json:"error"`
}

// timeline collects the changes of alerts.
type timeline struct {
	report
	byLabels map[string]*history
	periods  int
	// labelBytes is the size of the labels of all Alerts.
	labelBytes int64
	failing    bool // The last of Failures has not ended.
}

// newTimeline returns a timeline that begins with some active alerts.
func newTimeline(start int64, active []*alert.Alert) *timeline {
	t := &timeline{Start: seconds(start), Alerts: []*history{}, Failures: []failure{}, byLabels: map[string]*history{}}
	for _, a := range active {
		t.open(start, a).Earlier = true
	}
	return t
}

func keyOf(a *alert.Alert) string { return string(a.Labels.Bytes(nil)) }

// enters reports whether an alert has entered a state. before and after may be nil.
func enters(before, after *alert.Alert) bool {
	return after != nil && (before == nil || before.State != after.State)
}

// exceeds returns the limit that recording an evaluation would exceed, or "".
func (t *timeline) exceeds(before, after []*alert.Alert, o *Options) string {
	alerts, periods := len(t.Alerts), t.periods
	for b, a := range alert.Pairs(before, after) {
		if !enters(b, a) {
			continue
		}
		if periods++; t.byLabels[keyOf(a)] == nil {
			alerts++
		}
	}
	switch {
	case alerts > o.MaxAlerts:
		return fmt.Sprintf("%d alerts", o.MaxAlerts)
	case periods > o.MaxPeriods:
		return fmt.Sprintf("%d pending and firing periods", o.MaxPeriods)
	}
	return ""
}

// record adds an evaluation, with its error if it has failed.
func (t *timeline) record(at int64, before, after []*alert.Alert, err error) {
	t.Evaluations++
	if err != nil {
		if t.FailedEvaluations++; !t.failing && len(t.Failures) < maxFailures {
			t.Failures, t.failing = append(t.Failures, failure{Start: seconds(at), Error: fmt.Sprintf("%.2000s", err)}), true
		}
		return
	}
	t.endFailure(at)
	for b, a := range alert.Pairs(before, after) {
		if b != nil && (a == nil || a.State != b.State) {
			p := t.byLabels[keyOf(b)].last()
			p.End, p.Ongoing = seconds(at), false
		}
		if enters(b, a) {
			t.open(at, a)
		}
	}
}

func (h *history) last() *period { return &h.Periods[len(h.Periods)-1] }

func (t *timeline) open(at int64, a *alert.Alert) *period {
	h := t.byLabels[keyOf(a)]
	if h == nil {
		h = &history{Labels: a.Labels}
		t.byLabels[keyOf(a)], t.Alerts = h, append(t.Alerts, h)
		t.labelBytes += int64(a.Labels.ByteSize())
	}
	t.periods++
	h.Periods = append(h.Periods, period{State: a.State.String(), Start: seconds(at), Value: strconv.FormatFloat(a.Value, 'e', -1, 64), Ongoing: true})
	return h.last()
}

func (t *timeline) endFailure(at int64) {
	if t.failing {
		t.Failures[len(t.Failures)-1].End, t.failing = seconds(at), false
	}
}

// finish ends all that is still open, and returns the report, with its alerts sorted by labels.
func (t *timeline) finish(end int64) *report {
	t.End = seconds(end)
	t.endFailure(end)
	for _, h := range t.Alerts {
		if p := h.last(); p.Ongoing {
			p.End = t.End
		}
	}
	slices.SortFunc(t.Alerts, func(a, b *history) int { return labels.Compare(a.Labels, b.Labels) })
	return &t.report
}
