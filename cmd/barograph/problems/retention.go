package problems

import (
	"fmt"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
)

// retentionDetail is the general retention in force, and what a kind has to say besides.
type retentionDetail struct{ inForce, detail string }

func (r *retentionDetail) layout() layout { return layout{lines: []any{&r.inForce, &r.detail}} }

// retentionIf returns a payload if a condition holds.
func (s *nodeState) retentionIf(holds bool, detail string) []retentionDetail {
	return when(holds, retentionDetail{s.retention.InForce.String(), detail})
}

var retentionRecorded = &condition[retentionDetail]{
	id: "retention-recorded", severity: Warning, position: 160,
	detect: func(s *nodeState) []retentionDetail { return s.retentionIf(s.retention.Recorded, "") },
	describe: func(_ *list, n *cluster.NodeStatus, r retentionDetail) Problem {
		p := Problem{
			Text: fmt.Sprintf("%s keeps samples for %s, as its data directory records, although its flags and configuration leave out all or part of that.", n.Name, r.inForce),
			Mend: "Set the retention with --storage.retention and --storage.retention-size, or in barograph.retention. A size of 0 lifts the limit. " +
				"To give up a tier, repeat the retention without it in --storage.retention-confirm.",
		}
		if r.inForce == config.UnlimitedRetention.String() {
			p.Text = n.Name + " has no retention setting, and its data may be meant to stay for longer than the default. It deletes nothing, so its disk will fill up."
			p.Mend = "Set --storage.retention or barograph.retention.time, and restart the node."
		}
		return p
	},
}

var retentionSizeReached = &condition[retentionDetail]{
	id: "retention-size-reached", severity: Warning, position: 170,
	detect: func(s *nodeState) []retentionDetail { return s.retentionIf(s.retention.SizeReached, "") },
	describe: func(_ *list, n *cluster.NodeStatus, r retentionDetail) Problem {
		return Problem{
			Text: fmt.Sprintf("%s keeps samples for %s, and has reached that size. It has begun to delete days that are within the retention time.", n.Name, r.inForce),
			Mend: "Check the size and its unit, and raise it to keep more. If it is right, this problem ends after a day.",
		}
	},
}

// The detail of retentionUnconfirmed and retentionNeedsRestart is the value that the settings ask for.

var retentionUnconfirmed = &condition[retentionDetail]{
	id: "retention-unconfirmed", severity: Warning, position: 190,
	detect: func(s *nodeState) []retentionDetail {
		wanted := s.retention.Unconfirmed.String()
		return s.retentionIf(wanted != "", wanted)
	},
	describe: func(_ *list, n *cluster.NodeStatus, r retentionDetail) Problem {
		p := Problem{
			Text: fmt.Sprintf("%s keeps samples for %s, although its settings say %s. An earlier release has ignored that value, another "+
				"setting has overridden it, or it is a size below half of the data, or a tenth of the previous limit. So it deletes nothing until it is confirmed.", n.Name, r.inForce, r.detail),
			Mend: fmt.Sprintf("To apply it, restart the node with --storage.retention-confirm=%s. Otherwise correct it, or restore the setting that overrode it.", r.detail),
		}
		if strings.HasPrefix(n.Software, "0.4.") { // That release lacks the flag.
			p.Mend = "Upgrade the node, and then confirm or correct storage.tsdb.retention."
		}
		return p
	},
}

var retentionNeedsRestart = &condition[retentionDetail]{
	id: "retention-needs-restart", severity: Warning, position: 200,
	detect: func(s *nodeState) []retentionDetail {
		wanted := s.retention.AfterRestart
		return s.retentionIf(wanted != config.Retention{}, wanted.String())
	},
	describe: func(_ *list, n *cluster.NodeStatus, r retentionDetail) Problem {
		return Problem{
			Text: fmt.Sprintf("%s still keeps samples for %s, although its configuration now says %s.", n.Name, r.inForce, r.detail),
			Mend: "Restart the nodes, one at a time.",
		}
	},
}

var retentionInvalid = &condition[retentionDetail]{
	id: "retention-invalid", severity: Warning, position: 220,
	detect: func(s *nodeState) []retentionDetail {
		r := &s.retention
		if r.Malformed != "" {
			return s.retentionIf(true, r.Malformed)
		}

		// A node that joins loads its rules before it knows the retention that they must fit.
		for i, rule := range s.file.RetentionRules() {
			if rule.Keep() > r.InForce.Longest() && !r.Joining {
				return s.retentionIf(true, fmt.Sprintf("rule %d of barograph.retention.rules asks for more, but rules can only shorten the retention", i+1))
			}
		}
		return s.retentionIf(r.BareSize != 0, fmt.Sprintf("the size %d has no unit, such as GB", int64(r.BareSize)))
	},
	describe: func(_ *list, n *cluster.NodeStatus, r retentionDetail) Problem {
		return Problem{
			Text: fmt.Sprintf("%s ignores a retention setting, and keeps samples for %s: %s.", n.Name, r.inForce, r.detail),
			Mend: "Correct the setting, and restart the node.",
		}
	},
}

// shorterRetention is a general retention that waits to take effect.
type shorterRetention struct {
	inForce, wanted string
	days            string // describes those that will go
	minutesLeft     int64
}

func (r *shorterRetention) layout() layout {
	return layout{count: &r.minutesLeft, lines: []any{&r.inForce, &r.wanted, &r.days}}
}

var retentionShortened = &condition[shorterRetention]{
	id: "retention-shortened", severity: Warning, position: 180,
	detect: func(s *nodeState) []shorterRetention {
		p := s.retention.Pending
		if p == nil {
			return nil
		}
		days := "that are older than that"
		if p.Loss != (retention.Loss{}) {
			days = fmt.Sprintf("from %s to %s", p.Loss.From.Format(time.DateOnly), p.Loss.To.Format(time.DateOnly))
		}
		return []shorterRetention{{s.retention.InForce.String(), p.Times.String(), days, max(int64(p.Remaining.Round(time.Minute).Minutes()), 1)}}
	},
	describe: func(_ *list, n *cluster.NodeStatus, r shorterRetention) Problem {
		inForce, _, _ := strings.Cut(r.inForce, " or ") // The size does not wait.
		change := fmt.Sprintf("shortens from %s to %s", inForce, r.wanted)
		if inForce == config.UnlimitedRetention.String() { // as on a snapshot, which has no record of its retention
			change = "shortens to " + r.wanted
		}
		return Problem{
			Text: fmt.Sprintf("In %s, the retention of %s %s. It will then delete or downsample its samples %s.",
				config.Duration(time.Duration(r.minutesLeft)*time.Minute), n.Name, change, r.days),
			Mend: fmt.Sprintf("If that is a mistake, correct the setting; m means minutes, not months. To apply it now, restart the node with --storage.retention-confirm=%s.", r.wanted),
		}
	},
}

var retentionDiffers = &kind{
	id: "retention-differs", severity: Warning, wait: later,
	find: func(l *list) {
		if text := l.differ("keep samples for", "keeps samples for", func(n *cluster.NodeStatus) string { return n.Retention }); text != "" {
			l.add(Problem{
				Text: text + ". Older samples have fewer replicas, and queries warn where none is left.",
				Mend: "Restart the nodes with the same --storage.retention, or the same barograph.retention in the configuration file.",
			})
		}
	},
}

var retentionRulesDiffer = &kind{
	id: "retention-rules-differ", severity: Warning, wait: later,
	find: func(l *list) {
		if nodes := l.Retention.Differing; len(nodes) > 0 {
			l.add(Problem{
				Text: fmt.Sprintf("The retention rules of %s are not those of this node. Until all nodes agree, no change takes effect, and no further samples expire by selector.", strings.Join(nodes, ", ")),
				Mend: "Upgrade all nodes, give them the same barograph.retention.rules, and reload them (SIGHUP).",
			})
		}
	},
}

var retentionPending = &kind{
	id: "retention-pending", severity: Warning,
	find: func(l *list) {
		pending := l.Retention.Pending
		if pending == nil {
			return
		}
		due := "in " + pending.Remaining.String()
		if len(pending.WaitsFor) > 0 {
			due = fmt.Sprintf("%s after %s has them too", pending.Remaining, strings.Join(pending.WaitsFor, ", "))
		}
		p := Problem{
			about: pending.ID,
			Text:  fmt.Sprintf("New retention rules delete samples sooner. They take effect %s. %s.", due, describeLosses(pending.Rules)),
			Mend:  "If that is a mistake, correct barograph.retention.rules and reload the nodes: these rules have deleted nothing yet.",
		}
		if l.Admin {
			p.Mend += " To apply them now:"
			p.Command = "barograph retention confirm " + pending.ID + " --url=" + address
		}
		l.add(p)
	},
}

// maxListedRules is the number of retention rules that a problem describes.
const maxListedRules = 5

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
