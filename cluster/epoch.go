package cluster

import (
	"context"

	"github.com/barograph-db/barograph/cluster/placement"
)

// EpochAfter returns a committed epoch that is higher than the given one. If there is none yet, it commits one that changes
// nothing else, which needs a quorum of voters.
func (c *Cluster) EpochAfter(ctx context.Context, epoch uint64) (uint64, error) {
	if current := c.epoch(); current > epoch {
		return current, nil
	}

	// If this node's copy of the Raft state is behind, its proposal is refused, and change tries again.
	err := c.change(ctx, func(p *placement.Placement) (*placement.Placement, error) {
		if p.Epoch > epoch {
			return p, nil
		}
		return p.Renumber(), nil
	})
	return epoch + 1, err
}
