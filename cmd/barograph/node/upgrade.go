package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
)

// readVersion refuses a data directory of a later release before anything is written to it.
func (s *stack) readVersion(*scope) (err error) {
	if s.cachedVersion, err = protocol.ReadCached(s.cfg.disk, s.cfg.Storage.Path); err != nil {
		return fmt.Errorf("--storage.path=%s: %w", s.cfg.Storage.Path, err)
	}
	s.tenure = upgrade.ReadTenure(s.cfg.disk, s.tenurePath(), cmp.Or(s.cfg.protocol, protocol.Current))
	return nil
}

func (n *Node) tenurePath() string {
	return n.cfg.disk.PathJoin(n.cfg.Storage.Path, storage.MarkerPrefix+"release")
}

// gate returns a function that reports whether a protocol version is in force. It works before the Raft group is open.
func (n *Node) gate(version uint8) func() bool {
	return func() bool {
		if c := n.versioned.Load(); c != nil {
			return (*c).AllSupport(version)
		}
		name := n.cfg.Cluster.Name
		return version <= n.cachedVersion.For(name) || name == "" && version <= protocol.Inferred
	}
}

// standaloneVersion returns the version that a standalone node starts with. A new one has no release to go back to.
func (s *stack) standaloneVersion(created bool) uint8 {
	if created && s.origin() != cluster.Inherited && !s.cfg.actsAsEarlierRelease() {
		return protocol.Current
	}
	return s.cachedVersion.For("")
}

// runFinalizer follows the last upgrade, and finalizes it.
func (s *stack) runFinalizer(c *scope) error {
	if err := s.tenure.Save(s.cfg.disk, s.tenurePath()); err != nil {
		s.logger.Warn("Could not record when this release was first started; the next start counts instead", "err", err)
	}
	if s.cfg.actsAsEarlierRelease() {
		return nil
	}
	opts := upgrade.Options{
		Cluster: *s.versioned.Load(), Name: s.cfg.Cluster.Name, Manual: s.cfg.Cluster.Finalize == config.FinalizeManually,
		RollbackSteps: s.rollbackSteps,
		Dir:           s.cfg.Storage.Path, FS: s.cfg.disk, Cached: s.cachedVersion, Tenure: s.tenure, Logger: s.logger,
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
