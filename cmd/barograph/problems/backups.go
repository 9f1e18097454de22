package problems

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
)

// The conditions of backups. Both are listed as the problem backup-late. Their Text is the last error, if the node knows it.
const (
	backupLate  = "backup-late"  // Count: Unix seconds of the last complete backup, or 0
	backupFirst = "backup-first" // The first backup is late, but advances. Count: seconds of samples left to copy
)

const (
	// A backup is late if the last complete one is older than minBackupAge, and older than maxBackupIntervals times
	// barograph.backup.every.
	minBackupAge       = 5 * time.Minute
	maxBackupIntervals = 3
)

// longWord matches the keys of objects in errors. They are shortened, so that the cause fits into gossip.
var longWord = regexp.MustCompile(`(\S{32})\S{15,}[^\s:]`)

// backupConditions returns the condition of a node whose cluster has no recent backup.
func backupConditions(now time.Time, c *nodeState) []cluster.HealthCondition {
	interval := c.metrics.value("backup_interval_seconds", "")
	limit := max(minBackupAge, maxBackupIntervals*time.Duration(interval*float64(time.Second)))
	if late := c.metrics.value("backup_age_seconds", "") > limit.Seconds(); !late {
		return nil
	}
	s := cluster.HealthCondition{
		ID: backupLate, Count: int64(c.metrics.value("backup_last_complete_timestamp_seconds", "")), Text: longWord.ReplaceAllString(c.backupError, "$1…"),
	}
	// A backlog of up to one interval comes and goes with every round, even if the rounds never complete.
	backlog := c.metrics.value("backup_backlog_seconds", "")
	if s.Count == 0 && backlog > interval && now.Sub(c.metrics.lastDecrease("backup_backlog_seconds", "")) < limit {
		s.ID, s.Count = backupFirst, int64(backlog)
	}
	return []cluster.HealthCondition{s}
}

// backups adds one problem for late backups, however many nodes have noticed.
func (l *list) backups() {
	var late, advancing bool
	var last, backlog int64
	cause := ""
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, s := range n.Conditions {
			switch {
			case n.Health != "alive":
				continue
			case s.ID == backupLate:
				late, last = true, max(last, s.Count)
			case s.ID == backupFirst:
				advancing, backlog = true, max(backlog, s.Count)
			default:
				continue
			}
			if s.Text != "" && (cause == "" || n.ID == l.Status.Leader) {
				cause = fmt.Sprintf(" The last error was: %s.", strings.TrimSuffix(s.Text, "."))
			}
		}
	}
	p := Problem{ID: backupLate, Mend: "Check the bucket or directory, the settings under barograph.backup, and that all shards can be read. The log of the Raft leader shows the errors."}
	if l.Standalone {
		p.Mend = "Check the bucket or directory, and the settings under barograph.backup. The node's log shows the errors."
	}
	switch {
	case last > 0:
		p.Text = fmt.Sprintf("The last complete backup is from %s. A restore could lack later samples.", timeText(time.Unix(last, 0)))
	case advancing:
		p.Severity, p.Mend = Info, "Wait until it is complete. Until then, a restore would lack the oldest samples."
		p.Text = fmt.Sprintf("The first backup is still in progress, with about %s of samples left to copy.", roughly(backlog))
	case late:
		p.Text = "No backup has been completed yet, and the first one is not making progress."
	default:
		return
	}
	p.Text += cause
	l.add(p)
}

// roughly formats a number of seconds in the largest unit of which there are at least two.
func roughly(seconds int64) string {
	for _, unit := range []struct {
		name    string
		seconds int64
	}{{"days", 86400}, {"hours", 3600}, {"minutes", 60}} {
		if seconds >= 2*unit.seconds {
			return fmt.Sprint(seconds/unit.seconds, " ", unit.name)
		}
	}
	return "a minute"
}
