package problems

const (
	ruleFilesDiffer = "rule-files-differ"
	ruleStateFull   = "rule-state-full"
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
