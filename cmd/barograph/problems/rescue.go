package problems

import (
	"fmt"
	"regexp"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
)

const (
	rescueSnapshot = "rescue-snapshot" // Text: the snapshot's directory
	rescueFailed   = "rescue-failed"   // Text: the error
)

// wholeSnapshotPath matches a path that gossip has not shortened. A command must never delete the beginning of one.
var wholeSnapshotPath = regexp.MustCompile(`[/\\]snapshots[/\\][\w-]+$`)

// rescueConditions reports the samples of which this node may have the last copy.
func (m *Monitor) rescueConditions() (conditions []Condition) {
	if member := m.member.Load(); member != nil && member.Rescue != nil {
		if err := member.Rescue.Failure(); err != nil {
			conditions = append(conditions, Condition{ID: rescueFailed, Text: err.Error()})
		}
	}
	for _, dir := range rescue.Snapshots(m.opts.FS, m.opts.Flags.Storage.Path) {
		conditions = append(conditions, Condition{ID: rescueSnapshot, Text: absolute(dir)})
	}
	return conditions
}

func describeRescueSnapshot(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	p := Problem{
		about: s.Text,
		Text: fmt.Sprintf("%s may have had the last copy of some samples, because it has run detached or the cluster has lost samples. "+
			"It has saved them in the snapshot %s, which queries do not read.", n.Name, s.Text),
		Mend: "The path is too long to show here. The node's own Problems page has the commands that import and delete the snapshot.",
	}
	if wholeSnapshotPath.MatchString(s.Text) {
		discard := "rm -r " + Quote(s.Text)
		p.Mend = fmt.Sprintf("An import can bring back series that were deleted in the meantime, so repeat those deletions afterwards. "+
			"To discard the samples instead, run only %s. To import the snapshot and then delete it, run this on the machine of %s:", discard, n.Name)
		p.Command = fmt.Sprintf("barograph import --url=%s %s && %s", address, Quote(s.Text), discard)
	}
	return p
}

func describeRescueFailed(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s may have the last copy of some samples, but cannot save them in a snapshot: %s. Until it has, it neither deletes nor receives any shard.", n.Name, s.Text),
		Mend: "Free space on its disk, and let it create the folder snapshots in its data directory. It retries by itself. Do not replace its disk meanwhile.",
	}
}
