package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
)

const (
	ruleFilesDiffer = "rule-files-differ"
	ruleStateFull   = "rule-state-full"
	// rulesStuck is the condition of a node whose rule groups have outlasted their timeout. Text: the first; Count: their number.
	rulesStuck = "rules-stuck"
)

// isFull reports whether alerts are left out for lack of room. r may be nil.
func (r *ruleState) isFull() bool { return r != nil && r.ruler.LedgerFull() }

// fullRuleState adds a problem that is also sent as an alarm. Any team may receive that, so it names no owner, rule or size.
func (l *list) fullRuleState() {
	if !l.RuleStateFull {
		return
	}
	l.add(Problem{
		ID:   ruleStateFull,
		Text: "Some new alerts are not sent, because rules and their alerts have reached a limit on their size.",
		Mend: "The Rules page shows the rules whose alerts are left out. Aggregate their results, or shorten their annotations.",
	})
}

// conditions returns the health conditions of the groups that this node evaluates. r may be nil.
func (r *ruleState) conditions() []cluster.HealthCondition {
	if r == nil {
		return nil
	}
	groups := r.ruler.Overdue()
	if len(groups) == 0 {
		return nil
	}
	return []cluster.HealthCondition{{ID: rulesStuck, Text: groups[0].String(), Count: int64(len(groups))}}
}

func describeRulesStuck(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("An evaluation of the rule group %s on %s is still running although it has timed out. ", s.Text, n.Name) +
			"Until it ends, the group records nothing, and its alerts are not updated." + others(s.Count, "Other stuck groups on this node: %d."),
		Mend: fmt.Sprintf("Save /debug/pprof/goroutine?debug=2 of %s for a bug report, and restart the node.", n.Name),
	}
}

// differingFiles returns the nodes whose rule files are not in force. r may be nil.
func (r *ruleState) differingFiles() []string {
	if r == nil {
		return nil
	}
	return r.ruler.DifferingFiles()
}

func (l *list) ruleFiles() {
	if len(l.DifferingRuleFiles) == 0 {
		return
	}
	l.add(Problem{
		ID: ruleFilesDiffer,
		Text: "The rule files of " + join(l.DifferingRuleFiles, "and") + " differ from the rules in force. " +
			"Files that would remove a group are held back until most nodes have them.",
		Mend: "Give all nodes the same rule files, and reload them.",
	})
}
