package problems

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
)

// The conditions of backups. Both are listed as the problem backup-late. Their Text is the last error, if the node knows it.
const (
	backupLate  = "backup-late"  // Count: Unix seconds of the last complete backup, or 0
	backupFirst = "backup-first" // The first backup is late, but advances. Count: seconds of samples left to copy
)

// The conditions of backups that may not be what they seem. Each is listed once for the cluster.
const (
	backupForked   = "backup-forked"
	backupVanished = "backup-vanished"
	backupUnshared = "backup-not-shared"   // Count: nodes
	backupLoss     = "backup-samples-lost" // Text: the time range
)

// backupKeepShortened is no condition, since every node knows about it.
const backupKeepShortened = "backup-keep-shortened"

// concernsBackups reports whether list.backups deals with a condition.
func concernsBackups(id string) bool {
	return slices.Contains([]string{backupLate, backupFirst, backupForked, backupVanished, backupUnshared, backupLoss}, id)
}

const (
	// A backup is late if the last complete one is older than minBackupAge, and older than maxBackupIntervals times
	// barograph.backup.every.
	minBackupAge       = 5 * time.Minute
	maxBackupIntervals = 3
)

// longWord matches the keys of objects in errors. They are shortened, so that the cause fits into gossip.
var longWord = regexp.MustCompile(`(\S{32})\S{15,}[^\s:]`)

// backupConditions returns what a node knows to be wrong with its cluster's backups.
func backupConditions(now time.Time, c *nodeState) []cluster.HealthCondition {
	conditions := lateBackup(now, c)
	for _, x := range []struct{ id, metric string }{
		{backupForked, "backup_forked"}, {backupVanished, "backup_vanished"}, {backupUnshared, "backup_unshared_nodes"},
	} {
		if n := c.metrics.value(x.metric, ""); n > 0 {
			conditions = append(conditions, cluster.HealthCondition{ID: x.id, Count: int64(n)})
		}
	}
	if end := c.metrics.value("backup_loss_end_timestamp_seconds", ""); end != 0 {
		start := c.metrics.value("backup_loss_start_timestamp_seconds", "")
		text := timeText(time.Unix(int64(start), 0)) + " and " + timeText(time.Unix(int64(end), 0))
		conditions = append(conditions, cluster.HealthCondition{ID: backupLoss, Text: text})
	}
	return conditions
}

// lateBackup returns the condition of a node whose cluster has no recent backup.
func lateBackup(now time.Time, c *nodeState) []cluster.HealthCondition {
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

// backups adds each problem of the backups once, however many nodes have noticed it.
func (l *list) backups() {
	l.lateBackups()
	l.shorterKeep()
	added := map[string]bool{}
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, s := range n.Conditions {
			if p, ok := backupProblem(s); ok && n.Health == "alive" && !added[s.ID] {
				p.ID, p.Since, added[s.ID] = s.ID, s.Since, true
				l.add(p)
			}
		}
	}
}

func backupProblem(s Condition) (p Problem, ok bool) {
	const backUp = "barograph backup now --url=" + address
	switch s.ID {
	case backupForked:
		p.Text = "Another cluster with the same ID, probably a clone, has written backups to the same location. Nothing is pruned, and a restore must choose a branch."
		p.Mend, p.Command = "Stop the clone, or remove barograph.backup from its configuration. Then run this on the cluster whose backups you want to keep:", backUp+" --resolve-fork"
	case backupVanished:
		p.Text = "Earlier backups, or objects that they need, have vanished from the bucket or directory. No backup can be completed."
		p.Mend, p.Command = "Mount the directory again, or bring the objects back. If they are gone for good, start over:", backUp+" --start-over"
	case backupUnshared:
		p.Text = fmt.Sprintf("The backups are not visible to %d of the nodes, so they may be on the local disk of the node that writes them.", s.Count)
		p.Mend = "Give all nodes the same barograph.backup, and mount a directory on all of them. The log of the node that writes them, usually the Raft leader, names the others."
	case backupLoss:
		p.Text = fmt.Sprintf("Samples between %s have disappeared without a deletion. The backup keeps them until they pass the retention.", s.Text)
		p.Mend, p.Command = "Restore them, or delete their series if they are not needed:", "barograph restore --config.file=FILE --cluster=ID --samples-only --url="+address
	default:
		return p, false
	}
	return p, true
}

// addBackupVotes adds the outcome of the vote on the backup.
func (k *Known) addBackupVotes(votes backup.Votes) {
	k.ShorterKeep = votes.Shortening
	for _, setting := range slices.Sorted(maps.Keys(votes.Minorities)) {
		k.Differences = append(k.Differences, Difference{Setting: setting, Nodes: votes.Minorities[setting], Voted: true})
	}
}

func (l *list) shorterKeep() {
	s := l.ShorterKeep
	if s == nil {
		return
	}
	l.add(Problem{
		ID: backupKeepShortened,
		Text: fmt.Sprintf("barograph.backup.keep was shortened from %s to %s. At %s, the backups from before %s will be deleted.",
			model.Duration(s.From), model.Duration(s.To), timeText(s.Due), timeText(s.Due.Add(-s.To))),
		Mend: fmt.Sprintf("If that is a mistake, set it to %s again before then, and reload the configuration.", model.Duration(s.From)),
	})
}

// lateBackups adds one problem for late backups.
func (l *list) lateBackups() {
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
	p := Problem{ID: backupLate, Mend: "Check the bucket or directory, the settings under barograph.backup, and that all shards can be read. The log of the node that writes the backups, usually the Raft leader, shows the errors."}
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
