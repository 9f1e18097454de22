package upgrade

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// ConfirmVariable is the environment variable with which an operator accepts an upgrade that can't be rolled back. It is not a
// flag, so that the same manifest still starts the previous release. Its value is the release that it is meant for, so that a
// forgotten one confirms no later upgrade.
const ConfirmVariable = "BAROGRAPH_CONFIRM_UPGRADE"

// A Start describes a node before it has changed its data directory.
type Start struct {
	// Saved is the version in the directory.
	Saved protocol.Cached
	// HasIdentity is set if a node has run on the directory, and RanStandalone if that has the state of a standalone node.
	HasIdentity, RanStandalone bool
	// HasPlacement is set if the directory has the placement of a cluster, and HasChecksum if that file has a checksum.
	HasPlacement, HasChecksum bool

	// Cluster is --cluster.name, Manual is --cluster.finalize=manual, and Detach is --cluster.detach.
	Cluster        string
	Manual, Detach bool
	// Confirmed is the value of ConfirmVariable.
	Confirmed string
}

// Version returns the version with which the node starts. If that is not Saved, the caller must save it before the node writes
// anything else. The error says why the node must not start, and what to do.
func (s Start) Version() (protocol.Cached, error) {
	// The file of the version may be deleted, and the oldest releases write none. But only a finalized 0.8.0 writes checksums.
	if s.Saved.Version >= protocol.Oldest || s.HasChecksum {
		return s.Saved, nil
	}

	// A member that is started without its cluster's name may just have lost its flags.
	hasJoined := s.HasPlacement || s.Saved.Cluster != ""
	isMember := hasJoined && (s.Cluster != "" || !s.RanStandalone)
	if s.Cluster != "" && !isMember && s.Saved.Version == 0 {
		return s.Saved, nil // It is new, and learns the version from its cluster.
	}

	wantsWayBack := s.HasIdentity && (s.Manual || s.Detach)
	if (isMember || wantsWayBack) && s.Confirmed != protocol.Release(protocol.Current) {
		return protocol.Cached{}, s.refusal(isMember)
	}
	return s.Saved.Raised(s.Cluster), nil
}

func (s Start) refusal(isMember bool) error {
	oldest, current := protocol.Release(protocol.Oldest), protocol.Release(protocol.Current)
	state := "has no record of a finalized upgrade to " + oldest
	if s.Saved.Version != 0 {
		state = fmt.Sprintf("is in the formats of release %s, and no upgrade to %s has been finalized", protocol.Release(s.Saved.Version), oldest)
	}

	ways := "upgrade to %s and run `barograph cluster finalize` first, or start this node with the environment variable %s=%s"
	if isMember {
		ways = "upgrade all nodes to %s and run `barograph cluster finalize` first, or stop all nodes and then start each with " +
			"the environment variable %s=%s"
	}
	ways = fmt.Sprintf(ways, oldest, ConfirmVariable, current)
	if s.Confirmed != "" {
		ways += fmt.Sprintf(" (it is now %q)", s.Confirmed)
	}
	return fmt.Errorf("the data directory %s. Nothing was changed. Either %s. Neither can be rolled back to a release before %s",
		state, ways, oldest)
}

// OldClusterError returns the error with which a new node exits, because the cluster of these nodes is below protocol.Oldest.
func OldClusterError(names string, isAdmitted bool) error {
	remove := ""
	if isAdmitted {
		remove = ", or run `barograph cluster remove` for it, since they have admitted it"
	}
	return fmt.Errorf("this node is new, and the cluster of %s has not finalized an upgrade to release %s. Start this node with "+
		"the release of the others%s. Then either upgrade all nodes to %[2]s and run `barograph cluster finalize` first, or stop all "+
		"nodes and then start each with the environment variable %[4]s=%s",
		names, protocol.Release(protocol.Oldest), remove, ConfirmVariable, protocol.Release(protocol.Current))
}
