package problems

import (
	"fmt"
	"regexp"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/storage/integrity"
)

// StorageLoss is what the data directory of a standalone node has lost. In a cluster, repair takes care of that.
type StorageLoss struct {
	Cause integrity.Loss
	// File records the loss until the operator acknowledges it, or deletes the file.
	File string
}

var samplesLost = &kind{
	id: "samples-lost", severity: Warning,
	find: func(l *list) {
		l.addStorageLoss()
		l.addLostParts()
		l.addLostShards()
		l.addLossOfOtherSite()
	},
}

// addStorageLoss adds what a standalone node found missing when it started.
func (l *list) addStorageLoss() {
	if loss := l.StorageLoss; loss.Cause != integrity.NoLoss {
		remedy := l.lossRemedy("Restore a backup, or accept the loss.")
		p := Problem{
			Text:    fmt.Sprintf("This node may have lost samples: when it started, %s. Queries for earlier times have a warning.", loss.Cause),
			Mend:    remedy + " Then end the warnings:",
			Command: l.clusterCommand("acknowledge-loss"),
		}
		if !l.Admin {
			p.Command = "rm " + Quote(loss.File)
		}
		l.add(p)
	}
}

// addLostParts adds the parts that a standalone node can't open.
func (l *list) addLostParts() {
	for _, part := range l.LostParts {
		p := Problem{
			about: part.Name,
			Text: fmt.Sprintf("Part %s has a corrupt header, so samples between %s and %s may be missing. Queries for that time have a warning.",
				part.Name, timeText(time.UnixMilli(part.Span.Mint).UTC()), timeText(time.UnixMilli(part.Span.Maxt+1).UTC())),
			Mend:    l.lossRemedy("Restore a backup, or accept the loss.") + " Then end the warnings:",
			Command: l.clusterCommand("acknowledge-loss"),
		}
		if !l.Admin {
			p.Command = "touch " + Quote(absolute(part.Acknowledgement))
		}
		l.add(p)
	}
}

// addLostShards adds the samples that the cluster may have lost with their last replica.
func (l *list) addLostShards() {
	if l.Lost.Shards == nil {
		return
	}
	before := time.UnixMilli(l.Lost.Before).UTC()
	remedy := l.lossRemedy("Restore a backup, or import the node's data directory if it still exists.")
	l.add(Problem{
		Text: fmt.Sprintf("A node that was removed or has lost data may have had the last copy of some samples in %s. Queries for times before %s have a warning.",
			l.someShards(l.Lost.Shards.Len()), timeText(before)),
		Mend:    l.throughAdmin(remedy + " Then end the warnings"),
		Command: l.clusterCommand("acknowledge-loss"),
	})
}

// addLossOfOtherSite adds the samples that the other site lost before this one had copied them.
func (l *list) addLossOfOtherSite() {
	s := l.Status.Standby

	// A standby follows the acknowledgement of its primary, which reports the loss itself.
	if s != nil && !s.LostUntil.IsZero() && !isStandby(s) {
		cause, cure := "The other site may have lost samples", "Restore a backup, or accept the loss."
		if s.Active == nil {
			cause = "Samples of the former primary may have been lost or become unavailable"
			cure = "If it still has them, start it with this site's URLs under barograph.follow. Otherwise restore a backup, or accept the loss."
		}
		l.add(Problem{
			about: "primary",
			Text:  cause + " before this site could copy them. Queries for some times before " + timeText(s.LostUntil) + " have a warning.",
			Mend:  l.throughAdmin(cure + " Then end the warnings"), Command: l.clusterCommand("acknowledge-loss"),
		})
	}
}

// lossRemedy returns how to get lost samples back. A standby accepts no restore or import.
func (l *list) lossRemedy(onPrimary string) string {
	if isStandby(l.Status.Standby) {
		return "This standby copies the samples from its primary again. Wait until barograph cluster promote --check shows that it has caught up, with no backlog."
	}
	return onPrimary
}

var shardsMissing = &condition[string]{
	id: "shards-missing", severity: Critical, position: 130,
	detect: func(s *nodeState) []string { return nonZero(from(s.Snapshot, Snapshot.Missing)) },
	describe: func(_ *list, n *cluster.NodeStatus, shards string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s was started on a snapshot that lacks %s. Queries for the time before the snapshot miss their series.", n.Name, shards),
			Mend: fmt.Sprintf("If the other snapshots are lost, or you have restored the samples in another way, delete snapshot.json in the data directory of %s. "+
				"Otherwise import the snapshots of the other nodes:", n.Name),
			Command: "barograph import --url=" + address + " DIRECTORY...",
		}
	},
}

// wholeSnapshotPath matches a path that gossip has not shortened. A command must never delete the beginning of one.
var wholeSnapshotPath = regexp.MustCompile(`[/\\]snapshots[/\\][\w-]+$`)

var rescueSnapshot = &condition[string]{
	id: "rescue-snapshot", severity: Warning, position: 780,
	detect: func(s *nodeState) (all []string) {
		for _, dir := range rescue.Snapshots(s.FS, s.Flags.Storage.Path) {
			all = append(all, absolute(dir))
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, dir string) Problem {
		p := Problem{
			about: dir,
			Text: fmt.Sprintf("%s may have had the last copy of some samples, because it has run detached or the cluster has lost samples. "+
				"It has saved them in the snapshot %s, which queries do not read.", n.Name, dir),
			Mend: "The path is too long to show here. The node's own Problems page has the commands that import and delete the snapshot.",
		}
		if wholeSnapshotPath.MatchString(dir) {
			discard := "rm -r " + Quote(dir)
			p.Mend = fmt.Sprintf("An import can bring back series that were deleted in the meantime, so repeat those deletions afterwards. "+
				"To discard the samples instead, run only %s. To import the snapshot and then delete it, run this on the machine of %s:", discard, n.Name)
			p.Command = fmt.Sprintf("barograph import --url=%s %s && %s", address, Quote(dir), discard)
		}
		return p
	},
}

var rescueFailed = &condition[string]{
	id: "rescue-failed", severity: Critical, position: 770,
	detect: func(s *nodeState) []string { return textOf(from(s.Rescue, Rescue.Failure)) },
	describe: func(_ *list, n *cluster.NodeStatus, cause string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s may have the last copy of some samples, but cannot save them in a snapshot: %s. Until it has, it neither deletes nor receives any shard.", n.Name, cause),
			Mend: "Free space on its disk, and let it create the folder snapshots in its data directory. It retries by itself. Do not replace its disk meanwhile.",
		}
	},
}
