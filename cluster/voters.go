package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
)

const (
	// votersTimeout is how long a new node waits for the Raft voters. Promotions take a few seconds. If they take longer,
	// the group has lost its leader, or the leader sees other nodes alive than this one does; writes and queries need
	// neither.
	votersTimeout = time.Minute
	// votersInterval is the interval between checks, since nothing signals a change of the Raft configuration.
	votersInterval = 50 * time.Millisecond
)

// waitingForVoters is what Waits says meanwhile.
const waitingForVoters = "waiting for the leader to appoint the Raft voters"

// wantedServers returns the Raft servers after the leader's next change. They equal now if no change is due.
func (c *Cluster) wantedServers(now []consensus.Server, a agreed, members []member) []consensus.Server {
	var candidates []consensus.Candidate
	for _, m := range members {
		i := slices.IndexFunc(now, func(s consensus.Server) bool { return s.ID == m.ID })
		if i < 0 && !(m.alive && m.mayBeOf(a.clusterID)) {
			continue
		}
		if _, placed := a.placement.Node(m.ID); !m.alive && !placed {
			continue
		}
		candidate := consensus.Candidate{ID: m.ID, Addr: m.addr, Zone: m.Zone, Alive: m.alive}
		if i >= 0 {
			candidate.Addr = now[i].Addr
		}
		if !m.alive {
			candidate.DeadFor = time.Since(m.since)
		}
		candidates = append(candidates, candidate)
	}
	return consensus.Voters(now, candidates, maxVoters, c.Hold())
}

// appoint adds and removes Raft servers and voters as needed. A removed node keeps its vote until another node has it.
func (c *Cluster) appoint(ctx context.Context, a agreed, members []member) {
	now := c.group.Servers()
	want := c.wantedServers(now, a, members)
	if slices.Equal(now, want) {
		return
	}
	if err := c.group.SetServers(ctx, want); err != nil && ctx.Err() == nil {
		c.opts.Logger.Warn("Could not change the members of the Raft group; retrying", "want", want, "err", err)
	}
}

// votersAppointed reports whether, in this node's view, no promotion or demotion is due.
func (c *Cluster) votersAppointed() bool {
	a, now := c.latest(), c.group.Servers()
	want := c.wantedServers(now, a, c.seen(c.pool.Members(), a.placement))
	return len(now) > 0 && slices.Equal(voters(now), voters(want))
}

func voters(servers []consensus.Server) []consensus.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s consensus.Server) bool { return !s.Voter })
}

// awaitVoters returns when the Raft group has all the voters that it should have. Voters are promoted one at a time, so
// three new nodes have two voters for a moment, and would lose their quorum for good with the disk of either.
func (c *Cluster) awaitVoters(ctx context.Context) error {
	c.awaitsVoters.Store(true)
	defer c.awaitsVoters.Store(false)
	timeout, tick := time.NewTimer(votersTimeout), time.NewTicker(votersInterval)
	defer timeout.Stop()
	defer tick.Stop()
	for !c.votersAppointed() {
		select {
		case <-tick.C:
		case <-timeout.C:
			c.opts.Logger.Warn("The Raft voters have not all been appointed; continuing without them. See `barograph cluster status`", "waited", votersTimeout)
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
