package problems

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/backup"
)

const (
	// backupLateID is the ID of backupLate, whose declaration can't refer to itself.
	backupLateID = "backup-late"
	// A backup is late if the last complete one is older than minBackupAge, and older than maxBackupIntervals times
	// barograph.backup.every.
	minBackupAge       = 5 * time.Minute
	maxBackupIntervals = 3

	backUpNow = "barograph backup now --url=" + address
)

// backupProgress is the health of the backup, and when its backlog last shrank.
type backupProgress struct {
	backup.Health
	shrank time.Time
}

func (b *backupProgress) update(now time.Time, h backup.Health) {
	wasOff := b.Interval == 0
	if wasOff || h.Backlog < b.Backlog {
		b.shrank = now
	}
	b.Health = h
}

func (b *backupProgress) maxAge() time.Duration {
	return max(minBackupAge, maxBackupIntervals*b.Interval)
}

// isFirstAdvancing reports whether the first backup makes progress. A backlog of up to one interval comes and goes with every
// round, even if the rounds never complete.
func (b *backupProgress) isFirstAdvancing(now time.Time) bool {
	return b.CompleteAt/1000 == 0 && b.Backlog > b.Interval && now.Sub(b.shrank) < b.maxAge()
}

// lateBackup is the payload of backupLate and backupFirst.
type lateBackup struct {
	// seconds is the Unix time of the last complete backup, or 0. For backupFirst, it is the time that is left to copy.
	seconds int64
	// cause is the last error, if the node knows it.
	cause string
}

func (b *lateBackup) layout() layout { return layout{count: &b.seconds, lines: []any{&b.cause}} }

// longWord matches the keys of objects in errors. They are shortened, so that the cause fits into gossip.
var longWord = regexp.MustCompile(`(\S{32})\S{15,}[^\s:]`)

// lateBackup returns a payload if the cluster has no recent backup, and the first one is advancing or not.
func (s *nodeState) lateBackup(advancing bool, seconds int64) []lateBackup {
	if s.backup.Age <= s.backup.maxAge() || s.backup.isFirstAdvancing(s.now) != advancing {
		return nil
	}
	return []lateBackup{{seconds, longWord.ReplaceAllString(s.Backup.LastError(), "$1…")}}
}

// backupFirst is the condition of a first backup that is late, but advances. It is listed as backupLate.
var backupFirst = &condition[lateBackup]{
	id: "backup-first", position: 600,
	detect: func(s *nodeState) []lateBackup { return s.lateBackup(true, int64(s.backup.Backlog.Seconds())) },
}

var backupLate = &condition[lateBackup]{
	id: backupLateID, severity: Warning, wait: later, position: 600,
	detect: func(s *nodeState) []lateBackup { return s.lateBackup(false, s.backup.CompleteAt/1000) },
	find: func(l *list) {
		// The leader usually writes the backups, so its error is preferred.
		var late, advancing bool
		var last, backlog int64
		cause := ""
		for _, r := range reportsOf[lateBackup](l, backupLateID, backupFirst.id) {
			if r.ID == backupLateID {
				late, last = true, max(last, r.payload.seconds)
			} else {
				advancing, backlog = true, max(backlog, r.payload.seconds)
			}
			if r.payload.cause != "" && (cause == "" || r.node.ID == l.Status.Leader) {
				cause = fmt.Sprintf(" The last error was: %s.", strings.TrimSuffix(r.payload.cause, "."))
			}
		}

		p := Problem{Mend: "Check the bucket or directory, the settings under barograph.backup, and that all shards can be read. The log of the node that writes the backups, usually the Raft leader, shows the errors."}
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
	},
}

// firstReport lists a condition of the backup once, however many nodes have noticed it.
func firstReport[P any](describe func(P) Problem) func(*list, []report[P]) {
	return func(l *list, reports []report[P]) {
		p := describe(reports[0].payload)
		p.Since = reports[0].Since
		l.add(p)
	}
}

// The payloads of backupForked and backupVanished are always 1.

var backupForked = &condition[int64]{
	id: "backup-forked", severity: Critical, position: 610,
	detect: func(s *nodeState) []int64 { return when(s.backup.Forked, int64(1)) },
	summarize: firstReport(func(int64) Problem {
		return Problem{
			Text: "Another cluster with the same ID, probably a clone, has written backups to the same location. Nothing is pruned, and a restore must choose a branch.",
			Mend: "Stop the clone, or remove barograph.backup from its configuration. Then run this on the cluster whose backups you want to keep:", Command: backUpNow + " --resolve-fork",
		}
	}),
}

var backupVanished = &condition[int64]{
	id: "backup-vanished", severity: Critical, position: 620,
	detect: func(s *nodeState) []int64 { return when(s.backup.Vanished, int64(1)) },
	summarize: firstReport(func(int64) Problem {
		return Problem{
			Text: "Earlier backups, or objects that they need, have vanished from the bucket or directory. No backup can be completed.",
			Mend: "Mount the directory again, or bring the objects back. If they are gone for good, start over:", Command: backUpNow + " --start-over",
		}
	}),
}

var backupNotShared = &condition[int64]{
	id: "backup-not-shared", severity: Warning, wait: soon, position: 630,
	detect: func(s *nodeState) []int64 { return nonZero(int64(s.backup.Unshared)) },
	summarize: firstReport(func(nodes int64) Problem {
		return Problem{
			Text: fmt.Sprintf("The backups are not visible to %d of the nodes, so they may be on the local disk of the node that writes them.", nodes),
			Mend: "Give all nodes the same barograph.backup, and mount a directory on all of them. The log of the node that writes them, usually the Raft leader, names the others.",
		}
	}),
}

var backupSamplesLost = &condition[string]{
	id: "backup-samples-lost", severity: Warning, wait: soon, position: 640,
	detect: func(s *nodeState) []string {
		loss := s.backup.Loss
		if loss == nil || loss.Maxt == 0 {
			return nil
		}
		return []string{timeText(time.Unix(loss.Mint/1000, 0)) + " and " + timeText(time.Unix(loss.Maxt/1000, 0))}
	},
	summarize: firstReport(func(times string) Problem {
		return Problem{
			Text: fmt.Sprintf("Samples between %s have disappeared without a deletion. The backup keeps them until they pass the retention.", times),
			Mend: "Restore them, or delete their series if they are not needed:", Command: "barograph restore --config.file=FILE --cluster=ID --samples-only --url=" + address,
		}
	}),
}

var backupKeepShortened = &kind{
	id: "backup-keep-shortened", severity: Warning,
	find: func(l *list) {
		s := l.ShorterKeep
		if s == nil {
			return
		}
		l.add(Problem{
			Text: fmt.Sprintf("barograph.backup.keep was shortened from %s to %s. At %s, the backups from before %s will be deleted.",
				model.Duration(s.From), model.Duration(s.To), timeText(s.Due), timeText(s.Due.Add(-s.To))),
			Mend: fmt.Sprintf("If that is a mistake, set it to %s again before then, and reload the configuration.", model.Duration(s.From)),
		})
	},
}

// addBackupVotes adds the outcome of the vote on the backup.
func (k *Known) addBackupVotes(votes backup.Votes) {
	k.ShorterKeep = votes.Shortening
	for _, setting := range slices.Sorted(maps.Keys(votes.Minorities)) {
		k.Differences = append(k.Differences, Difference{Setting: setting, Nodes: votes.Minorities[setting], Voted: true})
	}
}
