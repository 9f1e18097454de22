package problems

import (
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Rule is a rule that fails.
type Rule struct {
	File, Group, Name, Err string
	// MissingRegion is set if it is a global rule, and a missing region is the cause.
	MissingRegion bool
}

// ruleSummary has what is wrong with the rules of the cluster; see the fields of Known.
type ruleSummary struct {
	failing                []Rule
	paused, differingFiles []string
	isFull                 bool
}

// summarizeRules returns the zero value if r is nil.
func summarizeRules(r Ruler, state *ledger.State) (s ruleSummary) {
	if r == nil {
		return s
	}
	s = ruleSummary{failing: failingRules(r, state), isFull: r.LedgerFull(), differingFiles: r.DifferingFiles()}
	for _, k := range r.Paused() {
		s.paused = append(s.paused, k.Owner)
	}
	return s
}

// failingRules returns the rules whose last evaluation failed, on any node.
func failingRules(r Ruler, state *ledger.State) (failing []Rule) {
	some := false
	view, _ := state.View()
	for _, g := range view.Groups {
		for i := range g.Rules {
			some = some || g.Rules[i].Err != ""
		}
	}
	if !some { // Status is slower: it reads all groups.
		return nil
	}
	for _, g := range r.Status() {
		for i := range g.Rules {
			if rule := &g.Rules[i]; rule.Err != "" {
				failing = append(failing, Rule{
					File: origin(g), Group: rules.Shorten(g.Name), Name: rules.Shorten(rule.Name), Err: rule.Err, MissingRegion: rule.MissingRegion,
				})
			}
		}
	}
	return failing
}

// origin says where a group is defined: in a file, or in a namespace of the rule API.
func origin(g ruler.GroupStatus) string {
	if g.Owner != "" {
		return fmt.Sprintf("the namespace %s of the owner %s", g.Namespace, g.Owner)
	}
	return g.Namespace
}

var rulesFail = &kind{
	id: "rules-fail", severity: Critical,
	find: func(l *list) {
		if len(l.Rules) == 0 {
			return
		}
		r := l.Rules[0]
		text := fmt.Sprintf("The rule %s in the group %s is failing: %s", r.Name, r.Group, r.Err)
		if len(l.Rules) > 1 {
			text = fmt.Sprintf("%d rules are failing. The first is %s in the group %s: %s", len(l.Rules), r.Name, r.Group, r.Err)
		}
		mend := "Correct the rule in " + r.File + ", unless the error comes from the cluster."
		if r.MissingRegion {
			mend = "Check the missing region and the link to it. The rule resumes when the region is back; if it is gone for good, remove it from barograph.regions."
		}
		l.add(Problem{
			Text: text + ". Alerts keep their last state, and recorded series have a gap.",
			Mend: mend + " The Rules page shows all failing rules.",
		})
	},
}

// ruleStateFull is also sent as an alarm. Any team may receive that, so it names no owner, rule or size.
var ruleStateFull = &kind{
	id: "rule-state-full", severity: Critical, impairsRules: true,
	find: func(l *list) {
		if !l.RuleStateFull {
			return
		}
		l.add(Problem{
			Text: "Some new alerts are not sent, because rules and their alerts have reached a limit on their size.",
			Mend: "The Rules page shows the rules whose alerts are left out. Aggregate their results, or shorten their annotations.",
		})
	},
}

// rulesPaused is about the rule groups whose owners may no longer run rules.
var rulesPaused = &kind{
	id: "rules-paused", severity: Warning,
	find: func(l *list) {
		if len(l.Paused) == 0 {
			return
		}
		groups, whose, first := "Rule group", "its", l.Paused[0]
		if len(l.Paused) > 1 {
			groups, whose = fmt.Sprintf("%d rule groups", len(l.Paused)), "their"
		}
		cause := fmt.Sprintf("%s owner, %q, must be a user with the \"rules\" role", whose, first)
		if owners := len(slices.Compact(slices.Clone(l.Paused))); owners > 1 {
			cause = fmt.Sprintf("their %d owners, including %q, must be users with the \"rules\" role", owners, first)
		}
		l.add(Problem{
			Text: fmt.Sprintf("%s paused: %s. Paused groups record nothing, and their alerts expire.", groups, cause),
			Mend: "Restore the user or its role in barograph.access on all nodes and reload, or delete its groups as an admin. " +
				"/api/v1/rules?owner=" + url.QueryEscape(first) + " lists them.",
		})
	},
}

var ruleFilesDiffer = &kind{
	id: "rule-files-differ", severity: Warning, wait: 2 * time.Minute,
	find: func(l *list) {
		if len(l.DifferingRuleFiles) == 0 {
			return
		}
		l.add(Problem{
			Text: "The rule files of " + join(l.DifferingRuleFiles, "and") + " differ from the rules in force. " +
				"Files that would remove a group are held back until most nodes have them.",
			Mend: "Give all nodes the same rule files, and reload them.",
		})
	},
}

var rulesStuck = &condition[examples]{
	id: "rules-stuck", severity: Critical, position: 690,
	detect: func(s *nodeState) []examples { return examplesOf(from(s.Ruler, Ruler.Overdue)) },
	describe: func(_ *list, n *cluster.NodeStatus, groups examples) Problem {
		return Problem{
			Text: fmt.Sprintf("An evaluation of the rule group %s on %s is still running although it has timed out. ", groups.first, n.Name) +
				"Until it ends, the group records nothing, and its alerts are not updated." + others(groups.count, "Other stuck groups on this node: %d."),
			Mend: fmt.Sprintf("Save /debug/pprof/goroutine?debug=2 of %s for a bug report, and restart the node.", n.Name),
		}
	},
}

var rulesSlow = &condition[string]{
	id: "rules-slow", severity: Warning, position: 550,
	counters: func(s *nodeState) counts { return from(s.Ruler, Ruler.MissedIterations) },
	detect:   eachIncrease(lately),
	describe: func(_ *list, n *cluster.NodeStatus, group string) Problem {
		return Problem{
			about: group, Text: fmt.Sprintf("The rule group %s takes longer than its interval, so %s skips evaluations.", group, n.Name),
			Mend: "Split the group, or lengthen its interval. The Rules page shows how long each rule takes.",
		}
	},
}
