package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
)

const (
	// trial is how long all nodes run a release before the upgrade is finalized automatically.
	trial = 24 * time.Hour
	// minUptime is how long a node must have been running before it does that. Its clock may be wrong at first, and it may have
	// spent the trial unable to start.
	minUptime = 10 * time.Minute
)

// Status says whether the last upgrade can still be undone.
type Status struct {
	// Version is the oldest release that can run on the data.
	Version string `json:"version"`
	// Finalized is set if that is the release of this node. The remaining fields are empty then.
	Finalized bool `json:"finalized"`
	// WaitingFor has the names of the nodes that are down, or run an earlier release.
	WaitingFor []string `json:"waitingFor,omitempty"`
	// Manual is set if any node has --cluster.finalize=manual.
	Manual bool `json:"manual,omitempty"`
	// FinalizesAt is the time of the automatic finalization, if one is scheduled.
	FinalizesAt time.Time `json:"finalizesAt,omitzero"`
	// RollbackSteps has a sentence for each setting that must be changed before the earlier release is started.
	RollbackSteps []string `json:"rollbackSteps,omitempty"`
}

// String describes the status, without the steps.
func (s Status) String() string {
	if s.Finalized {
		return fmt.Sprintf("The data needs release %s or later.", s.Version)
	}

	text := fmt.Sprintf("The upgrade is not finalized, so you can still roll back to %s. ", s.Version)
	switch {
	case len(s.WaitingFor) > 0:
		return text + fmt.Sprintf("Finalizing waits for nodes that are down or not upgraded: %s.", strings.Join(s.WaitingFor, ", "))
	case s.Manual:
		return text + "It is not finalized automatically, because of --cluster.finalize=manual."
	}
	return text + fmt.Sprintf("It will be finalized at %s.", s.FinalizesAt.Format("2006-01-02 15:04 UTC"))
}

// Node is a node that must run a release before the upgrade to it is finalized.
type Node struct {
	ID   placement.NodeID
	Name string
	// Protocol is the highest version that the node has announced; 0 if unknown.
	Protocol uint8
	Alive    bool
}

// announcement is what a node publishes until the upgrade is finalized.
type announcement struct {
	// Since is when the node was upgraded or, if that is later, when it last saw another node that was not.
	Since  time.Time `json:"since"`
	Manual bool      `json:"manual,omitempty"`
	Steps  []string  `json:"steps,omitempty"`
}

// situation is what the status of an upgrade that is not finalized depends on.
type situation struct {
	version       uint8 // in force
	target        uint8 // of this release
	nodes         []Node
	announcements map[placement.NodeID]announcement
	started       time.Time // of this process
}

func (s situation) status() Status {
	status := Status{Version: protocol.Release(s.version)}
	due := s.started.Add(minUptime)
	nodesByStep := map[string][]string{}
	for _, n := range s.nodes {
		a, announced := s.announcements[n.ID]
		upgraded := announced && n.Protocol >= s.target
		if !upgraded || !n.Alive {
			status.WaitingFor = append(status.WaitingFor, n.Name)
		}
		if !upgraded {
			continue
		}

		status.Manual = status.Manual || a.Manual
		if end := a.Since.Add(trial); end.After(due) {
			due = end
		}
		for _, step := range a.Steps {
			nodesByStep[step] = append(nodesByStep[step], n.Name)
		}
	}

	slices.Sort(status.WaitingFor)
	if len(status.WaitingFor) == 0 && !status.Manual {
		status.FinalizesAt = due.UTC()
	}
	for _, step := range slices.Sorted(maps.Keys(nodesByStep)) {
		if names := nodesByStep[step]; len(names) < len(s.nodes) {
			slices.Sort(names)
			step = fmt.Sprintf("On %s: %s", strings.Join(names, ", "), step)
		}
		status.RollbackSteps = append(status.RollbackSteps, step)
	}
	return status
}
