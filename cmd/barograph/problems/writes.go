package problems

import (
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/relabeling"
)

var overloaded = &condition[none]{
	id: "overloaded", severity: Warning, wait: soon, linger: soon, position: 460, periodic: true,
	detect: func(s *nodeState) []none { return when(s.Admission.Overloaded(), none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " receives more samples than it can store. Senders wait, or get 503 and retry. Current samples go before backlog, and imports, moves and repair are slowed down.",
			Mend: "If senders are catching up after an outage, wait until they have. Otherwise spread writes evenly over the nodes, add cores or nodes, or send fewer samples.",
		}
	},
}

var limitReached = &condition[string]{
	id: "limit-reached", severity: Warning, position: 470,
	counters: func(s *nodeState) counts { return s.Limits.Refusals() },
	detect:   eachIncrease(recently),
	describe: func(_ *list, n *cluster.NodeStatus, key string) Problem {
		p := Problem{about: key, Text: fmt.Sprintf("%s rejects writes in whole or in part because they exceed barograph.limits.%s.", n.Name, key), Mend: "Raise the limit in the configuration file, or send less data."}
		switch key {
		case "active_series":
			p.Text = n.Name + " has reached barograph.limits.active_series, which by default is what fits into its memory. It rejects new series; existing series are not affected."
			p.Mend = dropSeries + " Or add memory or nodes, and raise the limit if you have set it."
		case "new_series_per_second":
			p.Text = n.Name + " receives more new series than barograph.limits.new_series_per_second allows. It rejects the excess; existing series are not affected."
			p.Mend = "Use the Cardinality page to find labels whose values keep changing, and drop them. Or raise the limit."
		case "in_flight_bytes":
			p.Text = n.Name + " is overloaded with writes and answers some of them with 503. Senders retry them."
			p.Mend = "Add memory and raise barograph.limits.in_flight_bytes, or add nodes."
		}
		return p
	},
}

// byLimits are the errors that limit-reached already reports with the key of the limit.
var byLimits = []ingest.Reason{
	ingest.TooManySeries, ingest.TooManyNewSeries, ingest.TooManyNewSeriesForLong, ingest.TooManyExemplars, ingest.TooManyMetadata, ingest.MetadataTooLong,
}

// rejection is an error in samples that their senders have to fix.
type rejection struct{ errorID, message string }

func (r *rejection) layout() layout { return layout{lines: []any{&r.errorID, &r.message}} }

// samplesRefused waits for longer than recently, since its condition outlasts the last refusal by that time.
var samplesRefused = &condition[rejection]{
	id: "samples-refused", severity: Warning, wait: recently + later, linger: later, position: 490,
	counters: func(s *nodeState) counts { return from(s.Writer, Writer.Rejections) },
	detect: func(s *nodeState) (all []rejection) {
		reasons := s.history.increasedSince(s.now.Add(-recently))
		for r := range ingest.Reasons {
			if slices.Contains(reasons, r.Name()) && !r.Passes() && !slices.Contains(byLimits, r) {
				all = append(all, rejection{r.ID(), r.Message()})
			}
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, r rejection) Problem {
		return Problem{
			about: r.errorID, Text: fmt.Sprintf("%s rejects samples: %s.", n.Name, r.message),
			Mend: fmt.Sprintf("The senders log the error response, which names the series. docs/reference/errors.md explains %s.", r.errorID),
		}
	},
}

// maxSeriesText is the length of a series in a problem.
const maxSeriesText = 100

var sendersCollide = &condition[string]{
	id: "senders-collide", severity: Warning, position: 760,
	detect: func(s *nodeState) []string {
		if s.Store == nil || s.phase != Serving {
			return nil
		}
		if example, ok := s.Store.Colliding(); ok {
			return []string{fmt.Sprintf("%.*s", 2*maxSeriesText, example)}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, example string) Problem {
		return Problem{
			Text: fmt.Sprintf("Several senders seem to write the same series, so their samples are mixed, and rates are wrong. An example on %s is %s.", n.Name, example),
			Mend: "Give each sender its own external_labels, or have barograph.ha deduplicate them if they are an HA pair. A recording rule or a scrape job of this cluster counts as a sender.",
		}
	},
}

// relabeling returns the rules of receive_relabel_configs that are in force on a node that serves, or nil.
func (s *nodeState) relabeling() *relabeling.Rules {
	if s.phase != Serving {
		return nil
	}
	return from(s.Writer, Writer.Relabeling)
}

// mergedSeries is one of two series that relabeling has given the same labels, and those labels.
type mergedSeries struct{ from, to string }

func (m *mergedSeries) layout() layout { return layout{lines: []any{&m.from, &m.to}} }

var relabelMerges = &condition[mergedSeries]{
	id: "relabel-merges", severity: Warning, position: 660,
	detect: func(s *nodeState) []mergedSeries {
		if m := from(s.relabeling(), (*relabeling.Rules).Merged); m != nil {
			return []mergedSeries{{fmt.Sprintf("%.*s", maxSeriesText, m.From), fmt.Sprintf("%.*s", maxSeriesText, m.To)}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, m mergedSeries) Problem {
		return Problem{
			Text: fmt.Sprintf("On %s, receive_relabel_configs gives different series the same labels, so their samples are mixed. For example, %s and another series become %s.", n.Name, m.from, m.to),
			Mend: "Keep the label that distinguishes them, or drop the series. Relabeling does not add them up; a recording rule does.",
		}
	},
}

// droppedMetricsInterval is the longest time between two searches for dropped metrics in all rules.
const droppedMetricsInterval = time.Minute

// droppedMetrics is the result of the last such search.
type droppedMetrics struct {
	of        *relabeling.Rules
	since, at time.Time // of the rules, and of the search
	found     []string
}

var relabelDropsUsed = &condition[examples]{
	id: "relabel-drops-used", severity: Warning, position: 650,
	detect: func(s *nodeState) []examples {
		inForce, last := s.relabeling(), &s.droppedMetrics
		if inForce == nil {
			return nil
		}

		// The search is costly, and mistakes show soon after a change. So the pause doubles each time.
		pause := min(max(last.at.Sub(last.since), time.Second), droppedMetricsInterval)
		if last.of != inForce {
			*last = droppedMetrics{of: inForce, since: s.now, at: s.now}
		} else if s.now.Sub(last.at).Abs() >= pause {
			last.at, last.found = s.now, s.Readers.Starved(inForce)
		}
		return examplesOf(last.found)
	},
	describe: func(_ *list, n *cluster.NodeStatus, metrics examples) Problem {
		return Problem{
			Text: fmt.Sprintf("On %s, %s.%s", n.Name, metrics.first, others(metrics.count, "This also affects %d more of the metrics that rules read.")),
			Mend: "Stop dropping the metric, or remove the rule that reads it. Without its metric, an alert never fires.",
		}
	},
}

var pushOverlap = &condition[examples]{
	id: "push-overlap", severity: Warning, position: 400, periodic: true,
	detect: func(s *nodeState) []examples {
		if s.Gateway == nil {
			return nil
		}
		n, example := s.Gateway.Overlaps()
		return when(n > 0, examples{example, int64(n)})
	},
	describe: func(_ *list, n *cluster.NodeStatus, overlaps examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has pushed series that are in several groups (%d), and keeps storing only the newest push of each. For example: %s.", n.Name, overlaps.count, overlaps.first),
			Mend: "Delete the outdated group, or give the series different labels.",
		}
	},
}

const (
	// pushLimitPercent is the percentage of a limit in use at which a node reports push-limit-near.
	pushLimitPercent = 80
	// clusterCeiling marks a limit that the configuration can't raise.
	clusterCeiling = "ceiling"
	groupsKey      = "max_groups"
)

// pushLimit is the use of a limit on pushed groups.
type pushLimit struct {
	key         string // under barograph.push
	used, limit int64
	origin      string // clusterCeiling, or empty
}

// layout puts both conditions of the number of groups before those of their bytes.
func (u *pushLimit) layout() layout {
	fields := layout{count: &u.used, lines: []any{&u.key, &u.limit, &u.origin}}
	if u.key != groupsKey {
		fields.offset = 2
	}
	return fields
}

// pushLimits returns the limits on pushed groups for which something holds.
func (s *nodeState) pushLimits(holds func(pushLimit) bool) (all []pushLimit) {
	if s.Gateway == nil {
		return nil
	}
	groups, bytes := s.Gateway.Usage()
	for _, usage := range []push.Usage{groups, bytes} {
		u := pushLimit{key: usage.Key, used: int64(usage.Used), limit: int64(usage.Limit)}
		if usage.Ceiling {
			u.origin = clusterCeiling
		}
		all = append(all, when(holds(u), u)...)
	}
	return all
}

var pushLimitReached = &condition[pushLimit]{
	id: "push-limit-reached", severity: Warning, position: 480, periodic: true,
	counters: func(s *nodeState) counts { return from(s.Gateway, Gateway.Refusals) },
	detect: func(s *nodeState) []pushLimit {
		keys := s.history.increasedSince(s.now.Add(-recently))
		return s.pushLimits(func(u pushLimit) bool { return slices.Contains(keys, u.key) })
	},
	describe: func(_ *list, n *cluster.NodeStatus, u pushLimit) Problem {
		p := Problem{
			about: u.key, Mend: u.remedy(),
			Text: fmt.Sprintf("%s rejects pushes of %s because of %s: %s.", n.Name, u.rejects(), u.name(), u.use()),
		}
		if u.used < u.limit {
			p.Text += " A user with a scope may use only as much as remains free."
		}
		return p
	},
}

// pushLimitNear is independent of pushLimitReached: a user with a scope is rejected long before a limit is used up, and the warning
// must last through the pauses between the rejections of rare jobs.
var pushLimitNear = &condition[pushLimit]{
	id: "push-limit-near", severity: Warning, linger: later, position: 481, periodic: true,
	detect: func(s *nodeState) []pushLimit {
		return s.pushLimits(func(u pushLimit) bool { return percent(u.used, u.limit) >= pushLimitPercent })
	},
	describe: func(_ *list, n *cluster.NodeStatus, u pushLimit) Problem {
		return Problem{
			about: u.key, Mend: u.remedy(),
			Text: fmt.Sprintf("%s uses %d %% of %s: %s. At the limit, pushes of %s are rejected.",
				n.Name, 100*u.used/max(u.limit, 1), u.name(), u.use(), u.rejects()),
		}
	},
}

func (u *pushLimit) name() string {
	if u.origin == clusterCeiling {
		return "the cluster's ceiling on barograph.push." + u.key
	}
	return "barograph.push." + u.key
}

func (u *pushLimit) use() string {
	if u.key == groupsKey {
		return fmt.Sprintf("it has %d of %d groups", u.used, u.limit)
	}
	return fmt.Sprintf("the series lists of all groups take %d of %d bytes", u.used, u.limit)
}

// rejects says what the limit rejects.
func (u *pushLimit) rejects() string {
	if u.key == groupsKey {
		return "new groups"
	}
	return "new groups and new series"
}

func (u *pushLimit) remedy() string {
	const cleanUp = "Delete the groups that are no longer pushed, or set barograph.push.ttl so that they expire. "
	if u.origin == clusterCeiling {
		return cleanUp + "Neither a higher limit nor more nodes raise the ceiling."
	}
	return cleanUp + "If all groups are in use, raise barograph.push." + u.key + "."
}
