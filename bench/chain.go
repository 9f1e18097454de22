package main

import (
	"slices"
	"strings"

	"github.com/google/pprof/profile"

	"github.com/barograph-db/barograph/storage/base/tasks"
)

// taskTree has the samples of a task in a CPU profile, and those of the tasks that it has started.
type taskTree struct {
	own   int64
	lanes map[string]*taskTree // by the next element of the path
}

func (t *taskTree) add(path []string, samples int64) {
	if len(path) == 0 {
		t.own += samples
		return
	}
	if t.lanes == nil {
		t.lanes = map[string]*taskTree{}
	}
	if t.lanes[path[0]] == nil {
		t.lanes[path[0]] = &taskTree{}
	}
	t.lanes[path[0]].add(path[1:], samples)
}

// longestChain returns the samples that follow each other on any number of cores: the task's own, and the slowest lane of each kind.
func (t *taskTree) longestChain() int64 {
	slowest := map[string]int64{}
	for name, lane := range t.lanes {
		kind, _, _ := strings.Cut(name, " ")
		slowest[kind] = max(slowest[kind], lane.longestChain())
	}

	chain := t.own
	for _, samples := range slowest {
		chain += samples
	}
	return chain
}

// chainShare returns the longest chain of the queries in a profile, as a share of all samples. The runtime's own goroutines, such as
// those of the garbage collector, are in no chain. It returns false if no task has a label.
func chainShare(p *profile.Profile) (float64, bool) {
	isOurs := func(l *profile.Location) bool {
		return slices.ContainsFunc(l.Line, func(line profile.Line) bool { return strings.Contains(line.Function.Name, "barograph") })
	}

	var root taskTree
	var total int64
	for _, s := range p.Sample {
		total += s.Value[0]
		if label := s.Label[tasks.ProfileLabel]; len(label) > 0 {
			root.add(strings.Split(label[0], "/")[1:], s.Value[0])
		} else if slices.ContainsFunc(s.Location, isOurs) {
			root.own += s.Value[0]
		}
	}
	return ratio(root.longestChain(), total), len(root.lanes) > 0
}
