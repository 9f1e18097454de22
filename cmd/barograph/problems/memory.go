package problems

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/barograph-db/barograph/cluster"
)

const (
	// seriesLimitNear has the percentage in use in Count, and in Text the limit: one of the constants below, or userLimit and a name.
	seriesLimitNear = "series-limit-near"
	// seriesExceedMemory has in Count the percentage of the memory for series that they need.
	seriesExceedMemory = "series-exceed-memory"
	// These two have the budget in Count. The second has the container's limit in Text.
	memoryBudgetTooSmall = "memory-budget-too-small"
	memoryBudgetTooLarge = "memory-budget-too-large"
)

// The limits that reject new series.
const (
	countLimit  = "active_series"
	memoryLimit = "series_memory"
	labelLimit  = "label_memory"
	userLimit   = "user "
)

const (
	// seriesLimitPercent is the percentage of a limit in use at which a node reports series-limit-near.
	seriesLimitPercent = 85
	// leastBudget is about what a node takes without any series. A smaller budget is most likely a GOMEMLIMIT without its unit.
	leastBudget = 32 << 20
)

const dropSeries = "Drop series that you do not need: the Cardinality page shows the metrics and labels with the most series."

// memoryConditions returns the conditions of the memory budget, and of the limits on series.
func (c *checker) memoryConditions() []cluster.HealthCondition {
	containerLimit := int64(0)
	if c.opts.ContainerLimit != nil {
		containerLimit = c.opts.ContainerLimit()
	}
	countIsSet := c.opts.File().Barograph.Limits.Options().ActiveSeries != 0
	return append(budgetConditions(int64(c.opts.Memory), containerLimit), seriesConditions(&c.metrics, countIsSet)...)
}

// budgetConditions checks a memory budget. Both arguments are 0 if they are unknown.
func budgetConditions(budget, containerLimit int64) []cluster.HealthCondition {
	switch {
	case budget > 0 && budget < leastBudget:
		return []cluster.HealthCondition{{ID: memoryBudgetTooSmall, Count: budget}}
	case containerLimit > 0 && budget > containerLimit:
		return []cluster.HealthCondition{{ID: memoryBudgetTooLarge, Count: budget, Text: strconv.FormatInt(containerLimit, 10)}}
	}
	return nil
}

// seriesConditions returns the conditions of the limits that reject new series. If the configuration sets their number, the
// memory does not limit them.
func seriesConditions(m *metricHistory, countIsSet bool) (conditions []cluster.HealthCondition) {
	percent := func(used, limit, labels string) int64 {
		if m.value(limit, labels) <= 0 { // The write path is not open yet, or the memory is unknown.
			return 0
		}
		return int64(100 * m.value(used, labels) / m.value(limit, labels))
	}
	warn := func(limit string, percent int64) {
		if percent >= seriesLimitPercent {
			conditions = append(conditions, cluster.HealthCondition{ID: seriesLimitNear, Count: percent, Text: limit})
		}
	}

	// The default number follows from the memory, so only the one that will be reached first is reported.
	count := percent("head_series", "limit_active_series", "")
	memory := percent("limit_series_memory_needed_bytes", "limit_series_memory_bytes", "")
	if memory > count && !countIsSet {
		warn(memoryLimit, memory)
	} else {
		warn(countLimit, count)
	}
	const toleratedPercent = 110 // Concurrent requests, and histograms that gain buckets, take a full node a little further.
	if memory > toleratedPercent {
		conditions = append(conditions, cluster.HealthCondition{ID: seriesExceedMemory, Count: memory})
	}

	warn(labelLimit, percent("limit_label_memory_used_bytes", "limit_label_memory_bytes", ""))
	for _, user := range slices.Sorted(maps.Keys(m.series("quota_active_series_limit"))) {
		warn(userLimit+user, percent("quota_active_series", "quota_active_series_limit", user))
	}
	return conditions
}

func describeSeriesLimitNear(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	limit, rejected, remedy := "barograph.limits.active_series", "new series", "add memory or nodes, and raise the limit if you have set it"
	user, isUser := strings.CutPrefix(s.Text, userLimit)
	switch {
	case isUser:
		limit, rejected, remedy = fmt.Sprintf("its share of limits.active_series of the user %q", user), "new series of that user", "raise the limit"
	case s.Text == memoryLimit:
		limit, remedy = "its memory for series", "lower the resolution of native histograms, or add memory or nodes"
	case s.Text == labelLimit:
		limit, rejected, remedy = "its memory for labels", "new series with more than 1 KiB of labels", "drop long labels, or add memory or nodes"
	}
	return Problem{
		about: s.Text,
		Text:  fmt.Sprintf("%s uses %d %% of %s. At the limit, %s are rejected.", n.Name, s.Count, limit, rejected),
		Mend:  fmt.Sprintf("%s Or %s.", dropSeries, remedy),
	}
}

func describeSeriesExceedMemory(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The series of %s need %d %% of its memory for series, so the operating system may kill it.", n.Name, s.Count),
		Mend: "Give the node as much memory as the other replicas have, or more. If you have set barograph.limits.active_series, " +
			"remove it, so that the node accepts only the series that fit. " + dropSeries,
	}
}

func describeMemoryBudgetTooSmall(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has a memory budget of only %d bytes, so it is slow, and rejects most writes and queries.", n.Name, s.Count),
		Mend: "If you have set GOMEMLIMIT, add its unit, as in 512MiB. Otherwise give the container at least 256 MiB. Then restart the node.",
	}
}

func describeMemoryBudgetTooLarge(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	limit, _ := strconv.ParseInt(s.Text, 10, 64) // budgetConditions has formatted it.
	return Problem{
		Text: fmt.Sprintf("%s has a memory budget of %s, but its container or machine has only %s, so the operating system may throttle or kill it.",
			n.Name, size(s.Count), size(limit)),
		Mend: "Raise the container's limit, including memory.high. Or set GOMEMLIMIT to 90 % of that limit, and restart the node.",
	}
}
