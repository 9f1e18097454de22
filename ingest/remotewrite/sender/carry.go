package sender

import (
	"context"
	"encoding/json"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// carryTimeout bounds one attempt to commit the cursor of a former standalone node.
const carryTimeout = 10 * time.Second

// Carry gives a new cluster the progress that this node had made when it was standalone, unless the cluster has its own. It
// retries, and returns false if ctx has ended first.
func (s *Sender) Carry(ctx context.Context, former *Progress) bool {
	next := feed.Checkpointed{Number: 1, Checkpoint: inCluster(former.Cursor(), s.opts.Peers.Self())}
	for len(next.Checkpoint) > 0 && s.opts.State.Cursor().Number == 0 {
		attempt, cancel := context.WithTimeout(ctx, carryTimeout)
		err := s.opts.State.Commit(attempt, s.opts.Peers.Propose, next)
		cancel()
		if err == nil {
			break
		}
		s.opts.Logger.Warn("Could not hand the progress of remote write over to the cluster; retrying", "err", err)
		if !backoff.Sleep(ctx, time.Second) {
			return false
		}
	}
	return true
}

// inCluster returns the checkpoint of a standalone node with its stamp under the ID that the node has in its cluster.
func inCluster(cursor feed.Checkpointed, self placement.NodeID) json.RawMessage {
	c := checkpointOf(cursor)
	stamp, ok := c.Stamps[placement.NodeID{}]
	if !ok {
		return cursor.Checkpoint
	}
	c.Stamps = feed.Stamps{self: stamp}
	return durable.Encode(c)
}
