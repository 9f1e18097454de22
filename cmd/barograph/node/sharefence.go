package node

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/share"
)

// reportMethod asks a node for its share.Report.
const reportMethod = "push.Report"

func (s *sharing) newFence() *share.Fence {
	c := s.member.cluster
	return share.NewFence(share.FenceOptions{
		Self: c.Self(), Applied: c.Applied, Ask: s.askReport, Majority: s.majority.Load,
		Keepers: func() []share.Node { return s.groups.Load().Nodes() },
	})
}

func (s *sharing) serveReports(calls peers.Peers) {
	calls.Handle(rpc.Method{Name: reportMethod, MaxMessage: 1 << 10}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
		return s.fence.Report().Append(nil), nil
	}))
}

func (s *sharing) askReport(ctx context.Context, node placement.NodeID) (share.Report, error) {
	response, err := s.member.cluster.Call(ctx, node, reportMethod, nil)
	switch {
	case rpc.CodeOf(err) == rpc.NotFound:
		return share.Report{}, share.ErrNoReports
	case err != nil:
		return share.Report{}, err
	}
	return share.DecodeReport(response)
}

// owns reports whether this node is the owner of the group with this hash.
func (s *sharing) owns(hash uint64) bool {
	owner, ok := s.groups.Load().Owner(hash)
	return ok && owner == s.member.cluster.Self()
}

// keeps reports whether this node keeps the group with this hash, and whether all nodes agree on the owners. After a pause
// of the process they may not: nodes of older releases say so only by gossip.
func (s *sharing) keeps(hash uint64) (mine, agreed bool) {
	now := time.Now()
	return s.owns(hash), s.groups.Load().Agreed(now) && !s.pauses.Within(share.Pause, now)
}
