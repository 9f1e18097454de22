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

// adoptShards gives the data directory the shards of the cluster that the node has joined. A directory drops only
// whole shards of its own, so with fewer of them moves would free no disk space. adoptShards must be called before the
// node copies any shard.
func (r *member) adoptShards() {
	p, logger := r.cluster.Placement(), r.node.logger
	if flag := r.node.cfg.Cluster.Shards; flag != 0 && flag != len(p.Shards) {
		logger.Warn("Ignoring --cluster.shards: the number of shards of an existing cluster can't be changed",
			"flag", flag, "shards", len(p.Shards))
	}
	err := r.db.SetShardBits(max(p.Bits, storage.DefaultShardBits))
	if bits := r.db.ShardBits(); err != nil && bits < p.Bits {
		logger.Warn("The data directory has fewer shards than the cluster, so shards that move away may free no disk space. "+
			"If other nodes have replicas of all its shards, stop the node, remove store/ and wal/, and start it to copy them again",
			"directory", 1<<bits, "shards", len(p.Shards), "err", err)
	}
}
