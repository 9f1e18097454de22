package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// SetServers changes the servers of the group to the wanted ones, one at a time, and returns when that is done or ctx
// is. Only the leader can do it. If the leader itself is to be demoted, it transfers the leadership and returns
// ErrNotLeader, and the next leader must continue. SetServers may be repeated at any time. Servers that are already in
// the group keep the address with which they were added.
func (g *Group) SetServers(ctx context.Context, want []Server) error {
	if err := validServers(want); err != nil {
		return fmt.Errorf("set servers: %w", err)
	}
	want = slices.SortedFunc(slices.Values(want), byID)
	select {
	case g.setting <- struct{}{}:
		defer func() { <-g.setting }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for {
		if !g.Leading() {
			return fmt.Errorf("set servers: %w", ErrNotLeader)
		}
		v := g.look(ctx, want)
		c := v.next(want)
		switch c.kind {
		case nothing:
			return nil
		case wait:
			if !backoff.Sleep(ctx, g.opts.HeartbeatTimeout/10) { // New nodes are not ready before their promotion.
				return fmt.Errorf("set servers: %s: %w", c, context.Cause(ctx))
			}
		case resign:
			return fmt.Errorf("set servers: %w", g.resign(ctx, want, &v))
		default:
			g.opts.Logger.Info("Changing the members of the Raft group", "change", c.String())
			if err := g.ask(ctx, func(r *raft.Raft) error { return perform(r, c, v.changed) }); err != nil {
				return fmt.Errorf("set servers: %s: %w", c, notLeading(err))
			}
			g.metrics.changes.Inc()
		}
	}
}

// look returns the view for the next change. If that change affects the voters, look asks the present and the wanted
// voters for their progress, and those that do not answer within HeartbeatTimeout count as silent. Non-voters have no
// effect on the quorum, so they are added and removed without asking anybody.
func (g *Group) look(ctx context.Context, want []Server) view {
	v := view{self: g.opts.ID, applied: map[placement.NodeID]uint64{}}
	v.changed = g.fsm.elected.Load() // First, so that perform notices a change that happens meanwhile.
	v.now = g.Servers()
	if r := g.raft.Load(); r != nil {
		v.committed = r.CommitIndex()
		v.applied[v.self] = r.AppliedIndex()
	}
	if c := v.next(want); c.kind == nothing || c.kind == addNonvoter || c.kind == remove && !c.server.Voter {
		return v
	}
	voters := slices.DeleteFunc(slices.Clone(v.now), func(s Server) bool {
		wanted, _ := find(want, s.ID)
		return !s.Voter && !wanted.Voter
	})
	ctx, cancel := context.WithTimeout(ctx, g.opts.HeartbeatTimeout)
	defer cancel()
	g.askAll(ctx, voters, func(s Server, p reach) { v.applied[s.ID] = p.applied })
	return v
}

// perform makes a change, unless the configuration has changed since the decision.
func perform(r *raft.Raft, c change, index uint64) error {
	id := serverID(c.server.ID)
	switch c.kind {
	case promote:
		return r.AddVoter(id, address(c.server), index, ioTimeout).Error()
	case addNonvoter:
		return r.AddNonvoter(id, address(c.server), index, ioTimeout).Error()
	case demote:
		return r.DemoteVoter(id, index, ioTimeout).Error()
	}
	return r.RemoveServer(id, index, ioTimeout).Error()
}

// resign transfers the leadership to the voter with the longest log that remains a voter.
func (g *Group) resign(ctx context.Context, want []Server, v *view) error {
	var to Server
	for _, w := range want {
		s, ok := find(v.now, w.ID)
		applied, answers := v.applied[w.ID]
		if ok && s.Voter && w.Voter && answers && (to.ID == placement.NodeID{} || applied > v.applied[to.ID]) {
			to = s
		}
	}
	if to.ID == (placement.NodeID{}) {
		return errors.New("transfer leadership: none of the new voters answers")
	}
	if err := g.TransferLeadership(ctx, to); err != nil {
		return err
	}
	return fmt.Errorf("%w any more: leadership was transferred to %s", ErrNotLeader, to.ID)
}

func notLeading(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}
