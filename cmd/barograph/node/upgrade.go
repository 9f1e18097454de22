package node

import (
	"context"
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
)

const (
	// tenureFile is deleted by every release when it opens its storage. A node reads it before that and writes it again
	// afterwards, so it is there only if no other release has run in between.
	tenureFile = "build/tenure"
	// markerFile is deleted only by releases up to 0.4.0. It always names 0.5.0, because the previous release takes any other number
	// for an upgrade from 0.4.0, and would report that samples may have been dropped.
	markerFile = storage.MarkerPrefix + "release"
)

// readVersion refuses a data directory that is too new or too old. It runs before anything is written to it.
func (n *Node) readVersion() (err error) {
	fs, dir, flags := n.cfg.disk, n.cfg.Storage.Path, &n.cfg.Cluster
	start := cluster.DescribeStart(fs, dir)
	if start.Saved, err = protocol.ReadCached(fs, dir); err != nil {
		return err
	}
	start.RanStandalone = n.ranStandalone()
	start.Cluster, start.Confirmed = flags.Name, flags.ConfirmUpgrade
	start.Manual, start.Detach = flags.Finalize == config.FinalizeManually, flags.Detach
	if n.cachedVersion, err = start.Version(); err != nil {
		return err
	}

	n.hasOldData = start.HasIdentity && n.cachedVersion.Version != start.Saved.Version
	n.tenure = upgrade.ReadTenure(fs, fs.PathJoin(dir, tenureFile), n.cfg.release())
	n.afterUnmarkedRelease = upgrade.ReadTenure(fs, fs.PathJoin(dir, markerFile), n.marker().Protocol).FirstStart
	return nil
}

// saveRaisedVersion keeps releases before protocol.Oldest out of a data directory that is about to get newer formats. If the disk is
// full, the Finalizer saves the version later.
func (n *Node) saveRaisedVersion() error {
	if n.cachedVersion.Former == nil {
		return nil
	}
	if n.hasOldData {
		n.logger.Warn("Converting the data directory of an old release, which can't open it afterwards",
			"oldest_release", protocol.Release(protocol.Oldest))
	}
	if err := n.cachedVersion.Save(n.cfg.disk, n.cfg.Storage.Path); err != nil {
		return fmt.Errorf("record the version of the data directory: %w", err)
	}
	return nil
}

// assumeSnapshotVersion gives a snapshot without a version that of this release. It may be in the formats of any release up to this
// one, so no rollback can be offered.
func (s *stack) assumeSnapshotVersion() error {
	restored, err := s.db.Restored()
	isSnapshot := err != nil || !restored.IsZero()
	if !isSnapshot || s.cachedVersion.OfFiles().Version != 0 {
		return nil
	}

	s.cachedVersion = protocol.Cached{Version: s.cfg.release(), Former: &protocol.Cached{}}
	if err := s.cachedVersion.Save(s.cfg.disk, s.cfg.Storage.Path); err != nil {
		return fmt.Errorf("record the version of the snapshot: %w", err)
	}
	return nil
}

// hasWrittenFiles reports whether a release from 0.8.0 on has run on the data directory, in the same cluster or standalone. Those write
// horizon, repair.json and pushed-groups even if there is nothing to record, so a missing one has been lost.
func (n *Node) hasWrittenFiles() bool {
	version := n.cachedVersion.OfFiles().For(n.cfg.Cluster.Name)
	return version >= protocol.Release080 || version != 0 && !n.tenure.FirstStart
}

// marker returns the content of markerFile.
func (n *Node) marker() upgrade.Tenure {
	return upgrade.Tenure{Protocol: protocol.Release050, Since: n.tenure.Since}
}

func (n *Node) saveTenure() error {
	fs, dir := n.cfg.disk, n.cfg.Storage.Path
	if err := n.marker().Save(fs, fs.PathJoin(dir, markerFile)); err != nil {
		return err
	}
	return n.tenure.Save(fs, fs.PathJoin(dir, tenureFile))
}

// gate returns a function that reports whether a protocol version is in force. It works before the Raft group is open.
func (n *Node) gate(version uint8) func() bool {
	return func() bool {
		if c := n.versioned.Load(); c != nil {
			return (*c).AllSupport(version)
		}
		return version <= n.cachedVersion.For(n.cfg.Cluster.Name)
	}
}

// standaloneVersion returns the version that a standalone node starts with. A new one has no release to go back to.
func (s *stack) standaloneVersion(created bool) uint8 {
	if created && s.origin() != cluster.Inherited {
		return s.cfg.release()
	}
	if s.guard.IsDetached() || s.guard.Cluster() != "" { // Its data is in the formats of its former cluster.
		return s.cachedVersion.Version
	}
	return s.cachedVersion.For("")
}

// runFinalizer follows the last upgrade, and finalizes it.
func (s *stack) runFinalizer(c *scope) error {
	if err := s.saveTenure(); err != nil {
		s.logger.Warn("Could not record when this release was first started; the next start counts instead", "err", err)
	}

	versioned := *s.versioned.Load()
	opts := upgrade.Options{
		Cluster: versioned, Name: s.cfg.Cluster.Name, Manual: s.cfg.Cluster.Finalize == config.FinalizeManually,
		Protocol: s.cfg.release(), RollbackSteps: func() []string { return config.RollbackSteps(&s.cfg.Flags, s.file.Load()) },
		Dir: s.cfg.Storage.Path, FS: s.cfg.disk, Cached: s.cachedVersion, Tenure: s.tenure, Clock: s.clock, Logger: s.logger,
	}
	if s.member != nil {
		opts.Nodes = s.member.cluster.Releases
		opts.Ping = s.member.cluster.Ping
	}
	finalizer := upgrade.New(opts)
	s.finalizer.Store(finalizer)
	c.run(finalizer.Run)

	finalize := func(ctx context.Context, _ *http.Request) error { return finalizer.Finalize(ctx) }
	s.routes = append(s.routes, route{"POST /api/v1/cluster/finalize", cluster.Change(s.cfg.Web.EnableAdminAPI, finalize)})
	return nil
}

// upgradeStatus returns the state of the last upgrade, or nil before the node has joined its cluster.
func (n *Node) upgradeStatus() *upgrade.Status {
	if finalizer := n.finalizer.Load(); finalizer != nil {
		return new(finalizer.Status())
	}
	return nil
}
