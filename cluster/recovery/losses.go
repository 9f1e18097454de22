package recovery

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/consensus"
)

// consequences says what goes with each state. The placement and the version have no entry, since each node has a copy of them.
var consequences = map[string]string{
	"alertmanager": "Silences, posted alerts and the notification log are lost, so firing alerts are notified again. A backup has the silences.",
	"backup":       "The progress of backups is lost, so the next backup compares all samples.",
	"deleted":      "The list of recent deletions is lost. Repeat those that a standby or a backup has not received yet.",
	"deletions":    "Pending deletions are lost. Repeat those that were made while a node was down.",
	"follow":       "The progress of a standby is lost, so it compares all samples with its primary.",
	"ha":           "The elected replicas of HA pairs are lost, and are elected again.",
	"merge":        "The count of merges with another site is lost, so standbys compare their samples again.",
	"pushed":       "Pushed groups are lost until their next push. Their samples stay, and a backup has the groups.",
	"remote_write": "The backlog of outgoing remote write is lost, so destinations never get the samples that were still due.",
	"retention":    "The retention rules in force are lost. Those of the configuration are pending again.",
	"rules":        "Rule groups of the API and the state of alerts are lost. Rule files are loaded again, and a backup has the other groups.",
	"usage":        "Usage statistics are lost, and counting starts again.",
}

// LostStates returns the states that a recovery from this node's log would empty.
func LostStates(g *consensus.Group, reset string) []string {
	switch {
	case g.Empty():
		return g.States()
	case reset != "":
		return []string{reset}
	}
	return nil
}

// Losses describes what is lost with some states.
func Losses(states []string) (losses []string) {
	for _, state := range states {
		if text, ok := consequences[state]; ok {
			losses = append(losses, text)
		}
	}
	if slices.ContainsFunc(states, IsMirrored) {
		losses = append(losses, "Later backups follow this loss at once, and a standby after 24 hours. "+
			"Restore with --as-of and a time before the recovery, or promote the standby.")
	}
	return losses
}

// IsMirrored reports whether backups and standbys have a copy of a state.
func IsMirrored(state string) bool {
	return state == "alertmanager" || state == "pushed" || state == "rules"
}
