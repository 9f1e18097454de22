package problems

import (
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/cluster"
)

// The problems of a retention that is configured, but not in force. Text: the retention in force and the other one, in two lines.
const (
	retentionUnconfirmed  = "retention-unconfirmed"
	retentionNeedsRestart = "retention-needs-restart"
)

// SetNewData records whether storage.tsdb.retention may shorten the retention; see config.Flags.Retention.
func (m *Monitor) SetNewData(isNew bool) { m.newData.Store(isNew) }

// retentionCondition compares the retention in force with the configuration. Its ID is empty if they agree.
func (m *Monitor) retentionCondition() cluster.HealthCondition {
	o := &m.opts
	id, wanted := retentionNeedsRestart, o.Flags.Retention(o.File(), m.newData.Load())
	if wanted == o.Retention {
		id, wanted = retentionUnconfirmed, o.Flags.Retention(o.File(), true)
	}
	if wanted == o.Retention || m.Phase() != Serving {
		return cluster.HealthCondition{}
	}
	return cluster.HealthCondition{ID: id, Text: o.Retention.String() + "\n" + wanted.String()}
}

func describeRetentionUnconfirmed(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, wanted, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s keeps samples for %s, although storage.tsdb.retention says %s. Its data may be from a release that ignored "+
			"that key, so it deletes nothing because of it.", n.Name, inForce, wanted),
		Mend: "To apply it, set the same values with --storage.retention and --storage.retention-size, or in barograph.retention, and " +
			"restart the nodes. Otherwise remove the key.",
	}
}

func describeRetentionNeedsRestart(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	inForce, wanted, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s still keeps samples for %s, although its configuration now says %s.", n.Name, inForce, wanted),
		Mend: "Restart the nodes, one at a time.",
	}
}
