package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// While the disk is full or stalled, writes to the log wait, and so does Raft. If a follower waits, the other nodes are still a
// quorum. But a leader would continue to send heartbeats and commit nothing (https://github.com/hashicorp/raft/issues/503). So
// such a node falls silent: it closes its connections to other nodes and accepts no new ones, and they elect another leader.
// When its disk works again, Raft notices the new leader.

const (
	// stallGrace is how long a write to the log may wait for space before the node falls silent.
	stallGrace = time.Second
	// commitTimeout is how long an entry of the leader may stay uncommitted, for any reason, before the node falls silent.
	commitTimeout = 5 * time.Minute
)

// silence has the reasons for which a node is silent.
type silence struct {
	waiting bool // The log waits for disk space.
	full    bool // It has done so for stallGrace.
	stalled bool // See Group.SetStalled.
	overdue int  // the number of entries that have been pending for commitTimeout
}

func (s silence) silent() bool { return s.full || s.stuck() }

func (s silence) stuck() bool { return s.stalled || s.overdue > 0 }

// changeSilence changes the reasons, and closes all connections if the node is silent then.
func (g *Group) changeSilence(change func(*silence)) {
	l := g.layer
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.mu.silence)
	if l.mu.silence.silent() {
		l.breakLocked()
	}

	stuck := l.mu.silence.stuck()
	if g.stuck.Swap(stuck) != stuck {
		poke(g.news)
	}
}

// stall is called when writes to the log begin to wait for space, and when they continue.
func (g *Group) stall(waiting bool, err error) {
	g.changeSilence(func(s *silence) { s.waiting, s.full = waiting, false })
	if g.opts.Paused != nil {
		g.opts.Paused.Store(waiting)
	}
	if !waiting {
		g.metrics.waiting.Set(0)
		g.opts.Logger.Info("Disk space is available again; the Raft log continues")
		return
	}

	g.metrics.waiting.Set(1)
	g.opts.Logger.Error("Disk full: the Raft log is paused until space is available, and this node can't be the leader", "err", err)
	time.AfterFunc(stallGrace, func() {
		g.changeSilence(func(s *silence) { s.full = s.waiting })
	})
}

// SetStalled takes this node out of the group while its disk is stalled.
func (g *Group) SetStalled(stalled bool) {
	g.changeSilence(func(s *silence) { s.stalled = stalled })
}

// Stuck reports whether this node is stalled, or leads but can't commit an entry. It knows no leader then.
func (g *Group) Stuck() bool { return g.stuck.Load() }

// awaitCommit waits for an entry that this node has appended as the leader.
func (g *Group) awaitCommit(entry raft.Future) error {
	timeout := time.AfterFunc(commitTimeout, func() {
		g.changeSilence(func(s *silence) { s.overdue++ })
		g.opts.Logger.Error("A Raft entry has not been committed in time, so this node gives up the leadership. Check the disks of the voters",
			"timeout", commitTimeout)
	})
	err := entry.Error()
	if !timeout.Stop() {
		g.changeSilence(func(s *silence) { s.overdue-- })
	}
	return err
}

// TransferLeadership passes the leadership from this node to another voter.
func (g *Group) TransferLeadership(ctx context.Context, to Server) error {
	err := g.ask(ctx, func(r *raft.Raft) error {
		return r.LeadershipTransferToServer(serverID(to.ID), address(to)).Error()
	})
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", to.ID, notLeading(err))
	}
	return nil
}
