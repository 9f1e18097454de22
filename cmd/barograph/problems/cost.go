package problems

import (
	"fmt"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/ingest/relabeling"
)

const (
	retentionPending     = "retention-pending"
	retentionRulesDiffer = "retention-rules-differ"
	relabelMerges        = "relabel-merges"     // Text: a series and what it becomes, in two lines
	relabelDropsUsed     = "relabel-drops-used" // Text: an example; Count: metrics
)

const (
	// starvedInterval is the time between two searches for dropped metrics in all rules.
	starvedInterval = time.Minute
	// maxListedRules is the number of retention rules that a problem describes, and maxSeriesText the length of a series in one.
	maxListedRules = 5
	maxSeriesText  = 100
)

type relabelState struct {
	rules   func() *relabeling.Rules
	starved func(*relabeling.Rules) []string
}

// WatchRelabeling adds the problems of receive_relabel_configs. rules returns those in force, or nil, and starved describes the
// metrics that they drop although rules read them.
func (m *Monitor) WatchRelabeling(rules func() *relabeling.Rules, starved func(*relabeling.Rules) []string) {
	m.relabel.Store(&relabelState{rules, starved})
}

// WatchRetention adds the problems of retention by selector.
func (m *Monitor) WatchRetention(status func() retentionrules.Status) {
	m.retentionStatus.Store(&status)
}

// starvation is the result of the last search for dropped metrics.
type starvation struct {
	of        *relabeling.Rules
	since, at time.Time // of the rules, and of the search
	found     []string
}

func (c *checker) relabelConditions(now time.Time) (conditions []cluster.HealthCondition) {
	state := c.relabel.Load()
	if state == nil || c.Phase() != Serving {
		return nil
	}
	rules := state.rules()
	if rules == nil {
		return nil
	}
	if s := &c.starvation; s.of != rules {
		*s = starvation{of: rules, since: now, at: now}
	} else if now.Sub(s.at).Abs() >= min(max(s.at.Sub(s.since), time.Second), starvedInterval) { // Sooner after a change.
		s.at, s.found = now, state.starved(rules)
	}
	if found := c.starvation.found; len(found) > 0 {
		conditions = append(conditions, cluster.HealthCondition{ID: relabelDropsUsed, Count: int64(len(found)), Text: found[0]})
	}
	if m := rules.Merged(); m != nil {
		conditions = append(conditions, cluster.HealthCondition{ID: relabelMerges, Text: fmt.Sprintf("%.*s\n%.*s", maxSeriesText, m.From, maxSeriesText, m.To)})
	}
	return conditions
}

func describeRelabelMerges(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	from, to, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("On %s, receive_relabel_configs gives different series the same labels, so their samples are mixed. For example, %s and another series become %s.", n.Name, from, to),
		Mend: "Keep the label that distinguishes them, or drop the series. Relabeling does not add them up; a recording rule does.",
	}
}

func describeRelabelDropsUsed(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("On %s, %s.%s", n.Name, s.Text, others(s.Count, "This also affects %d more of the metrics that rules read.")),
		Mend: "Stop dropping the metric, or remove the rule that reads it. Without its metric, an alert never fires.",
	}
}

func (l *list) retentionRules() {
	if nodes := l.Retention.Differing; len(nodes) > 0 {
		l.add(Problem{
			ID:   retentionRulesDiffer,
			Text: fmt.Sprintf("The retention rules of %s are not those of this node. Until all nodes agree, no change takes effect, and no further samples expire by selector.", strings.Join(nodes, ", ")),
			Mend: "Upgrade all nodes, give them the same barograph.retention.rules, and reload them (SIGHUP).",
		})
	}
	pending := l.Retention.Pending
	if pending == nil {
		return
	}
	when := "in " + pending.Remaining.String()
	if len(pending.WaitsFor) > 0 {
		when = fmt.Sprintf("%s after %s has them too", pending.Remaining, strings.Join(pending.WaitsFor, ", "))
	}
	p := Problem{
		ID: retentionPending, about: pending.ID,
		Text: fmt.Sprintf("New retention rules delete samples sooner. They take effect %s. %s.", when, describeLosses(pending.Rules)),
		Mend: "If that is a mistake, correct barograph.retention.rules and reload the nodes: these rules have deleted nothing yet.",
	}
	if l.Admin {
		p.Mend += " To apply them now:"
		p.Command = "barograph retention confirm " + pending.ID + " --url=" + address
	}
	l.add(p)
}

// describeLosses describes the rules that expire samples at once, or may.
func describeLosses(rules []retentionrules.Rule) string {
	var texts []string
	for _, r := range rules {
		if e := r.Effect; e == nil || e.Series > 0 || e.AtLeast {
			texts = append(texts, r.String())
		}
	}
	switch {
	case len(texts) == 0:
		return "No samples are old enough yet"
	case len(texts) > maxListedRules:
		texts = append(texts[:maxListedRules], fmt.Sprintf("barograph retention status lists %d more rules", len(texts)-maxListedRules))
	}
	return strings.Join(texts, "; ")
}
