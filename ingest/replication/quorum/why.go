package quorum

import (
	"fmt"
	"strings"
)

// Why describes the replicas of the first impossible group, or else of the first pending one. It is empty if the write is done.
func (s *State) Why() string {
	failed := s.Failed()
	if len(failed) == 0 {
		return ""
	}

	g := &s.table.groups[failed[0]]
	replicas := make([]string, len(g.nodes))
	for i, n := range g.nodes {
		replicas[i] = s.table.Name(n)
		if i >= g.whole {
			replicas[i] += " (a new replica)"
		}
		replicas[i] += " " + responseVerbs[s.responses[n]]
	}

	need := fmt.Sprint(g.needs[0].quorum)
	if g.needs[0].twoZones {
		need += " in two zones"
	}
	if len(g.needs) > 1 {
		need += ", both before and after their move"
	}
	return fmt.Sprintf("%s need %s, but %s", s.table.span(failed[0]), need, strings.Join(replicas, ", "))
}

var responseVerbs = [...]string{waiting: "has not answered", acked: "succeeded", failed: "failed"}
