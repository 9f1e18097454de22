package share

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// reportMethod asks a node for its Report.
const reportMethod = "push.Report"

// KeepGroups announces that this node accepts pushes from now on, so that it gets a share of the groups.
func (s *Sharing) KeepGroups() {
	s.mu.Lock()
	s.mu.keepsGroups = true
	s.mu.Unlock()
	s.Update()
}

// Keepers returns the nodes that keep groups.
func (s *Sharing) Keepers() []Node { return s.groups.Load().Nodes() }

// witnesses returns the other living nodes that accept pushes. Those that are draining keep no groups, but know who does.
func (s *Sharing) witnesses() (ids []placement.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	statuses, _ := s.statusesLocked()
	for id, status := range statuses {
		if status.Groups && id != s.peers.Self() {
			ids = append(ids, id)
		}
	}
	return ids
}

// GroupOwner returns the owner of the group with this hash, or false if no node keeps groups.
func (s *Sharing) GroupOwner(hash uint64) (placement.NodeID, bool) {
	return s.groups.Load().Owner(hash)
}

// OwnsGroup reports whether this node owns the group with this hash, and whether all nodes agree on the owners. After a pause
// of the process they may not.
func (s *Sharing) OwnsGroup(hash uint64) (mine, agreed bool) {
	now := time.Now()
	owner, ok := s.GroupOwner(hash)
	return ok && owner == s.peers.Self(), s.groups.Load().Agreed(now) && !s.pauses.Within(Pause, now)
}

// Fence returns the fence of this node's groups.
func (s *Sharing) Fence() *Fence { return s.fence }

// SeesMajority reports whether this node saw most of the cluster at the last update.
func (s *Sharing) SeesMajority() bool { return s.majority.Load() }

// PausedWithin reports whether a pause of the process ended less than d ago.
func (s *Sharing) PausedWithin(d time.Duration) bool { return s.pauses.Within(d, time.Now()) }

func (s *Sharing) serveReport(context.Context, rpc.Identity, []byte) ([]byte, error) {
	return s.fence.Report().Append(nil), nil
}

func (s *Sharing) askReport(ctx context.Context, node placement.NodeID) (Report, error) {
	response, err := s.peers.Call(ctx, node, reportMethod, nil)
	switch {
	case rpc.CodeOf(err) == rpc.NotFound:
		return Report{}, ErrNoReports
	case err != nil:
		return Report{}, err
	}
	return DecodeReport(response)
}

// OtherIDs returns the IDs of the nodes, except for self.
func OtherIDs(nodes []Node, self placement.NodeID) (ids []placement.NodeID) {
	for _, n := range nodes {
		if n.ID != self {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
