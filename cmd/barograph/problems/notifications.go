package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster"
)

var alertmanagerFails = &condition[string]{
	id: "alertmanager-fails", severity: Critical, position: 420,
	counters: func(s *nodeState) counts {
		sent, failed := s.Notifier.Deliveries()
		all := counts{}
		for url := range failed {
			all["sent "+url], all["failed "+url] = sent[url], failed[url]
		}
		return all
	},
	detect: func(s *nodeState) []string {
		// An Alertmanager fails if it did not respond to the probe, or has accepted no alert since a recent failure.
		urls := slices.Clone(s.unreachable)
		for _, counter := range s.history.increasedSince(s.now.Add(-2 * recently)) {
			url, isFailure := strings.CutPrefix(counter, "failed ")
			if isFailure && s.history.increased["sent "+url].Before(s.history.increased[counter]) {
				urls = append(urls, url)
			}
		}
		slices.Sort(urls)
		return slices.Compact(urls)
	},
	describe: func(_ *list, n *cluster.NodeStatus, url string) Problem {
		return Problem{
			Text:    fmt.Sprintf("%s cannot send alerts to the Alertmanager at %s. Rejected alerts are dropped; others are retried until they expire.", n.Name, url),
			Mend:    "Start the Alertmanager, or correct its address and credentials under alerting: in the configuration file. This sends it an empty list and shows the response:",
			Command: "curl -i -H 'Content-Type: application/json' -d '[]' " + Quote(url),
		}
	},
}

var alertmanagerNone = &condition[none]{
	id: "alertmanager-none", severity: Critical, position: 430,
	counters: func(s *nodeState) counts { return total(s.Notifier.Unaddressed()) },
	detect:   anyIncrease(2 * recently),
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has alerts to send, but service discovery finds no Alertmanager.",
			Mend: "Correct the service discovery under alerting: in the configuration file. The Status page lists the Alertmanagers that it finds.",
		}
	},
}

// refusedAlertmanagerFile is an alertmanager.yml that a process has rejected.
type refusedAlertmanagerFile struct {
	refusedFile
	// previous is "kept" if the process still has a valid configuration, and otherwise "none".
	previous string
}

func (f *refusedAlertmanagerFile) layout() layout {
	return layout{count: &f.process, lines: []any{&f.path, &f.previous, &f.cause}}
}

var alertmanagerConfig = &condition[refusedAlertmanagerFile]{
	id: "alertmanager-config", severity: Critical, position: 270,
	detect: func(s *nodeState) []refusedAlertmanagerFile {
		if s.alertmanager.ConfigErr == nil {
			return nil
		}
		f := refusedAlertmanagerFile{newRefusedFile(s.Flags.AlertmanagerFile, s.alertmanager.ConfigErr.Error()), "none"}
		if s.alertmanager.HasConfig {
			f.previous = "kept"
		}
		return []refusedAlertmanagerFile{f}
	},
	describe: func(_ *list, n *cluster.NodeStatus, f refusedAlertmanagerFile) Problem {
		p := Problem{
			Text:    fmt.Sprintf("%s cannot send notifications, because its configuration for Alertmanager has an error: %s", n.Name, f.cause),
			Mend:    "Correct the file named in the error. Then check and reload it on the node's machine:",
			Command: fmt.Sprintf("barograph check alertmanager %s && kill -HUP %d", Quote(f.path), f.process),
		}
		if f.previous == "kept" {
			p.Text = fmt.Sprintf("%s uses its last valid configuration for Alertmanager, because the new one has an error: %s", n.Name, f.cause)
		}
		return p
	},
}

var alertmanagerDiffers = &condition[none]{
	id: "alertmanager-differs", severity: Warning, wait: rolloutTime, position: 280,
	detect: func(s *nodeState) []none { return when(s.alertmanager.Differs, none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has a different Alertmanager configuration from the one in force. It sends notifications only if no node with that one can, but routes its built-in alerts by its own.",
			Mend: "Copy the same alertmanager.yml and templates to all nodes. Then reload each node (SIGHUP).",
		}
	},
}

// maxFailingReceivers is the number of receivers that gossip has room for.
const maxFailingReceivers = 3

// describeIntegration names an integration of a receiver.
func describeIntegration(integration, receiver string) string {
	return fmt.Sprintf("%s of the receiver %.64q", integration, receiver)
}

// failingIntegration is one of the integrations that a node fails to notify.
type failingIntegration struct {
	name, cause string
	total       int64 // on this node
}

func (f *failingIntegration) layout() layout {
	return layout{count: &f.total, lines: []any{&f.name, &f.cause}}
}

var receiverFails = &condition[failingIntegration]{
	id: "receiver-fails", severity: Critical, position: 290,
	detect: func(s *nodeState) (all []failingIntegration) {
		failing := s.alertmanager.Failing
		for _, f := range failing[:min(len(failing), maxFailingReceivers)] {
			all = append(all, failingIntegration{describeIntegration(f.Integration, f.Receiver), f.Err, int64(len(failing))})
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, f failingIntegration) Problem {
		p := Problem{
			Text: fmt.Sprintf("%s keeps failing to notify %s: %s", n.Name, f.name, f.cause),
			Mend: "Correct the receiver in alertmanager.yml, or restore its service. The Notifications page shows each failure, and the Routing page can send a test.",
		}
		if f.total > maxFailingReceivers {
			p.Mend += fmt.Sprintf(" In all, %d integrations are failing.", f.total)
		}
		return p
	},
}

// lateIntegration is an integration for which groups of alerts wait.
type lateIntegration struct {
	name   string
	groups int64
}

func (i *lateIntegration) layout() layout { return layout{count: &i.groups, lines: []any{&i.name}} }

var receiverBacklog = &condition[lateIntegration]{
	id: "receiver-backlog", severity: Critical, position: 300,
	detect: func(s *nodeState) (all []lateIntegration) {
		backlogs := s.alertmanager.Backlogs
		for _, b := range backlogs[:min(len(backlogs), maxFailingReceivers)] {
			all = append(all, lateIntegration{describeIntegration(b.Integration, b.Receiver), int64(b.Groups)})
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, late lateIntegration) Problem {
		return Problem{
			Text: fmt.Sprintf("Notifications from %s to %s are more than 90 seconds late. Groups waiting: %d.", n.Name, late.name, late.groups),
			Mend: "Check whether the receiver responds. If there is a storm, silence it, or give its route a coarser group_by.",
		}
	},
}

var alertsRefused = &condition[string]{
	id: "alerts-refused", severity: Critical, position: 310,
	detect: func(s *nodeState) []string { return nonZero(s.alertmanager.RefusedAlerts) },
	describe: func(_ *list, n *cluster.NodeStatus, cause string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has refused posted alerts in the last 15 minutes, so nobody was notified of them: %s.", n.Name, cause),
			Mend: "Aggregate the rule that fires so many alerts, or give its group a limit. The Notifications page lists the alerts.",
		}
	},
}

var alertmanagerFull = &condition[string]{
	id: "alertmanager-full", severity: Warning, position: 320,
	detect: func(s *nodeState) []string { return nonZero(s.alertmanager.Overflow) },
	describe: func(_ *list, n *cluster.NodeStatus, overflow string) Problem {
		return Problem{
			Text: fmt.Sprintf("The built-in Alertmanager of %s has run out of room in the last 15 minutes: %s. Firing alerts are still notified.", n.Name, overflow),
			Mend: "End the silences that are no longer needed, and aggregate rules that fire thousands of alerts.",
		}
	},
}

var notificationsOff = &condition[none]{
	id: "notifications-off", severity: Warning, position: 330,
	detect: func(s *nodeState) []none { return when(s.file.Barograph.Notifications.Off(), none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " sends no alerts or notifications, because barograph.notifications.enabled is false.",
			Mend: "Unless this is a drill, remove that key and reload the configuration.",
		}
	},
}
