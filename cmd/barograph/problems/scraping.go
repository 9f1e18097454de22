package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// maxDiscoveryFailures is how many a node reports one by one. Hundreds of jobs may depend on one server.
	maxDiscoveryFailures = 10
	// maxJobBytes leaves room for the error in a condition, whose text is cut for gossip.
	maxJobBytes = 120
)

// scrapesFail is the condition of a node that can scrape none of its targets.
var scrapesFail = &condition[examples]{
	id: "scrapes-fail", severity: Critical, wait: soon, position: 410, periodic: true,
	counters: func(s *nodeState) counts {
		if s.Scraper == nil {
			return nil
		}
		up, down := s.Scraper.Scrapes()
		return counts{"up": up, "down": down}
	},
	detect: func(s *nodeState) []examples {
		// Listing the targets is costly, and is pointless unless the last scrapes have all failed.
		if !s.history.increased["up"].Before(s.history.increased["down"]) {
			return nil
		}
		targets := s.Scraper.Active()
		if len(targets) == 0 || slices.ContainsFunc(targets, func(t scrape.Status) bool { return t.Health != scrape.Down }) {
			return nil
		}
		return []examples{{targets[0].Target.String() + ": " + targets[0].LastError, int64(len(targets))}}
	},
	describe: func(_ *list, n *cluster.NodeStatus, failures examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s cannot scrape any of its targets (%d): %s", n.Name, failures.count, failures.first),
			Mend: "Check the network and DNS of the node's machine. The Targets page shows the error of each target.",
		}
	},
}

var duplicateTargets = &condition[examples]{
	id: "duplicate-targets", severity: Warning, position: 370,
	detect: func(s *nodeState) []examples {
		if d := from(s.Scraper, Scraper.Duplicates); d.Targets > 0 {
			return []examples{{fmt.Sprintf("%s and %s, with %s", d.A, d.B, d.A.Public), int64(d.Targets)}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, targets examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has %d targets with the same labels as another target, so their samples are mixed in the same series. For example: %s.", n.Name, targets.count, targets.first),
			Mend: "Give the targets different labels, or drop one in relabel_configs.",
		}
	},
}

// targetsInvalid is listed once for the cluster, since its nodes usually discover the same targets.
var targetsInvalid = &condition[examples]{
	id: "targets-invalid", severity: Warning, position: 880,
	detect: func(s *nodeState) []examples {
		invalid := from(s.Scraper, Scraper.Invalid)
		if len(invalid) == 0 {
			return nil
		}
		job := excerpt.Within(invalid[0].Target.Config.JobName, maxJobBytes, "…")
		return []examples{{fmt.Sprintf("job %q: %s", job, invalid[0].Summary()), int64(len(invalid))}}
	},
	summarize: func(l *list, reports []report[examples]) {
		worst := slices.MaxFunc(reports, func(a, b report[examples]) int { return cmp.Compare(a.payload.count, b.payload.count) }).payload
		if worst.count == 0 {
			return
		}

		text := fmt.Sprintf("A discovered target is invalid, and is not scraped. It belongs to the %s.", worst.first)
		if worst.count > 1 {
			text = fmt.Sprintf("%d discovered targets are invalid, and are not scraped. The first belongs to the %s.", worst.count, worst.first)
		}
		l.add(Problem{
			Text: text,
			Mend: "The Targets page lists each of them with its error. Correct them or the job's relabel_configs, or drop them with a rule.",
		})
	},
}

var targetFileUnreadable = &condition[examples]{
	id: "target-file-unreadable", severity: Warning, wait: 5 * time.Second, position: 350,
	detect: func(s *nodeState) []examples {
		if files := s.Discovery.FileErrors(); len(files) > 0 {
			return []examples{{files[0].Reason, int64(len(files))}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, errs examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s cannot read a target file: %s. Targets that it has read from the file before stay in use until a restart.%s",
				n.Name, errs.first, others(errs.count, "This also affects %d more of its target files.")),
			Mend: "Correct or create the file, or remove it from file_sd_configs. The node reads it again within 2 seconds.",
		}
	},
}

// missingDiscovery is a mechanism of service discovery that the configuration uses, and this build lacks.
type missingDiscovery struct {
	key, buildTag string
	job           string // the first that uses it; empty for Alertmanagers
	uses          int64
}

func (m *missingDiscovery) layout() layout {
	return layout{count: &m.uses, lines: []any{&m.key, &m.buildTag, &m.job}}
}

var discoveryNotBuilt = &condition[missingDiscovery]{
	id: "discovery-not-built", severity: Critical, position: 340,
	detect: func(s *nodeState) (all []missingDiscovery) {
		for _, m := range s.file.MissingDiscovery() {
			if i := slices.IndexFunc(all, func(known missingDiscovery) bool { return known.key == m.Key }); i >= 0 {
				all[i].uses++
			} else {
				all = append(all, missingDiscovery{m.Key, m.Tag, m.Job, 1})
			}
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, m missingDiscovery) Problem {
		lost := fmt.Sprintf("does not scrape the job %q", m.job)
		if m.job == "" {
			lost = "does not discover some Alertmanagers"
		}
		return Problem{
			about: m.key, Text: fmt.Sprintf("%s %s, because its build of Barograph lacks %s.%s", n.Name, lost, m.key, others(m.uses, "This also affects %d more of the configuration's entries.")),
			Mend: fmt.Sprintf("Install a released package, or build Barograph with -tags %s or -tags all_sd.", m.buildTag),
		}
	},
}

// failingDiscovery is the error of one mechanism of one job.
type failingDiscovery struct {
	mechanism, job, reason string
	// omitted is the number of failures that are left out after this one.
	omitted int64
}

func (f *failingDiscovery) layout() layout {
	return layout{count: &f.omitted, lines: []any{&f.mechanism, &f.job, &f.reason}}
}

// discoveryFails is listed once for each job and mechanism, since a discovery usually fails on all nodes at once. It has the last
// position, so that its many conditions displace no others.
var discoveryFails = &condition[failingDiscovery]{
	id: "discovery-fails", severity: Warning, wait: 5 * time.Second, position: 890,
	detect: func(s *nodeState) (all []failingDiscovery) {
		failures := s.Discovery.Failures()
		for _, f := range failures[:min(len(failures), maxDiscoveryFailures)] {
			all = append(all, failingDiscovery{mechanism: f.Mechanism, job: excerpt.Within(f.Job, maxJobBytes, "…"), reason: f.Reason})
		}
		if omitted := len(failures) - len(all); omitted > 0 {
			all[len(all)-1].omitted = int64(omitted)
		}
		return all
	},
	summarize: func(l *list, reports []report[failingDiscovery]) {
		failing, nodes := map[string]failingDiscovery{}, map[string][]string{}
		for _, r := range reports {
			f := r.payload
			about := f.job + "\n" + f.mechanism
			known := failing[about]
			if known.reason != "" && r.node.ID != l.Status.Self { // The errors of other nodes may be cut.
				f.reason = known.reason
			}
			f.omitted = max(f.omitted, known.omitted)
			failing[about], nodes[about] = f, append(nodes[about], r.node.Name)
		}

		for _, about := range slices.Sorted(maps.Keys(failing)) {
			l.add(Problem{
				about: about, Text: describeDiscovery(failing[about], nodes[about]),
				Mend: "Check the address, the credentials and the permissions of the service discovery. It is retried automatically.",
			})
		}
	},
}

func describeDiscovery(f failingDiscovery, nodes []string) string {
	subject, found := fmt.Sprintf("the job %q", f.job), "targets"
	if f.job == "" {
		subject, found = "Alertmanagers", "Alertmanagers"
	}

	if len(nodes) > maxNamed {
		nodes = append(nodes[:maxNamed:maxNamed], fmt.Sprintf("%d more", len(nodes)-maxNamed))
	}

	text := fmt.Sprintf("Service discovery (%s) for %s fails on %s: %s. Known %s stay in use, but changes are missed.",
		f.mechanism, subject, join(nodes, "and"), strings.TrimSuffix(f.reason, "."), found)
	if f.omitted > 0 {
		text += fmt.Sprintf(" The list omits %d more of these failures.", f.omitted)
	}
	return text
}
