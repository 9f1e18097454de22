package node

import (
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage"
)

// newClusterShards returns the number of shards of a cluster that this node bootstraps.
func (n *Node) newClusterShards(db *storage.DB) int {
	if shards := n.cfg.Cluster.Shards; shards > 0 {
		return shards
	}
	return 1 << db.ShardBits()
}

// applyShardsFlag applies --cluster.shards to the data directory. It fails if the directory is fixed at fewer shards.
func (n *Node) applyShardsFlag(db *storage.DB) error {
	shards := n.cfg.Cluster.Shards
	if shards == 0 {
		return nil
	}
	bits, _ := placement.BitsFor(shards) // Config.Validate has checked it.
	if db.ShardBits() >= bits {
		return nil
	}
	err := db.SetShardBits(bits)
	if errors.Is(err, storage.ErrShardsFixed) {
		err = fmt.Errorf("%w. Leave out the flag, or start a new cluster with empty directories and import this one: barograph import DIRECTORY", err)
	}
	if err != nil {
		return fmt.Errorf("--cluster.shards=%d: %w", shards, err)
	}
	return nil
}
