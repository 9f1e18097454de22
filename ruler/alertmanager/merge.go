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

// maxMergedNames is how many alert names one message may merge. Its summary lists them all.
const maxMergedNames = 10

// nextForRobot returns the flushes of a robot's next message, given those that wait, the most urgent first, and the number of
// messages that its rate still allows.
//
// If that is too few, groups with the same alert name are merged, so that a storm takes one message and hides no other alert.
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
	names := min(max(len(rank)/available, 1), maxMergedNames)
	return slices.DeleteFunc(waiting, func(f *flush) bool { return rank[f.lane.name] >= names })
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
		added = append(added, f.added...)
	}
	merged.added = state.NewSet(added)
	merged.summary = fmt.Sprintf("%d groups in one message, because of the rate limit: %s", len(flushes), countNames(merged.alerts))
	return &merged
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
