package problems

const ruleFilesDiffer = "rule-files-differ"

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
