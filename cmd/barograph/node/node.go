package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/process/datadir"
	"github.com/barograph-db/barograph/cmd/barograph/process/gctuner"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/page"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/integrity"
)

// Node is one running process with one data directory.
type Node struct {
	cfg           Config
	options       config.Barograph // the settings at the start, with the flags applied
	fileAtStart   *config.File
	logger        *slog.Logger
	clock         *wallclock.Clock // has the cluster's time
	registry      prometheus.Registerer
	gatherer      prometheus.Gatherer
	monitor       *problems.Monitor
	sources       problems.Sources // what the monitor reads; only the goroutine that starts the components changes it
	storageProbe  storage.Probe
	raftPaused    atomic.Bool
	disk          *fitness.Disk  // equals cfg.disk
	directory     *datadir.Guard // lies below disk
	fitness       *fitness.Monitor
	metrics       *metrics
	memory        config.Memory
	discovery     *discover.Metrics
	follows       bool         // The configuration has barograph.follow, so role says whether the node belongs to a standby.
	role          standby.Role // if it follows
	duties        site.Duties
	limits        *limit.Limiter
	admission     *admission.Gate
	trust         *trust.Store // nil on a standalone node
	web           *webconfig.Store
	guard         *access.Guard
	retention     *retention.Keeper // has the retention in force, which may not be that of options
	page          http.Handler
	external      *url.URL // where the node is reached
	listeners     []net.Listener
	grpcListeners []net.Listener // of OTLP
	drain         *server.Drain  // how long a stop still waits for requests
	heads         *server.Budget
	bodies        *server.Bodies
	started       time.Time
	// maxConnections is the limit of each HTTP server.
	maxConnections int
	logs
	// alertmanager is nil without --alertmanager.config.file.
	alertmanager *alertmanager.Alertmanager

	// What a reload changes.
	reload         sync.Mutex     // one at a time
	hadUsers       atomic.Bool    // see usersFile
	accessDisabled atomic.Bool    // The last file without users had barograph.access.enabled set to false.
	scopes         *access.Scopes // guarded by reload
	requested      atomic.Uint64  // reloads that were not automatic
	collector      gctuner.Tuner
	file           atomic.Pointer[config.File]
	loaded         atomic.Pointer[time.Time]
	ruling         atomic.Pointer[ruling] // nil before the storage is open
	notifier       *notify.Notifier
	onReload       []func(*config.File)            // called with each new file; guarded by reload
	onRoleChange   []func(*config.File)            // see watchDuties; guarded by reload
	pairs          atomic.Pointer[dedup.Elections] // nil without HA deduplication, and before the storage is open
	membership     atomic.Pointer[member]          // nil on a standalone node, and before the storage is open
	scraper        atomic.Pointer[scrape.Scraper]  // nil before the storage is open
	standby        atomic.Pointer[standby.State]   // nil without barograph.follow, and before the storage is open
	site           atomic.Pointer[site.Site]       // nil before the storage is open

	tenure               upgrade.Tenure
	afterUnmarkedRelease bool // No release from 0.5.0 on was the last to use the data directory.
	hasOldData           bool // The data directory is from before protocol.Oldest, and this start converts it.
	expectsFiles         bool // see hasWrittenFiles

	cachedVersion protocol.Cached                   // at the start
	versioned     atomic.Pointer[upgrade.Cluster]   // nil before the Raft group is open
	finalizer     atomic.Pointer[upgrade.Finalizer] // nil before the node has joined its cluster

	handler     atomic.Pointer[mux]
	corruptions atomic.Int64
	replay      atomic.Pointer[api.WALReplay] // how far reading the log has come; nil before it began
	damages     chan integrity.Damage

	quitting context.Context
	quit     context.CancelFunc
}

// registry takes metrics and gives them back.
type registry interface {
	prometheus.Registerer
	prometheus.Gatherer
}

// New reads the configuration, takes the listen addresses and prepares a node. It starts nothing;
// Run has to follow, since it gives the addresses back.
func New(cfg Config) (*Node, error) { return newNode(cfg, prometheus.NewRegistry()) }

func newNode(cfg Config, reg registry) (_ *Node, err error) {
	if err := cfg.EnsureDefaults(); err != nil {
		return nil, err
	}
	if err := cfg.Validate(); err != nil && cfg.inherited == nil { // Only the web configuration file can have changed since then.
		return nil, err
	}
	discovery := discover.NewMetrics(reg)
	clock := wallclock.New(cfg.clock)
	alerts := notify.Options{Clock: clock, UserAgent: "Barograph/" + version.Version, Dial: cfg.dial(), Discovery: discovery, Logger: cfg.Logger, Registerer: reg}
	notifier, err := notify.New(alerts)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, logger: cfg.Logger, registry: reg, gatherer: reg, started: time.Now().UTC(), memory: cmp.Or(cfg.memory, config.ProcessMemory()), notifier: notifier,
		clock: clock, discovery: discovery, damages: make(chan integrity.Damage, maxDamages),
	}
	n.directory = datadir.NewGuard(cfg.disk, cfg.Storage.Path, n.exitReplaced)
	n.disk = fitness.NewDisk(n.directory, n.sendAlarms)
	n.cfg.disk = n.disk
	if err := n.readVersion(); err != nil {
		return nil, fmt.Errorf("--storage.path=%s: %w", cfg.Storage.Path, err)
	}
	n.retention = retention.New(retention.Options{FS: n.disk, Dir: cfg.Storage.Path, Cluster: cfg.Cluster.Name, Clock: clock, Logger: n.logger})
	n.scopes = access.LoadScopes(n.disk, cfg.Storage.Path)
	prepared, err := n.loadFile()
	loadErr := err
	if loadErr != nil && cfg.inherited != nil {
		prepared, err = n.prepare(cfg.inherited)
	}
	if err != nil {
		return nil, err
	}
	file := prepared.File
	n.fileAtStart = file
	n.options, n.follows = cfg.Override(file.Barograph), file.Follow() != nil
	n.options.Retention.Retention = cfg.RetentionSettings(file).WithDefaults()
	n.duties = site.PrimaryDuties
	if n.follows {
		if err := n.readRole(file.Follow()); err != nil {
			return nil, err
		}
	}
	if err := n.options.Validate(); err != nil {
		return nil, err
	}
	web := webconfig.Options{Path: cfg.Web.ConfigFile, Previous: cfg.inheritedWeb, Clock: clock, Logger: n.logger, Registerer: reg}
	if n.web, err = webconfig.Open(web); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			n.web.Close()
		}
	}()
	if n.page, err = page.Handler(); err != nil {
		return nil, err
	}
	n.metrics = newMetrics(n.registry)
	registerProcess(n.registry)
	if n.limits, err = limit.New(n.limitOptions(file), n.registry); err != nil {
		return nil, err
	}
	n.admission = admission.New(admission.Options{Window: cfg.window, MemoryScarce: n.limits.MemoryScarce, Registerer: n.registry})
	if err = n.openTrust(); err != nil {
		return nil, err
	}
	if n.listeners, err = server.Listen(cfg.network, "--web.listen-address", cfg.Web.ListenAddresses); err != nil {
		return nil, err
	}
	if n.grpcListeners, err = server.Listen(cfg.network, "--otlp.grpc.listen-address", cfg.OTLPAddresses); err != nil {
		for _, l := range n.listeners {
			l.Close()
		}
		return nil, err
	}
	n.drain = server.NewDrain(time.Duration(n.options.Web.DrainTimeout))
	n.heads = server.NewHeadBudget(n.memory.RequestBytes(), n.metrics.http)
	n.bodies = server.NewBodies(n.memory.RequestBytes(), time.Duration(n.options.Web.BodyTimeout), n.metrics.http)
	n.external = n.externalURL()
	n.logs = n.newLogs()
	n.monitor = problems.NewMonitor(problems.Options{
		Flags: &n.cfg.Flags, FS: cfg.disk, ExternalURL: n.external.String(), Memory: n.memory, Started: n.started, Clock: clock, Logger: n.logger, Registerer: reg,
		File: n.file.Load, Standby: n.standbyStatus, Upgrade: n.upgradeStatus, ContainerLimit: cfg.ContainerLimit, Retention: n.retention, Web: n.web, Trust: n.trust,
		Admission: n.admission, Discovery: discovery, HTTP: n.metrics.http, Limits: n.limits, Notifier: notifier, QueryLog: n.queryLog,
		Storage: &n.storageProbe, RaftPaused: &n.raftPaused, OmittedDeltas: n.metrics.omittedDeltas,
	})
	n.newFitness()
	n.newAlertmanager()
	n.quitting, n.quit = context.WithCancel(context.Background())
	n.cfg.LogFeatures(n.logger)
	n.openAccess(file)
	n.sources.Fitness, n.sources.Guard = n.fitness, n.guard
	n.monitor.Watch(n.sources)
	n.apply(prepared)
	if loadErr != nil {
		n.reportReloadFailure(loadErr, automatic)
	}
	n.logAudience()
	n.handler.Store(n.newMux(access.MainPort, n.waitingRoutes()))
	return n, nil
}

// Addresses that the node listens on.
func (n *Node) Addresses() []net.Addr {
	addrs := make([]net.Addr, len(n.listeners))
	for i, l := range n.listeners {
		addrs[i] = l.Addr()
	}
	return addrs
}

// Ready reports whether the node takes writes and queries.
func (n *Node) Ready() bool { return n.monitor.Phase() == problems.Serving }

// Run starts the parts, and stops them in the reverse order when ctx ends or one of them fails.
// The order of stopping is the promise: a request that was let in finds all that it needs.
func (n *Node) Run(ctx context.Context) error {
	defer func() { _ = n.disk.Close() }() // It only stops a goroutine.
	defer n.web.Close()
	defer n.startLogs()()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer n.quit()
	defer context.AfterFunc(n.quitting, func() { cancel(nil) })()

	// HTTP comes first and goes before the storage: health and metrics are to be seen while the log
	// is read, which may take seconds.
	n.maxConnections = server.ConnectionLimit(n.options.Web.MaxConnections, n.logger)
	srv, grpc := n.newServer(n.listeners, n.root(), false), n.newServer(n.grpcListeners, otlp.GRPC(n.root()), true)
	var serving sync.WaitGroup
	serving.Go(func() { srv.Run(cancel) })
	serving.Go(func() { grpc.Run(cancel) })
	n.logger.Info("Starting", "version", version.Info(), "build", version.BuildContext(), "node", n.cfg.Name, "data", n.cfg.Storage.Path)

	adapting, stopAdapting := context.WithCancel(ctx)
	defer stopAdapting()
	serving.Go(func() { n.collector.Run(adapting) })
	serving.Go(func() { n.monitor.Run(adapting) })
	serving.Go(func() { n.guard.Run(adapting) })
	serving.Go(func() { n.web.Run(adapting) })
	if n.cfg.AutoReload {
		serving.Go(func() { n.autoReload(adapting) })
	}
	if n.trust != nil {
		serving.Go(func() { n.trust.Run(adapting) })
	}

	servers := []*server.Server{srv, grpc}
	err := runComponents(ctx, n.logger, (&stack{Node: n, servers: servers}).components(), func() { n.monitor.Watch(n.sources) })
	stopAdapting()
	shutDown(servers) // Again, for the case that the storage did not open.
	serving.Wait()
	n.logger.Info("Stopped")
	if n.cfg.stopped != nil {
		n.cfg.stopped(n)
	}
	return err
}

// shutDown shuts servers down together, so that slow requests on one do not keep the clients of another from moving to other
// nodes. A gRPC client keeps its connection until it gets the GOAWAY frame that this sends.
func shutDown(servers []*server.Server) {
	var wg sync.WaitGroup
	for _, s := range servers {
		wg.Go(s.Shutdown)
	}
	wg.Wait()
}

func (n *Node) setPhase(p problems.Phase) {
	n.monitor.SetPhase(p)
	ready := 0.0
	if p == problems.Serving {
		ready = 1
	}
	n.metrics.ready.Set(ready)
}

func (n *Node) limitOptions(f *config.File) limit.Options {
	o := f.Barograph.Limits.Options()
	if fit := n.memory.ActiveSeries(); n.memory > 0 && (o.ActiveSeries < 0 || o.ActiveSeries > fit) {
		n.logger.Warn("barograph.limits.active_series allows more series than fit into the memory budget. It applies nevertheless, "+
			"so the node may run out of memory", "active_series", o.ActiveSeries, "ordinary_series_that_fit", fit)
	}
	n.memory.LimitWrites(&o)
	return o
}

// externalURL is where the node is reached.
func (n *Node) externalURL() *url.URL {
	if text := n.cfg.Web.ExternalURL; text != "" {
		u, _ := url.Parse(text) // Config.Validate has parsed it before.
		return u
	}
	u := &url.URL{Scheme: "http", Host: n.instance(), Path: n.cfg.Web.RoutePrefix}
	if n.web.TLS() {
		u.Scheme = "https"
	}
	return u
}

// instance is the instance label of the node's own series.
func (n *Node) instance() string {
	_, port, err := net.SplitHostPort(n.listeners[0].Addr().String())
	if err != nil {
		return n.cfg.Name
	}
	return net.JoinHostPort(n.cfg.Name, port)
}

// newServer returns a server with the node's web configuration.
func (n *Node) newServer(listeners []net.Listener, h http.Handler, grpc bool) *server.Server {
	opts := server.Options{GRPC: grpc, Drain: n.drain, Limits: n.options.Web.Limits(), WebConfig: n.web, Heads: n.heads, Metrics: n.metrics.http, Logger: n.logger}
	opts.Limits.MaxConnections = n.maxConnections
	return server.New(listeners, n.shedConnections(h), opts)
}
