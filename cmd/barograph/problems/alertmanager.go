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
	alertmanagerDiffers = "alertmanager-differs"
	receiverFails       = "receiver-fails"
	receiverBacklog     = "receiver-backlog"
	alertsRefused       = "alerts-refused"
	alertmanagerFull    = "alertmanager-full"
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
	if s.Differs {
		add(alertmanagerDiffers, 0, "")
	}
	for _, f := range s.Failing[:min(len(s.Failing), maxFailingReceivers)] {
		add(receiverFails, len(s.Failing), fmt.Sprintf("%s of the receiver %.64q\n%s", f.Integration, f.Receiver, f.Err))
	}
	for _, b := range s.Backlogs[:min(len(s.Backlogs), maxFailingReceivers)] {
		add(receiverBacklog, b.Groups, fmt.Sprintf("%s of the receiver %.64q", b.Integration, b.Receiver))
	}
	if s.RefusedAlerts != "" {
		add(alertsRefused, 0, s.RefusedAlerts)
	}
	if s.Overflow != "" {
		add(alertmanagerFull, 0, s.Overflow)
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
		p.Text = fmt.Sprintf("%s uses its last valid configuration for Alertmanager, because the new one has an error: %s", n.Name, why)
	}
	return p
}

func describeAlertmanagerDiffers(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " has a different Alertmanager configuration from the one in force. It sends notifications only if no node with that one can, but routes its built-in alerts by its own.",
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

// describeReceiverBacklog takes the integration as Text, and the number of groups as Count.
func describeReceiverBacklog(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("Notifications from %s to %s are more than 90 seconds late. Groups waiting: %d.", n.Name, s.Text, s.Count),
		Mend: "Check whether the receiver responds. If there is a storm, silence it, or give its route a coarser group_by.",
	}
}

func describeAlertsRefused(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has refused posted alerts in the last 15 minutes, so nobody was notified of them: %s.", n.Name, s.Text),
		Mend: "Aggregate the rule that fires so many alerts, or give its group a limit. The Notifications page lists the alerts.",
	}
}

func describeAlertmanagerFull(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The built-in Alertmanager of %s has run out of room in the last 15 minutes: %s. Firing alerts are still notified.", n.Name, s.Text),
		Mend: "End the silences that are no longer needed, and aggregate rules that fire thousands of alerts.",
	}
}

func describeNotificationsOff(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: n.Name + " sends no alerts or notifications, because barograph.notifications.enabled is false.",
		Mend: "Unless this is a drill, remove that key and reload the configuration.",
	}
}
