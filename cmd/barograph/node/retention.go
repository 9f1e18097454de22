package node

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/durable"
)

// newDataFile says that storage.tsdb.retention may shorten the retention, because neither this node nor its cluster has data of a
// release that ignored that key. A node learns this only when it has joined, but needs its retention before. The file has the name of
// the cluster.
const newDataFile = "new-data"

func (n *Node) newDataPath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, newDataFile) }

// markedNew reports whether the data directory has newDataFile for this cluster.
func (n *Node) markedNew() bool {
	text, err := durable.Read(n.cfg.disk, n.newDataPath(), 1<<10)
	return err == nil && string(text) == n.cfg.Cluster.Name
}

// confirmRetention starts the node again if it has assumed the wrong origin of its data, and that changes its retention.
func (s *stack) confirmRetention(*scope) error {
	isNew := min(cluster.OriginOf(s.peers.Self()), cluster.OriginOf(s.clusterUUID())) >= cluster.Release040
	s.monitor.SetNewData(isNew)
	wanted := s.cfg.Retention(s.file.Load(), isNew)
	if wanted == s.options.Retention.Retention || isNew == s.markedNew() {
		return nil
	}
	if !isNew {
		if err := s.cfg.disk.Remove(s.newDataPath()); err != nil {
			return fmt.Errorf("storage.tsdb.retention must not apply to this cluster: %w", err)
		}
	} else if err := durable.Replace(s.cfg.disk, s.newDataPath(), []byte(s.cfg.Cluster.Name)); err != nil {
		s.logger.Error("Could not apply storage.tsdb.retention; the next start tries again", "err", err)
		return nil
	}
	s.logger.Info("Starting this node again with another retention, because of storage.tsdb.retention", "retention", wanted)
	return ErrRestart
}
