package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
)

// windowsProtocol is the version of the protocol between nodes by which a node says that it reads windows.
const windowsProtocol = 5

// mayDownsample reports whether days may be downsampled: all nodes of a cluster must be able to read them.
func (n *Node) mayDownsample() bool {
	return n.cfg.Cluster.Name == "" || n.clusterSupports(windowsProtocol)
}

// clusterSupports reports whether the node has joined its cluster, and all nodes support a protocol version.
func (n *Node) clusterSupports(version uint8) bool {
	c := n.cluster()
	return c != nil && c.AllSupport(version)
}

// deltasProtocol is the version by which a node says that it knows deltas and packed start timestamps.
const deltasProtocol = 8

// allKnowDeltas returns storage.Options.MayPackStarts. Other components ask the storage, which keeps the result across restarts.
func (n *Node) allKnowDeltas() func() bool {
	if n.cfg.Cluster.Name == "" {
		return nil
	}
	return func() bool { return n.clusterSupports(deltasProtocol) }
}

// downsample returns the admin API's function that downsamples all days that are due.
func downsample(db *storage.DB) func(context.Context, bool) error {
	return func(ctx context.Context, rewrite bool) (err error) {
		if rewrite {
			err = db.PackStarts(ctx)
		}
		if err == nil {
			err = db.Downsample(ctx)
		}
		if errors.Is(err, storage.ErrNoWindows) {
			return fmt.Errorf("%w: not all nodes are known to run a release that can read downsampled data; upgrade them, and try again", api.ErrRefused)
		}
		return err
	}
}
