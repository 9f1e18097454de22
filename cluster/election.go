package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// A Raft follower checks its last contact with the leader on a random timer, so it misses a dead one only after up to three
// heartbeat timeouts. Until then it rejects all candidates, so an election waits for the slowest follower that it needs.
//
// Gossip knows of a death sooner, but may be wrong. So it decides nothing: it only makes the followers check more often, and one
// that still hears from the leader stays a follower. They take turns, since two that became candidates together would split the vote.

// contactCheckTurn is the time between the checks of two followers. It covers a request for a vote on a new connection, and the
// 100 ms by which two nodes usually differ in noticing a death.
const contactCheckTurn = 200 * time.Millisecond

// watchLeader checks the last contact with the leader in this node's turns while gossip considers it dead, until ctx is done.
func (c *Cluster) watchLeader(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.Changed()
		if wait, suspected := c.untilContactCheck(); suspected {
			backoff.Sleep(ctx, wait)
			c.group.CheckLastContact()
			continue
		}

		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// untilContactCheck returns the time until this node's next turn, or false if it has no reason to check early.
func (c *Cluster) untilContactCheck() (wait time.Duration, suspected bool) {
	id, led := c.Leader()
	leader, known := c.member(id)
	if !led || !known || leader.State == gossip.Alive {
		return 0, false
	}

	// If nodes are short of CPU, the leader's messages may merely be late or unread, and an election would add to the load.
	if c.pool.IsDelayed() {
		return 0, false
	}

	followers := slices.DeleteFunc(c.group.Servers(), func(s consensus.Server) bool { return !s.Voter || s.ID == id })
	rank := slices.IndexFunc(followers, func(s consensus.Server) bool { return s.ID == c.Self() })
	if rank < 0 {
		return 0, false
	}
	return untilTurn(time.Since(leader.Since), rank, len(followers)), true
}

// untilTurn returns the time until the next turn of one of several followers, whose rounds began some time ago.
func untilTurn(elapsed time.Duration, rank, followers int) time.Duration {
	round := time.Duration(followers) * contactCheckTurn
	offset := time.Duration(rank) * contactCheckTurn
	return round - (elapsed+round-offset)%round
}

// errLeaderDead ends a request to a former leader.
var errLeaderDead = errors.New("the leader has died")

// untilReplaced returns a context that ends once both Raft and gossip have given up on a leader. One that is only deposed, or only
// cut off from gossip, can still answer. The caller must call stop.
func (c *Cluster) untilReplaced(ctx context.Context, leader placement.NodeID) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			changed := c.Changed()
			current, _ := c.Leader()
			if m, known := c.member(leader); known && m.State == gossip.Dead && current != leader {
				cancel(errLeaderDead)
			}

			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}
