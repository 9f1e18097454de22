package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const targetsInvalid = "targets-invalid"

// invalidTargetConditions returns the condition of targets-invalid, if any. Count is the number of targets, and Text has the job and
// the error of the first.
func (m *Monitor) invalidTargetConditions() []Condition {
	s := m.scraper.Load()
	if s == nil {
		return nil
	}
	invalid := s.Invalid()
	if len(invalid) == 0 {
		return nil
	}
	job := excerpt.Within(invalid[0].Target.Config.JobName, maxJobBytes, "…")
	return []Condition{{ID: targetsInvalid, Count: int64(len(invalid)), Text: fmt.Sprintf("job %q: %s", job, invalid[0].Summary())}}
}

// invalidTargets adds one problem for the cluster, since its nodes usually discover the same targets.
func (l *list) invalidTargets() {
	var worst Condition
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, c := range n.Conditions {
			if c.ID == targetsInvalid && n.Health == "alive" && c.Count > worst.Count {
				worst = c
			}
		}
	}
	if worst.Count == 0 {
		return
	}

	text := fmt.Sprintf("A discovered target is invalid, and is not scraped. It belongs to the %s.", worst.Text)
	if worst.Count > 1 {
		text = fmt.Sprintf("%d discovered targets are invalid, and are not scraped. The first belongs to the %s.", worst.Count, worst.Text)
	}
	l.add(Problem{
		ID: targetsInvalid, Text: text,
		Mend: "The Targets page lists each of them with its error. Correct them or the job's relabel_configs, or drop them with a rule.",
	})
}
