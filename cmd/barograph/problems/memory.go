package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster"
)

const (
	// lowMemoryPercent is the percentage of memory in use at which a node reports memory-low.
	lowMemoryPercent = 90
	// leastBudget is about what a node takes without any series. A smaller budget is most likely a GOMEMLIMIT without its unit.
	leastBudget = 32 << 20
	// seriesLimitPercent is the percentage of a limit in use at which a node reports series-limit-near.
	seriesLimitPercent = 85
	// toleratedPercent is the percentage of its memory for series that a node may need. Concurrent requests, and histograms that
	// gain buckets, take a full node a little further.
	toleratedPercent = 110
)

const dropSeries = "Drop series that you do not need: the Cardinality page shows the metrics and labels with the most series."

var memoryLow = &kind{
	id: "memory-low", severity: Warning, wait: later, linger: later,
	find: func(l *list) {
		for _, n := range l.alive {
			if m := n.Memory; m != nil && percent(m.Used, m.Limit) >= lowMemoryPercent {
				l.add(Problem{
					Node: n.Name,
					Text: fmt.Sprintf("%s uses %d %% of its memory and cannot free it. It will start rejecting queries, and the operating system may kill it.", n.Name, percent(m.Used, m.Limit)),
					Mend: "Add memory or nodes, or store fewer series: the Cardinality page shows the metrics and labels with the most series.",
				})
			}
		}
	},
}

// percent returns how much of a limit is in use. It is 0 if there is no limit, or if it is not known.
func percent(used, limit int64) int64 {
	if limit <= 0 {
		return 0
	}
	return 100 * used / limit
}

var memoryBudgetTooSmall = &condition[int64]{
	id: "memory-budget-too-small", severity: Warning, position: 790, periodic: true,
	detect: func(s *nodeState) []int64 { return when(s.Memory > 0 && s.Memory < leastBudget, int64(s.Memory)) },
	describe: func(_ *list, n *cluster.NodeStatus, budget int64) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has a memory budget of only %d bytes, so it is slow, and rejects most writes and queries.", n.Name, budget),
			Mend: "If you have set GOMEMLIMIT, add its unit, as in 512MiB. Otherwise give the container at least 256 MiB. Then restart the node.",
		}
	},
}

// memoryBudget is the budget of a node and the limit of its container, in bytes.
type memoryBudget struct{ budget, container int64 }

func (m *memoryBudget) layout() layout { return layout{count: &m.budget, lines: []any{&m.container}} }

var memoryBudgetTooLarge = &condition[memoryBudget]{
	id: "memory-budget-too-large", severity: Warning, position: 800, periodic: true,
	detect: func(s *nodeState) []memoryBudget {
		if s.ContainerLimit == nil || s.Memory < leastBudget {
			return nil
		}
		m := memoryBudget{int64(s.Memory), s.ContainerLimit()}
		return when(m.container > 0 && m.budget > m.container, m)
	},
	describe: func(_ *list, n *cluster.NodeStatus, m memoryBudget) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has a memory budget of %s, but its container or machine has only %s, so the operating system may throttle or kill it.",
				n.Name, size(m.budget), size(m.container)),
			Mend: "Raise the container's limit, including memory.high. Or set GOMEMLIMIT to 90 % of that limit, and restart the node.",
		}
	},
}

// The limits that reject new series.
const (
	countLimit  = "active_series"
	memoryLimit = "series_memory"
	labelLimit  = "label_memory"
	userLimit   = "user " // followed by the name
)

// seriesLimit is the use of one of those limits.
type seriesLimit struct {
	name    string
	percent int64
}

// layout puts the limits on labels and users behind series-exceed-memory.
func (u *seriesLimit) layout() layout {
	fields := layout{count: &u.percent, lines: []any{&u.name}}
	if u.name != countLimit && u.name != memoryLimit {
		fields.offset = 2
	}
	return fields
}

// seriesMemory returns the percentages of the memory for series and for labels that are needed. They are 0 until the write path is open.
func (s *nodeState) seriesMemory() (series, labels int64) {
	if s.SeriesMemory == nil {
		return 0, 0
	}
	ofSeries, ofLabels := s.SeriesMemory.Usage()
	return percent(ofSeries.Used, ofSeries.Limit), percent(ofLabels.Used, ofLabels.Limit)
}

var seriesLimitNear = &condition[seriesLimit]{
	id: "series-limit-near", severity: Warning, linger: later, position: 810, periodic: true,
	detect: func(s *nodeState) []seriesLimit {
		// The default number of series follows from the memory, so only the one that will be reached first is reported. If the
		// configuration sets the number, the memory does not limit them.
		memory, labels := s.seriesMemory()
		first := seriesLimit{countLimit, percent(int64(s.storage.ActiveSeries), int64(s.Limits.Options().ActiveSeries))}
		if memory > first.percent && s.file.Barograph.Limits.Options().ActiveSeries == 0 {
			first = seriesLimit{memoryLimit, memory}
		}

		all := []seriesLimit{first, {labelLimit, labels}}
		users := from(s.Quotas, Quotas.Usage)
		for _, name := range slices.Sorted(maps.Keys(users)) {
			all = append(all, seriesLimit{userLimit + name, percent(int64(users[name].Series), int64(users[name].Limit))})
		}
		return slices.DeleteFunc(all, func(u seriesLimit) bool { return u.percent < seriesLimitPercent })
	},
	describe: func(_ *list, n *cluster.NodeStatus, u seriesLimit) Problem {
		limit, rejected, remedy := "barograph.limits.active_series", "new series", "add memory or nodes, and raise the limit if you have set it"
		user, isUser := strings.CutPrefix(u.name, userLimit)
		switch {
		case isUser:
			limit, rejected, remedy = fmt.Sprintf("its share of limits.active_series of the user %q", user), "new series of that user", "raise the limit"
		case u.name == memoryLimit:
			limit, remedy = "its memory for series", "lower the resolution of native histograms, or add memory or nodes"
		case u.name == labelLimit:
			limit, rejected, remedy = "its memory for labels", "new series with more than 1 KiB of labels", "drop long labels, or add memory or nodes"
		}
		return Problem{
			about: u.name,
			Text:  fmt.Sprintf("%s uses %d %% of %s. At the limit, %s are rejected.", n.Name, u.percent, limit, rejected),
			Mend:  fmt.Sprintf("%s Or %s.", dropSeries, remedy),
		}
	},
}

var seriesExceedMemory = &condition[int64]{
	id: "series-exceed-memory", severity: Warning, linger: later, position: 811, periodic: true,
	detect: func(s *nodeState) []int64 {
		needed, _ := s.seriesMemory()
		return when(needed > toleratedPercent, needed)
	},
	describe: func(_ *list, n *cluster.NodeStatus, needed int64) Problem {
		return Problem{
			Text: fmt.Sprintf("The series of %s need %d %% of its memory for series, so the operating system may kill it.", n.Name, needed),
			Mend: "Give the node as much memory as the other replicas have, or more. If you have set barograph.limits.active_series, " +
				"remove it, so that the node accepts only the series that fit. " + dropSeries,
		}
	},
}
