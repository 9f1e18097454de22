package problems

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/ruler/alertmanager"
)

// The problems of notifications.
const (
	alertmanagerConfig  = "alertmanager-config"
	alertmanagerWaits   = "alertmanager-waits"
	alertmanagerDiffers = "alertmanager-differs"
	receiverFails       = "receiver-fails"
	notificationsOff    = "notifications-off"
)

// maxFailingReceivers is the number of receivers that gossip has room for.
const maxFailingReceivers = 3

// WatchAlertmanager adds the problems of the built-in Alertmanager.
func (m *Monitor) WatchAlertmanager(status func() alertmanager.Status) { m.alertmanager.Store(&status) }

func notificationConditions(c *nodeState) (all []cluster.HealthCondition) {
	add := func(id string, count int, text string) {
		all = append(all, cluster.HealthCondition{ID: id, Count: int64(count), Text: text})
	}
	s := &c.alertmanager
	if s.ConfigErr != nil {
		kept := "none"
		if s.HasConfig {
			kept = "kept"
		}
		why := strings.TrimPrefix(s.ConfigErr.Error(), filepath.Dir(c.alertmanagerFile)+string(filepath.Separator))
		add(alertmanagerConfig, c.process, c.alertmanagerFile+"\n"+kept+"\n"+why)
	}
	if s.Upgrading {
		add(alertmanagerWaits, 0, "")
	}
	if s.Differs {
		add(alertmanagerDiffers, 0, "")
	}
	for _, f := range s.Failing[:min(len(s.Failing), maxFailingReceivers)] {
		add(receiverFails, len(s.Failing), fmt.Sprintf("%s of the receiver %.64q\n%s", f.Integration, f.Receiver, f.Err))
	}
	if c.notificationsOff {
		add(notificationsOff, 0, "")
	}
	return all
}

// describeAlertmanagerConfig takes the file, "kept" or "none", and the error as three lines of Text, and the process ID as Count.
func describeAlertmanagerConfig(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	file, rest, _ := strings.Cut(s.Text, "\n")
	kept, why, _ := strings.Cut(rest, "\n")
	p := Problem{
		Text:    fmt.Sprintf("%s cannot send notifications, because its configuration for Alertmanager has an error: %s", n.Name, why),
		Mend:    "Correct the file named in the error. Then check and reload it on the node's machine:",
		Command: fmt.Sprintf("barograph check alertmanager %s && kill -HUP %d", Quote(file), s.Count),
	}
	if kept == "kept" {
		p.Text = fmt.Sprintf("%s keeps its old configuration for Alertmanager until it restarts, because the new one has an error: %s", n.Name, why)
	}
	return p
}

func describeAlertmanagerWaits(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: "The built-in Alertmanager of " + n.Name + " sends no notifications until all nodes have been upgraded.",
		Mend: "Upgrade or remove the remaining nodes, including any that are down. Keep an outside Alertmanager until then.",
	}
}

func describeAlertmanagerDiffers(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " has a different Alertmanager configuration from the node that sends notifications. Alerts would be routed differently after a failover.",
		Mend: "Copy the same alertmanager.yml and templates to all nodes. Then reload each node (SIGHUP).",
	}
}

// describeReceiverFails takes the integration and the error as two lines of Text, and the number of failing integrations as Count.
func describeReceiverFails(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	what, why, _ := strings.Cut(s.Text, "\n")
	p := Problem{
		Text: fmt.Sprintf("%s keeps failing to notify %s: %s", n.Name, what, why),
		Mend: "Correct the receiver in alertmanager.yml, or restore its service. The Notifications page shows each failure, and the Routing page can send a test.",
	}
	if s.Count > maxFailingReceivers {
		p.Mend += fmt.Sprintf(" In all, %d integrations are failing.", s.Count)
	}
	return p
}

func describeNotificationsOff(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " sends no alerts or notifications, because barograph.notifications.enabled is false.",
		Mend: "Unless this is a drill, remove that key and reload the configuration.",
	}
}
