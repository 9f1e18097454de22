package problems

import (
	"fmt"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
)

// The conditions of the general retention. The first line of their Text is the retention in force.
const (
	retentionRecorded    = "retention-recorded"
	retentionSizeReached = "retention-size-reached"
	// The second line of these is the value that the settings ask for.
	retentionUnconfirmed  = "retention-unconfirmed"
	retentionNeedsRestart = "retention-needs-restart"
	// retentionShortened has the days that will go in a third line. Count: the minutes that are left.
	retentionShortened = "retention-shortened"
	// The second line of retentionInvalid is the error.
	retentionInvalid = "retention-invalid"
)

// retentionConditions returns the differences between the settings and the retention in force.
func retentionConditions(s retention.Status) (all []cluster.HealthCondition) {
	add := func(id, detail string, count int64) {
		all = append(all, cluster.HealthCondition{ID: id, Text: s.InForce.String() + "\n" + detail, Count: count})
	}
	if s.Recorded {
		add(retentionRecorded, "", 0)
	}
	if s.SizeReached {
		add(retentionSizeReached, "", 0)
	}
	if p := s.Pending; p != nil {
		days := "that are older than that"
		if p.Loss != (retention.Loss{}) {
			days = fmt.Sprintf("from %s to %s", p.Loss.From.Format(time.DateOnly), p.Loss.To.Format(time.DateOnly))
		}
		add(retentionShortened, p.Times.String()+"\n"+days, max(int64(p.Remaining.Round(time.Minute).Minutes()), 1))
	}
	if value := s.Unconfirmed.String(); value != "" {
		add(retentionUnconfirmed, value, 0)
	}
	if s.AfterRestart != (config.Retention{}) {
		add(retentionNeedsRestart, s.AfterRestart.String(), 0)
	}
	if s.ClockProbation > 0 {
		all = append(all, cluster.HealthCondition{ID: clockJumped, Count: max(int64(s.ClockProbation.Minutes()), 1)})
	}

	if s.Malformed != "" {
		add(retentionInvalid, s.Malformed, 0)
	} else if s.BareSize != 0 {
		add(retentionInvalid, fmt.Sprintf("the size %d has no unit, such as GB", int64(s.BareSize)), 0)
	}
	return all
}

func describeRetentionRecorded(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, _, _ := strings.Cut(s.Text, "\n")
	p := Problem{
		Text: fmt.Sprintf("%s keeps samples for %s, as its data directory records, although its flags and configuration leave out all or part of that.", n.Name, inForce),
		Mend: "Set the retention with --storage.retention and --storage.retention-size, or in barograph.retention. A size of 0 lifts the limit. " +
			"To give up a tier, repeat the retention without it in --storage.retention-confirm.",
	}
	if inForce == config.UnlimitedRetention.String() {
		p.Text = n.Name + " has no retention setting, and its data may be meant to stay for longer than the default. It deletes nothing, so its disk will fill up."
		p.Mend = "Set --storage.retention or barograph.retention.time, and restart the node."
	}
	return p
}

func describeRetentionSizeReached(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, _, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s keeps samples for %s, and has reached that size. It has begun to delete days that are within the retention time.", n.Name, inForce),
		Mend: "Check the size and its unit, and raise it to keep more. If it is right, this problem ends after a day.",
	}
}

func describeRetentionShortened(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, rest, _ := strings.Cut(s.Text, "\n")
	inForce, _, _ = strings.Cut(inForce, " or ") // The size does not wait.
	wanted, days, _ := strings.Cut(rest, "\n")
	change := fmt.Sprintf("shortens from %s to %s", inForce, wanted)
	if inForce == config.UnlimitedRetention.String() { // as on a snapshot, which has no record of its retention
		change = "shortens to " + wanted
	}
	return Problem{
		Text: fmt.Sprintf("In %s, the retention of %s %s. It will then delete or downsample its samples %s.",
			config.Duration(time.Duration(s.Count)*time.Minute), n.Name, change, days),
		Mend: fmt.Sprintf("If that is a mistake, correct the setting; m means minutes, not months. To apply it now, restart the node with --storage.retention-confirm=%s.", wanted),
	}
}

func describeRetentionUnconfirmed(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, wanted, _ := strings.Cut(s.Text, "\n")
	p := Problem{
		Text: fmt.Sprintf("%s keeps samples for %s, although its settings say %s. An earlier release has ignored that value, another "+
			"setting has overridden it, or it is a size below half of the data, or a tenth of the previous limit. So it deletes nothing until it is confirmed.", n.Name, inForce, wanted),
		Mend: fmt.Sprintf("To apply it, restart the node with --storage.retention-confirm=%s. Otherwise correct it, or restore the setting that overrode it.", wanted),
	}
	if strings.HasPrefix(n.Software, "0.4.") { // That release lacks the flag.
		p.Mend = "Upgrade the node, and then confirm or correct storage.tsdb.retention."
	}
	return p
}

func describeRetentionNeedsRestart(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, wanted, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s still keeps samples for %s, although its configuration now says %s.", n.Name, inForce, wanted),
		Mend: "Restart the nodes, one at a time.",
	}
}

func describeRetentionInvalid(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, cause, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s ignores a retention setting, and keeps samples for %s: %s.", n.Name, inForce, cause),
		Mend: "Correct the setting, and restart the node.",
	}
}
