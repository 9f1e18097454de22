package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/process/datadir"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

// snapshot creates a snapshot of this node's storage, and adds its description, its coverage, its version and the catalog.
func (s *stack) snapshot(ctx context.Context, skipHead bool) (string, error) {
	c, err := s.readCatalog(ctx)
	if err != nil { // A snapshot must be possible without a Raft quorum, too.
		s.logger.Warn("The snapshot has only the rule groups, pushed groups and metadata that this node knows", "err", err)
		c = s.knownGroups()
		if err := s.completeCatalog(c, s.db.Metadata(ctx)); err != nil {
			return "", err
		}
	}
	about, lacks := s.describeSnapshot(), s.snapshotCoverage()
	if skipHead {
		lacks.Replica = lacks.Replica.Merge(s.headCoverage())
	}
	return s.db.Snapshot(ctx, skipHead, func(dir string) error {
		p := s.peers.Placement() // A shard may have moved away meanwhile.
		about.Shards = slices.DeleteFunc(about.Shards, func(shard int) bool { return !p.HoldsComplete(series.Shard(shard), s.peers.Self()) })

		// The version names no cluster, so it counts for a standalone node too. A new cluster takes it from the node with the samples.
		version := protocol.Cached{Version: (*s.versioned.Load()).Version()}
		return errors.Join(version.Save(s.cfg.disk, dir), lacks.Save(s.cfg.disk, dir), catalog.WriteSnapshot(s.cfg.disk, dir, about, c))
	})
}

// snapshotCoverage returns what a snapshot would lack at the moment.
func (s *stack) snapshotCoverage() catalog.SnapshotCoverage {
	lacks := catalog.CoverageOfSnapshot(s.retainedCoverage())
	if s.member != nil {
		lacks.Replica = lacks.Replica.Merge(s.member.replicas.LostSamples())
	}
	return lacks
}

// headCoverage returns what a snapshot without the head lacks. Whoever restores it may not know how it was taken.
func (s *stack) headCoverage() coverage.Coverage {
	head := s.db.Stats(0).Head
	if head.MinTime > head.MaxTime {
		return coverage.Coverage{}
	}
	return coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Mint: head.MinTime, Maxt: head.MaxTime})
}

func (s *stack) describeSnapshot() *catalog.Snapshot {
	p, self := s.peers.Placement(), s.peers.Self()
	about := &catalog.Snapshot{
		ClusterID: s.clusterID(), ClusterName: s.cfg.Cluster.Name, NodeID: self.String(), NodeName: s.cfg.Name,
		Time: s.clock.Now().UTC(), ShardCount: len(p.Shards), Shards: catalog.Shards{},
	}
	for shard := range p.Shards {
		if p.HoldsComplete(series.Shard(shard), self) {
			about.Shards = append(about.Shards, shard)
		}
	}
	if m := s.member; m != nil {
		about.CatchingUp = m.cluster.Completeness().Lacks(completeness.Snapshot, self)
	}
	return about
}

// inheritSnapshotLoss has a standalone node report the loss of the snapshot on which it starts for the first time. A new cluster
// would forget that loss, so it refuses such a snapshot.
func (s *stack) inheritSnapshotLoss() error {
	inCluster := s.cfg.Cluster.Name != ""
	if inCluster && datadir.HasIdentity(s.cfg.disk, s.cfg.Storage.Path) { // It is rolled back, and repair takes care of that.
		return nil
	}

	if s.snapshotLacksSamples() {
		if err := s.db.InheritLoss(); err != nil {
			return fmt.Errorf("record that the snapshot lacks samples: %w", err)
		}
	}
	if inCluster && s.db.Loss() == integrity.SnapshotIncomplete {
		return fmt.Errorf("--storage.path=%s: a cluster can't start on a snapshot that lacks samples or files. Start the node on an empty directory, "+
			"and add the snapshot with barograph import, which says what is missing", s.cfg.Storage.Path)
	}
	return nil
}

func (s *stack) snapshotLacksSamples() bool {
	fs, dir := s.cfg.disk, s.cfg.Storage.Path
	if s.db.Created() && s.db.Loss() == integrity.NoLoss { // The copy of a snapshot may lack its whole store.
		_, err := fs.Stat(fs.PathJoin(dir, catalog.SnapshotFile))
		return err == nil
	}
	if s.db.Loss() != integrity.SnapshotRestored {
		return false
	}
	if name := s.missingSnapshotFile(); name != "" {
		s.logger.Error("The snapshot in the data directory lacks a file; copy the whole snapshot again", "file", name)
		return true
	}

	lacks, err := catalog.ReadSnapshotCoverage(fs, dir)
	return err != nil || lacks != nil && lacks.HasLoss() // A corrupt file may hide a loss.
}

// missingSnapshotFile returns the name of a file that the snapshot in the data directory has had, but lacks, or "".
func (s *stack) missingSnapshotFile() string {
	fs, dir := s.cfg.disk, s.cfg.Storage.Path
	exists := func(name string) bool {
		_, err := fs.Stat(fs.PathJoin(dir, name))
		return err == nil
	}

	// Only snapshots with a version are sure to have these files, and a node that has replaced just its store gets none of them.
	isWhole := exists(catalog.SnapshotFile) || !datadir.HasIdentity(fs, dir)
	if !isWhole || s.cachedVersion.OfFiles().Version == 0 {
		return ""
	}
	for _, name := range []string{catalog.FileName, catalog.CoverageFile} {
		if !exists(name) {
			return name
		}
	}
	return ""
}

// restoreSnapshot finishes the start on a snapshot directory, if that is what the data directory is.
func (s *stack) restoreSnapshot(c *scope, importer *bulk.CatalogImporter) error {
	origin := s.catalogs.Origin()
	// A promoted standby has everything from its primary, and a member of the snapshot's own cluster from the other nodes.
	if s.role.Promoted != 0 || s.member != nil && origin.ClusterID() == s.clusterID() {
		return origin.Discard()
	}
	s.sources.Snapshot = origin
	c.run(func(ctx context.Context) error {
		origin.Restore(ctx, importer)
		return nil
	})
	return nil
}
