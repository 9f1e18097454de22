package problems

import (
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/cluster"
)

// configNeedsRestart is a condition. Text: the keys.
const configNeedsRestart = "config-needs-restart"

// SetRestartNeeded records the keys that have changed since the start, but apply only at a start.
func (m *Monitor) SetRestartNeeded(keys []string) { m.restartKeys.Store(new(strings.Join(keys, ", "))) }

// RestartNeeded returns those keys as a text, which is empty if there are none.
func (m *Monitor) RestartNeeded() string {
	if keys := m.restartKeys.Load(); keys != nil {
		return *keys
	}
	return ""
}

func (m *Monitor) restartConditions() []Condition {
	if keys := m.RestartNeeded(); keys != "" {
		return []Condition{{ID: configNeedsRestart, Text: keys}}
	}
	return nil
}

func describeConfigNeedsRestart(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s still runs with the previous values of these keys, which a reload cannot change: %s.", n.Name, s.Text),
		Mend: "Restart the node, or undo the change and reload it.",
	}
}
