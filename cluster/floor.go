package cluster

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// DescribeStart returns what this package's files in a data directory say about its age. It changes nothing.
func DescribeStart(fs vfs.FS, dir string) upgrade.Start {
	_, identityErr := fs.Stat(fs.PathJoin(dir, identityFile))
	data, placementErr := durable.Read(fs, fs.PathJoin(dir, placementFile), maxPlacementFileBytes)
	return upgrade.Start{HasIdentity: identityErr == nil, HasPlacement: placementErr == nil, HasChecksum: hasChecksum(data)}
}

// mayBeTooOld reports whether the cluster may be below protocol.Oldest. Only a new node can be in doubt, since upgrade.Start has
// checked the data directories of the others. It must not take part then, since it would write what its peers can't read.
func (c *Cluster) mayBeTooOld() bool {
	if c.knowsVersion || c.group.Version() >= protocol.Oldest {
		return false
	}

	// If all nodes run this release, they were stopped for the upgrade, and their leader is about to commit the version.
	return slices.ContainsFunc(c.pool.Members(), func(m gossip.Member) bool {
		return m.State == gossip.Alive && m.Protocol < c.opts.Protocol
	})
}

// tooOld returns an error if the cluster seems to be below protocol.Oldest. That can be wrong for a moment, while gossip arrives or
// Raft restores a snapshot.
func (c *Cluster) tooOld() error {
	if !c.mayBeTooOld() {
		return nil
	}

	var older []string
	var unreachable, upgraded bool
	for _, m := range c.seen(c.pool.Members(), nil) {
		switch {
		case !m.alive || m.ID == c.Self():
		case m.protocol >= c.opts.Protocol:
			upgraded = upgraded || m.clusterID != placement.NodeID{}
		default:
			older = append(older, m.Name)
			unreachable = unreachable || m.protocol < protocol.Oldest
		}
	}

	// Release 0.8.0 adds this node, and its Raft log then has had any version before that placement. Earlier ones can't even connect.
	// But one of them may just have been forgotten in a cluster that was upgraded.
	isPlaced := false
	if p := c.register.get().placement; p != nil {
		_, isPlaced = p.Node(c.Self())
	}
	if !isPlaced && (!unreachable || upgraded) {
		return nil
	}
	slices.Sort(older)
	return upgrade.OldClusterError(strings.Join(older, ", "), isPlaced)
}
