package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
)

// settingsUnrecorded is the condition of a node that can't write its retention or scopes. Text: the error.
const settingsUnrecorded = "settings-unrecorded"

// settingsConditions returns the conditions of the settings that the data directory records.
func (m *Monitor) settingsConditions() []cluster.HealthCondition {
	retention := m.opts.Retention()

	// A node that joins loads its rules before it knows the retention that they must fit.
	for i, rule := range m.opts.File().RetentionRules() {
		if rule.Keep() > retention.InForce.Longest() && !retention.Joining && retention.Malformed == "" {
			retention.Malformed = fmt.Sprintf("rule %d of barograph.retention.rules asks for more, but rules can only shorten the retention", i+1)
		}
	}

	all := retentionConditions(retention)
	if users := m.opts.File().Barograph.Access.Restored(); len(users) > 0 {
		all = append(all, cluster.HealthCondition{ID: scopeRecorded, Text: users[0], Count: int64(len(users))})
	}

	cause := retention.SaveError
	if err := m.scopesError.Load(); err != nil && *err != nil {
		cause = (*err).Error()
	}
	if cause != "" {
		all = append(all, cluster.HealthCondition{ID: settingsUnrecorded, Text: cause})
	}
	return all
}

func describeSettingsUnrecorded(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s cannot record its retention or its users' scopes, so a start without these settings would not keep them: %s.", n.Name, s.Text),
		Mend: "Free up space on the disk, or repair it. The node retries by itself.",
	}
}
