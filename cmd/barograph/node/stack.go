package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/detach"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/process/datadir"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/dashboards"
	"github.com/barograph-db/barograph/cmd/barograph/web/overview"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/wal"
)

// stack is everything that a node builds on its storage. Each component fills in some fields for the later ones.
type stack struct {
	*Node
	servers []*server.Server // of the main port and of gRPC

	guard      *detach.Guard
	db         *storage.DB
	lastLoss   *losses.Latest
	states     states
	peers      peers.Peers       // member.cluster or standalone
	member     *member           // nil on a standalone node
	standalone *peers.Standalone // nil in a cluster
	settings   *vote.Board

	appender    ingest.Appender          // for the node's own samples
	clients     ingest.Appender          // for the samples that clients send
	intake      *intake.Intake           // reads the bodies of all write requests
	relabeling  func() *relabeling.Rules // returns those in force
	arrivals    *arrivals
	meter       *overview.Meter
	writes      server.Gate
	pushPort    *push.Port
	pushFile    *grouping.File // the lists of pushed groups of a standalone node
	engine      *querier.Engine
	allTargets  api.Targets
	dashboards  *dashboards.Library
	regions     *regions.Regions
	replication *standby.Cluster
	changes     *feed.Reporter
	source      *source.Source // serves the changes to standbys; nil on a standby
	refusals    *site.Refusals // nil unless the site is active
	imports     *bulk.Cluster
	merger      *merge.Merger
	catalogs    *catalog.Cluster
	backup      *backup.Backup // nil on a standby
	sender      *sender.Sender // nil on a standby
	remoteWrite *sender.Manager
	erase       eraser       // deletes samples on all nodes
	deleting    atomic.Int64 // counts the deletions that this node has begun, and has yet to record

	recordingStandby sync.Mutex // held while hadStandbyFile is written

	routes     []route
	background []func(context.Context) error // runs until the last write has its response
}

// components returns the parts of a node in the order in which they start. That order makes one promise: a request that was
// let in finds everything that it needs.
func (s *stack) components() []component {
	list := []component{
		{name: "configuration", start: s.awaitUsers},
		{name: "data directory", start: s.checkDataDirectory},
		{name: "membership", start: s.checkMembership},
		{name: "disk checks", start: s.runFitness},
		{name: "alarms", start: s.runAlarms},
		{name: "storage", start: s.openStorage},
		{name: "access control", start: s.recordUsers},
		{name: "scopes", start: s.recordScopes},
		{name: "peers", start: s.openPeers},
		{name: "shared settings", start: s.openSettings},
		// These register their RPC methods, so they are built before the node joins its cluster.
		{name: "write path", start: s.openWritePath},
		{name: "query path", start: s.openQueryPath},
		{name: "retention rules", start: s.openRetention},
		{name: "replication", start: s.openReplication},
		{name: "chunk imports", start: s.openBulk},
		{name: "catalog", start: s.openCatalog},
		{name: "rules", start: s.openRules},
		{name: "merging", start: s.openMerger},
		{name: "Alertmanager", start: s.openAlertmanager},
		{name: "backup", start: s.openBackup},
		{name: "remote write", start: s.openRemoteWrite},
		{name: "site", start: s.openSite},
		{name: "web UI", start: s.openUI},

		{name: "cluster", start: s.join},
		{name: "retention", start: s.runGeneralRetention},
		{name: "background work", start: s.runBackground},
		{name: "upgrade", start: s.runFinalizer},
		// The servers run from the first moment. They stop after the last write, and before anything that requests use.
		{name: "HTTP server", start: s.shutDownServerOnStop},
		// Before anything is written or sent, since another site may have become the primary.
		{name: "other sites", start: s.runSite, producer: true},
		// Before everything that writes samples, so that a new destination gets the first ones.
		{name: "outgoing samples", start: s.runRemoteWrite, producer: true},
	}
	if s.duties.Mirrors { // Its region is its only source of samples.
		list = append(list, component{name: "standby", start: s.runStandby, producer: true})
	} else {
		list = append(list,
			component{name: "rule evaluation", start: s.runRules, producer: true},
			component{name: "notifications", start: s.runAlertmanager, producer: true},
			component{name: "pushes", start: s.runPushes, producer: true},
			// After pushes, since a scrape job may name the push port.
			component{name: "scraping", start: s.runScraping, producer: true},
			component{name: "OTLP", start: s.openOTLP},
			// After rules and pushes, since a backup has their groups.
			component{name: "backup rounds", start: s.runBackup, producer: true},
			// Before the API, so that a client that sees the node ready can query its metrics.
			component{name: "self-scrape", start: s.runSelfScrape, producer: true},
		)
	}
	return append(list, component{name: "API", start: s.serve})
}

func (s *stack) checkDataDirectory(*scope) error {
	if err := datadir.Check(s.cfg.disk, s.cfg.Storage.Path); err != nil {
		return fmt.Errorf("--storage.path=%s: %w", s.cfg.Storage.Path, err)
	}
	return nil
}

func (s *stack) openStorage(c *scope) (err error) {
	previousVerdict := losses.VerdictTime(s.cfg.disk, s.cfg.Storage.Path)
	s.db, err = storage.OpenContext(c.shutdown, s.cfg.Storage.Path, s.storageOptions())
	if errors.Is(err, context.Canceled) {
		return errInterrupted
	}
	if err != nil {
		return fmt.Errorf("--storage.path=%s: %w", s.cfg.Storage.Path, err)
	}
	c.onStop(s.directory.Release)
	c.onStop(s.db.Close)

	// This follows the storage, so that it changes nothing in a directory that is refused or in use.
	if err := datadir.MakePrivate(s.cfg.disk, s.cfg.Storage.Path); err != nil {
		s.logger.Warn("Could not remove other users' access to the data directory's files", "err", err)
	}

	if err := s.directory.Pin("store", "wal"); err != nil {
		return err
	}
	c.run(s.directory.Run)
	s.sources.Store = s.db
	if err := s.assumeSnapshotVersion(); err != nil {
		return err
	}

	s.lastLoss = losses.OpenLatest(s.cfg.disk, s.cfg.Storage.Path, s.logger)
	if err := s.inheritSnapshotLoss(); err != nil {
		return err
	}
	if s.cfg.Cluster.Name == "" {
		s.lastLoss.ObserveStandalone(previousVerdict, s.clock.Now())
		if len(s.db.LostParts()) > 0 {
			s.lastLoss.Notice(s.clock.Now())
		}
	}

	// The storage stops last, but the components that stop before it may be waiting for a flush.
	context.AfterFunc(c.shutdown, s.db.Interrupt)
	s.retention.Open(s.db)
	c.onStop(s.retention.Close)
	if err := s.applyShardsFlag(s.db); err != nil {
		return err
	}
	if s.cfg.opened != nil {
		s.cfg.opened(s.db)
	}
	var failure error // It is reported even if it happens during the shutdown.
	c.run(func(ctx context.Context) error {
		failure = s.db.Run(ctx)
		return failure
	})
	c.onStop(func() error { return failure })
	return nil
}

func (n *Node) storageOptions() storage.Options {
	mode, _ := wal.ParseMode(n.cfg.Storage.WALSync) // Config.Validate has parsed it before.
	o := storage.Options{
		FS:               n.cfg.disk,
		Registerer:       n.registry,
		Probe:            &n.storageProbe,
		Events:           n.storageEvents(),
		Locked:           n.saveRaisedVersion,
		Clock:            n.clock,
		WALSync:          mode,
		WALSegmentBytes:  n.cfg.segment,
		Retention:        time.Duration(config.UnlimitedRetention), // until the Keeper has seen the data
		OpenTables:       server.TableLimit(),
		MayDrop:          n.mayDrop,
		OutOfOrderWindow: time.Duration(n.cfg.Storage.OutOfOrderWindow),
		ClosedBytes:      n.cfg.ChunkMemory(n.memory),
		SummaryBytes:     n.memory.SummaryBytes(n.options.Query.Options().MaxBytes),
	}
	n.memory.LimitStorage(&o)
	return o
}

// openPeers restores the replicated states. It starts nothing.
func (s *stack) openPeers(c *scope) error {
	if err := s.checkStandaloneStates(); err != nil {
		return err
	}

	id, created, err := cluster.Identity(s.cfg.disk, s.cfg.Storage.Path, s.origin())
	if err != nil {
		return err
	}
	s.expectsFiles = !created && s.hasWrittenFiles()
	s.states = newStates()
	s.states.merge.Clock = s.clock
	if s.cfg.seedStates != nil {
		s.cfg.seedStates(s.states)
	}
	raftFolder := "raft"
	if s.cfg.Cluster.Name == "" {
		raftFolder = standaloneDir
		if err := s.guard.Save(); err != nil {
			return err
		}
		if s.standalone, err = s.openStandalone(id, s.states, s.standaloneVersion(created), s.registry, &s.raftPaused); err != nil {
			return err
		}
		c.onStop(s.standalone.Close)
		s.recordStandaloneStates()
		if err := s.openStandaloneRecovery(); err != nil {
			return err
		}
		s.peers = s.standalone
		s.versioned.Store(new(upgrade.Cluster(s.standalone)))
	} else {
		if s.member, err = s.openMember(id, created); err != nil {
			return err
		}
		s.peers = s.member.cluster
		s.versioned.Store(new(upgrade.Cluster(s.member.cluster)))
		s.retention.Announce(s.member.cluster)
		s.sources.Member = *s.member.watched()
		s.monitor.Watch(s.sources) // The next step may take long.

		if err := s.recordMembership(c.shutdown); err != nil { // The disk may be full.
			s.logger.Warn("Could not record that this node is a member of its cluster; the next start tries again", "err", err)
		}
	}
	if err := s.directory.Pin(raftFolder); err != nil {
		return err
	}
	s.sources.Raft = (*s.versioned.Load()).Group()
	return s.db.ForgetRestored() // In a cluster, repair has been scheduled for what a snapshot lacks.
}

// origin returns the origin that a new ID of this node gets.
func (s *stack) origin() cluster.Origin {
	restored, err := s.db.Restored()
	if err != nil || !restored.IsZero() || hasSamples(s.db) || s.cfg.createAs020 {
		return cluster.Inherited
	}
	return cluster.Release040
}

func hasSamples(db *storage.DB) bool { return db.Active() > 0 || len(db.Stats(0).Parts) > 0 }

// clusterUUID returns the ID of the cluster, which is that of the node if it is standalone. It is known once the node has joined.
func (s *stack) clusterUUID() placement.NodeID {
	if s.member == nil {
		return s.peers.Self()
	}
	return s.member.cluster.ID()
}

// clusterID returns clusterUUID as text.
func (s *stack) clusterID() string { return s.clusterUUID().String() }

// join returns when the node has its place in its cluster.
func (s *stack) join(c *scope) error {
	m := s.member
	s.routes = append(s.routes, s.acknowledgeLossRoute())
	if m == nil {
		c.run(s.standalone.Run)
		return nil
	}
	if err := m.serve(s.engine); err != nil {
		return err
	}
	early := s.waitingRoutes()
	for _, r := range m.cluster.Routes(s.cfg.Web.EnableAdminAPI) {
		early = append(early, route{r.Pattern, r.Handler})
		s.routes = append(s.routes, route{r.Pattern, r.Handler})
	}
	s.handler.Store(s.newMux(access.MainPort, early))
	running, leave := context.WithCancel(context.WithoutCancel(c.ctx))
	done := make(chan error, 1)
	go func() {
		err := m.run(running, s.monitor)
		if running.Err() == nil {
			c.fail(errors.Join(errors.New("the cluster service of this node stopped"), err))
		}
		done <- err
	}()
	c.onStop(func() error {
		m.writes.StopWriting()
		leave()
		return <-done
	})
	select {
	case <-m.replicas.Joined():
	case <-c.shutdown.Done():
	}
	if c.shutdown.Err() != nil {
		return errInterrupted
	}
	return nil
}

func (s *stack) runBackground(c *scope) error {
	for _, task := range s.background {
		c.run(task)
	}
	return nil
}

func (s *stack) shutDownServerOnStop(c *scope) error {
	c.onStop(func() error {
		shutDown(s.servers)
		return nil
	})
	return nil
}

// serve mounts all routes, and makes the node ready.
func (s *stack) serve(c *scope) error {
	s.handler.Store(s.newMux(access.MainPort, s.allowed(append(s.earlyRoutes(), s.routes...))))
	s.setPhase(problems.Serving)
	s.logger.Info("Ready", "after", time.Since(s.started).Round(time.Millisecond))
	// New writes are rejected while the connections are still open, so that senders know that they should retry.
	c.onStop(func() error {
		s.logger.Info("Stopping")
		s.setPhase(problems.Stopping)
		if !s.writes.Close(s.drain.Remaining()) {
			s.logger.Warn("Writes did not finish within the shutdown timeout; aborting them")
		}
		return nil
	})
	return nil
}
