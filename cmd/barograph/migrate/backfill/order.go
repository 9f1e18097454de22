package backfill

import (
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// inOrder returns the rules of the groups so that each follows those whose results it reads, and sets their readers. As on a
// server, a rule does not wait for later rules of its own group. It warns of each rule that will miss results.
func inOrder(groups []*pastGroup, warn func(string)) []*pastRule {
	var listed []*pastRule
	for _, g := range groups {
		listed = append(listed, g.rules...)
	}

	sources := make([][]int, len(listed))
	for i, r := range listed {
		selectors := parser.ExtractSelectors(r.Expr)
		for j, source := range listed {
			if slices.ContainsFunc(selectors, source.selectedBy) {
				sources[i] = append(sources[i], j)
				source.reader = r
			}
		}
	}

	var (
		ordered []*pastRule
		visited = make([]bool, len(listed))
		placed  = make([]bool, len(listed))
		visit   func(i int)
	)
	visit = func(i int) {
		if visited[i] {
			return
		}
		visited[i] = true

		r := listed[i]
		for _, j := range sources[i] {
			if j < i || listed[j].group != r.group {
				visit(j)
			}
		}
		if at := slices.IndexFunc(sources[i], func(j int) bool { return !placed[j] }); at >= 0 {
			warn(fmt.Sprintf("rule %s reads %s, which is not evaluated before it, so it misses the results within each --window; "+
				"reorder the rules, or set --window to their interval", r.Name, listed[sources[i][at]].Name))
		}
		placed[i] = true
		ordered = append(ordered, r)
	}
	for i := range listed {
		visit(i)
	}
	return ordered
}

// selectedBy reports whether a selector asks for the rule's metric by name, and agrees with the rule's labels.
func (r *pastRule) selectedBy(selector []*labels.Matcher) bool {
	named := false
	for _, m := range selector {
		value := r.Labels.Get(m.Name)
		if m.Name == model.MetricNameLabel {
			named, value = true, r.Name
		}
		if value != "" && !m.Matches(value) {
			return false
		}
	}
	return named
}
