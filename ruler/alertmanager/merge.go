package alertmanager

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

const (
	// maxMergedNames is how many alert names one message may merge. Its summary lists them all.
	maxMergedNames = 10
	// spareMessages is the part of a robot's rate that a storm leaves to the alerts which come after it.
	spareMessages = 5
)

// mergedGroup is one of the groups in a message.
type mergedGroup struct {
	Labels      model.LabelSet `json:"labels,omitempty"`
	RouteLabels model.LabelSet `json:"routeLabels,omitempty"`
	Alerts      int            `json:"alerts"`
}

// nextForRobot returns the flushes of a robot's next message, given those that wait, the most urgent first, and the number of
// messages that its rate still allows.
//
// If that is too few, groups with the same alert name are merged, so that a storm fits into the rate and hides no other alert.
// Different names share a message only if there are too many of these, too.
func nextForRobot(waiting []*flush, available int) []*flush {
	// The robot may refuse a retry again, and a first attempt with it.
	if retries := slices.IndexFunc(waiting, func(f *flush) bool { return f.lane.failures > 0 }); retries > 0 {
		waiting = waiting[:retries]
	}
	if len(waiting) <= available || available == 0 {
		return waiting[:1]
	}

	rank := map[model.LabelValue]int{}
	for _, f := range waiting {
		if _, ok := rank[f.lane.name]; !ok {
			rank[f.lane.name] = len(rank)
		}
	}
	messages := max(available-spareMessages, 1)
	groups := (len(waiting) + messages - 1) / messages
	names := min(max(len(rank)/messages, 1), maxMergedNames)
	waiting = slices.DeleteFunc(waiting, func(f *flush) bool { return rank[f.lane.name] >= names })
	return waiting[:min(groups, len(waiting))]
}

// merge returns one message for some flushes.
func merge(flushes []*flush) *message {
	if len(flushes) == 1 {
		return flushes[0].message
	}

	merged := *flushes[0].message
	merged.groupLabels, merged.alerts = maps.Clone(merged.groupLabels), nil
	var added []state.Hash
	for _, f := range flushes {
		maps.DeleteFunc(merged.groupLabels, func(name model.LabelName, value model.LabelValue) bool { return f.lane.labels[name] != value })
		merged.alerts = append(merged.alerts, f.alerts...)
		merged.merged = append(merged.merged, mergedGroup{f.lane.labels, f.message.routeLabels, len(f.alerts)})
		added = append(added, f.added...)
	}
	merged.added = state.NewSet(added)
	return &merged
}

// summary returns the first line of a message that merges groups, and otherwise nothing.
func (m *message) summary() string {
	if len(m.merged) == 0 {
		return ""
	}
	return fmt.Sprintf("%d groups in one message, because of the rate limit: %s", len(m.merged), countNames(m.alerts))
}

// countNames lists the names of alerts with their numbers, the rarest first.
func countNames(alerts []*state.Alert) string {
	counts := map[model.LabelValue]int{}
	for _, a := range alerts {
		counts[a.Labels[model.AlertNameLabel]]++
	}
	names := slices.SortedFunc(maps.Keys(counts), func(a, b model.LabelValue) int {
		return cmp.Or(cmp.Compare(counts[a], counts[b]), cmp.Compare(a, b))
	})

	var list []string
	for i, name := range names {
		if i == maxMergedNames { // A group may have several names.
			list = append(list, fmt.Sprintf("and %d more names", len(names)-i))
			break
		}
		list = append(list, fmt.Sprintf("%.64s (%d)", name, counts[name]))
	}
	return strings.Join(list, ", ")
}
