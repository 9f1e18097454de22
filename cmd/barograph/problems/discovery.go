package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	discoveryFails = "discovery-fails"
	// maxDiscoveryFailures is how many a node reports one by one. Hundreds of jobs may depend on one server.
	maxDiscoveryFailures = 10
	// maxJobBytes leaves room for the error in a condition, whose text is cut for gossip.
	maxJobBytes = 120
)

// WatchDiscovery adds the problems of service discovery.
func (m *Monitor) WatchDiscovery(failures func() []discover.Failure) { m.discovery.Store(&failures) }

// failingDiscoveries returns the conditions of discovery-fails. Text has the mechanism, the job and the error, in three lines.
// Count is the number of failures that are left out after this one.
func (m *Monitor) failingDiscoveries() (conditions []Condition) {
	source := m.discovery.Load()
	if source == nil {
		return nil
	}
	failures := (*source)()
	for _, f := range failures[:min(len(failures), maxDiscoveryFailures)] {
		job := excerpt.Within(f.Job, maxJobBytes, "…")
		conditions = append(conditions, Condition{ID: discoveryFails, Text: f.Mechanism + "\n" + job + "\n" + f.Reason})
	}
	if omitted := len(failures) - len(conditions); omitted > 0 {
		conditions[len(conditions)-1].Count = int64(omitted)
	}
	return conditions
}

// failingDiscovery is what all nodes report about one mechanism of one job.
type failingDiscovery struct {
	mechanism, job, reason string
	nodes                  []string
	omitted                int64
}

// discoveries adds one problem for each job and mechanism, since a discovery usually fails on all nodes at once.
func (l *list) discoveries() {
	failing := map[string]failingDiscovery{}
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, c := range n.Conditions {
			if c.ID != discoveryFails || n.Health != "alive" {
				continue
			}
			mechanism, rest, _ := strings.Cut(c.Text, "\n")
			job, reason, _ := strings.Cut(rest, "\n")

			about := job + "\n" + mechanism
			f := failing[about]
			f.mechanism, f.job, f.omitted = mechanism, job, max(f.omitted, c.Count)
			f.nodes = append(f.nodes, n.Name)
			if f.reason == "" || n.ID == l.Status.Self { // The errors of other nodes may be cut.
				f.reason = reason
			}
			failing[about] = f
		}
	}

	for _, about := range slices.Sorted(maps.Keys(failing)) {
		l.add(Problem{
			ID: discoveryFails, about: about, Text: failing[about].describe(),
			Mend: "Check the address, the credentials and the permissions of the service discovery. It is retried automatically.",
		})
	}
}

func (f failingDiscovery) describe() string {
	subject, found := fmt.Sprintf("the job %q", f.job), "targets"
	if f.job == "" {
		subject, found = "Alertmanagers", "Alertmanagers"
	}

	const maxNames = 3
	nodes := f.nodes
	if len(nodes) > maxNames {
		nodes = append(nodes[:maxNames:maxNames], fmt.Sprintf("%d more", len(nodes)-maxNames))
	}

	text := fmt.Sprintf("Service discovery (%s) for %s fails on %s: %s. Known %s stay in use, but changes are missed.",
		f.mechanism, subject, join(nodes, "and"), strings.TrimSuffix(f.reason, "."), found)
	if f.omitted > 0 {
		text += fmt.Sprintf(" The list omits %d more of these failures.", f.omitted)
	}
	return text
}
