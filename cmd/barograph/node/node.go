package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/version"
	"github.com/prometheus/exporter-toolkit/web"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/page"
	"github.com/barograph-db/barograph/cmd/barograph/server"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/wal"
)

// Node is one running process with one data directory.
type Node struct {
	cfg       Config
	options   config.Barograph // in force since the start: the file's, the command line's over them
	logger    *slog.Logger
	registry  registry
	metrics   *metrics
	memory    config.Memory
	discovery *discover.Metrics
	follows   bool        // The configuration has barograph.follow, so the node belongs to a copy unless that was promoted.
	role      follow.Role // if it follows
	copies    bool        // The node belongs to the copy of a region.
	limits    *limit.Limiter
	trust     *trust.Store // nil for a node by itself
	page      http.Handler
	external  *url.URL // where the node is reached
	listeners []net.Listener
	started   time.Time

	// What a reload changes.
	reload       sync.Mutex // one at a time
	collector    collector
	file         atomic.Pointer[config.File]
	loaded       atomic.Pointer[time.Time]
	reloadFailed atomic.Bool
	ruling       atomic.Pointer[ruling] // nil before the storage is open
	notifier     *notify.Notifier
	followers    []func(*config.File)            // are told of each file that is put in force, under reload
	pairs        atomic.Pointer[dedup.Elections] // nil where none are looked for, and before the storage is open
	cluster      atomic.Pointer[cluster.Cluster] // nil for a node by itself, and before the storage is open
	scraper      atomic.Pointer[scrape.Scraper]  // nil before the storage is open
	copied       atomic.Pointer[follow.State]    // how far this cluster is as a copy; nil if it does not follow, and before the storage is open

	phase       atomic.Int32
	troubles    troubles
	handler     atomic.Pointer[mux]
	corruptions atomic.Int64
	replay      atomic.Pointer[api.WALReplay] // how far reading the log has come; nil before it began
	logDamaged  atomic.Bool                   // it was found to be so at the start
	logTorn     atomic.Bool                   // its end was not whole then
	damages     chan storage.DamageInfo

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

func newNode(cfg Config, reg registry) (*Node, error) {
	if err := cfg.EnsureDefaults(); err != nil {
		return nil, err
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	figures := prometheus.NewRegistry()
	reg = &tellingRegistry{reg, figures}
	found := discover.NewMetrics(reg)
	telling := notify.Options{UserAgent: "Barograph/" + version.Version, Discovery: found, Logger: cfg.Logger, Registerer: reg}
	if cfg.network != nil {
		telling.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return cfg.network.Dial(ctx, addr) }
	}
	notifier, err := notify.New(telling)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, logger: cfg.Logger, registry: reg, started: time.Now().UTC(), memory: config.ProcessMemory(), notifier: notifier,
		discovery: found, damages: make(chan storage.DamageInfo, maxDamages),
	}
	n.troubles.init(reg, figures)
	file, alerting, err := n.loadFile()
	if err != nil {
		return nil, err
	}
	n.options, n.follows = cfg.Override(file.Barograph), file.Follow() != nil
	if n.follows {
		if n.role, err = follow.ReadRole(n.cfg.disk, n.rolePath()); err != nil {
			return nil, err
		}
		n.copies = n.role.Promoted == 0
	}
	if err := n.options.Validate(); err != nil {
		return nil, err
	}
	if err := web.Validate(cfg.Web.ConfigFile); err != nil {
		return nil, fmt.Errorf("--web.config.file=%s: %w", cfg.Web.ConfigFile, err)
	}
	if n.page, err = page.Handler(); err != nil {
		return nil, err
	}
	n.metrics = newMetrics(n.registry)
	registerProcess(n.registry)
	if n.limits, err = limit.New(n.limitOptions(file), n.registry); err != nil {
		return nil, err
	}
	if err = n.openTrust(); err != nil {
		return nil, err
	}
	if n.listeners, err = server.Listen(cfg.network, "--web.listen-address", cfg.Web.ListenAddresses); err != nil {
		return nil, err
	}
	n.external = n.externalURL()
	n.quitting, n.quit = context.WithCancel(context.Background())
	n.cfg.LogFeatures(n.logger)
	alerting()
	n.apply(file)
	n.handler.Store(newMux(n.waitingRoutes()))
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
func (n *Node) Ready() bool { return phase(n.phase.Load()) == serving }

// Run starts the parts, and stops them in the reverse order when ctx ends or one of them fails.
// The order of stopping is the promise: a request that was let in finds all that it needs.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer n.quit()
	defer context.AfterFunc(n.quitting, func() { cancel(nil) })()

	// HTTP comes first and goes before the storage: health and metrics are to be seen while the log
	// is read, which may take seconds.
	srv := n.newServer(n.listeners, n.root(), server.ConnectionLimit(n.options.Web.MaxConnections, n.logger))
	var serving sync.WaitGroup
	serving.Go(func() { srv.Run(cancel) })
	n.logger.Info("Starting", "version", version.Info(), "build", version.BuildContext(), "node", n.cfg.Name, "data", n.cfg.Storage.Path)

	adapting, stopAdapting := context.WithCancel(ctx)
	defer stopAdapting()
	serving.Go(func() { n.collector.run(adapting) })
	serving.Go(func() { n.watchProblems(adapting) })
	if n.trust != nil {
		serving.Go(func() { n.trust.Run(adapting) })
	}

	err := n.runStorage(ctx, srv)
	stopAdapting()
	srv.Shutdown() // Again, for the case that the storage did not open.
	serving.Wait()
	if err == nil {
		err = context.Cause(ctx)
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			err = nil
		}
	}
	n.logger.Info("Stopped")
	return err
}

// runStorage opens the storage, builds what stands on it, and serves until ctx ends.
func (n *Node) runStorage(ctx context.Context, srv *server.Server) (err error) {
	db, err := storage.Open(n.cfg.Storage.Path, n.storageOptions())
	if err != nil {
		return fmt.Errorf("--storage.path=%s: %w", n.cfg.Storage.Path, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := n.applyShardsFlag(db); err != nil {
		return err
	}
	if n.cfg.opened != nil {
		n.cfg.opened(db)
	}

	// Writes wait for the log, so it must be running before the first one is let in, and after the
	// last one has its answer.
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		if cause := context.Cause(ctx); err == nil && !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
			err = cause // of a part that has failed
		}
	}()
	dbCtx, stopDB := context.WithCancel(context.WithoutCancel(ctx))
	var dbErr error
	var dbDone sync.WaitGroup
	dbDone.Go(func() {
		dbErr = db.Run(dbCtx)
		cancel(dbErr) // It ends by itself only when it fails.
	})
	defer func() {
		stopDB()
		dbDone.Wait()
		err = errors.Join(err, dbErr)
	}()

	var others *member
	if n.cfg.Cluster.Name != "" {
		if others, err = n.openMember(db); err != nil {
			return err
		}
		n.troubles.member.Store(others)
	}
	if err := db.ForgetRestored(); err != nil { // Others are asked for what is missing, if there are any.
		return err
	}
	stack, err := n.build(db, others)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stack.engine.Close()) }()
	ruling, err := n.openRules(others, stack)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ruling.close()) }()
	stack.routes = append(stack.routes, n.roleRoutes(stack, others)...)
	if n.follows {
		state, _ := stack.copied(others)
		n.copied.Store(state)
		stack.parts = append(stack.parts, func(ctx context.Context) error { return n.watchRole(ctx, state) })
	}
	if others != nil {
		if err := others.newMover(stack.engine); err != nil {
			return err
		}
		stopCluster := n.join(ctx, cancel, others, stack)
		defer func() { err = errors.Join(err, stopCluster()) }()
		if ctx.Err() != nil {
			return nil
		}
	}

	// Elections are told and kept until the last write has its answer.
	electing, stopElecting := context.WithCancel(context.WithoutCancel(ctx))
	var elections sync.WaitGroup
	for _, part := range stack.parts {
		elections.Go(func() {
			if err := part(electing); err != nil {
				cancel(err)
			}
		})
	}
	defer elections.Wait()
	defer stopElecting()

	// Rules write too, and end before writes do.
	var evaluating sync.WaitGroup
	if !n.copies {
		evaluating.Go(func() {
			if err := ruling.run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	defer evaluating.Wait()

	self, err := newSelfScraper(n.registry, stack.appender, n.instance())
	if err != nil {
		return err
	}
	doors, err := n.openDoors(stack, others)
	if err != nil {
		cancel(err) // What runs already ends with it.
		return err
	}

	if stack.pushing != nil {
		n.troubles.gateway.Store(stack.pushing.gateway)
	}

	// The node's own metrics first, so that whoever sees it ready finds an answer.
	var scraping sync.WaitGroup
	for _, d := range doors {
		stack.routes = append(stack.routes, d.routes...)
		if d.run != nil {
			scraping.Go(func() {
				if err := d.run(ctx); err != nil {
					cancel(err)
				}
			})
		}
	}
	if *n.options.SelfScrape.Enabled && !n.copies {
		n.selfScrape(ctx, self)
		scraping.Go(func() { n.selfScrapeLoop(ctx, self) })
	}

	n.handler.Store(newMux(n.allowed(append(n.earlyRoutes(), stack.routes...))))
	n.setPhase(serving)
	n.logger.Info("Ready", "after", time.Since(n.started).Round(time.Millisecond))

	<-ctx.Done()

	// New writes are refused while the connections still stand, so that senders learn that they
	// should come back, and those let in are given time; then the listeners close.
	n.logger.Info("Stopping")
	n.setPhase(stopping)
	if !stack.writes.Close(time.Duration(n.options.Web.DrainTimeout)) {
		n.logger.Warn("Writes did not finish within the shutdown timeout; aborting them")
	}
	scraping.Wait()
	evaluating.Wait()
	srv.Shutdown()
	return nil
}

// join takes part in the cluster, and returns when the node has its place there, or ctx has ended.
func (n *Node) join(ctx context.Context, fail context.CancelCauseFunc, others *member, s *stack) (stop func() error) {
	others.serve(s.engine)
	n.serveTargets(others)
	early := n.waitingRoutes()
	for _, r := range others.cluster.Routes(n.cfg.Web.EnableAdminAPI) {
		early = append(early, route{r.Pattern, r.Handler})
		s.routes = append(s.routes, route{r.Pattern, r.Handler})
	}
	n.handler.Store(newMux(early))
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() {
		err := others.run(running, func() { close(ready) })
		if running.Err() == nil {
			fail(errors.Join(err, errors.New("the cluster service of this node stopped")))
		}
		done <- err
	}()
	select {
	case <-ready:
	case <-ctx.Done():
	}
	return func() error {
		others.stopWriting()
		end()
		return <-done
	}
}

func (n *Node) setPhase(p phase) {
	n.phase.Store(int32(p))
	ready := 0.0
	if p == serving {
		ready = 1
	}
	n.metrics.ready.Set(ready)
	signal(n.troubles.phased)
}

func (n *Node) storageOptions() storage.Options {
	mode, _ := wal.ParseMode(n.cfg.Storage.WALSync) // Config.Validate has parsed it before.
	o := storage.Options{
		FS:               n.cfg.disk,
		Registerer:       n.registry,
		Events:           n.storageEvents(),
		WALSync:          mode,
		WALSegmentBytes:  n.cfg.segment,
		Retention:        time.Duration(n.options.Retention.Time),
		RetentionBytes:   int64(n.options.Retention.Size),
		Tiers:            n.options.Retention.Tiers.Options(),
		MayFold:          n.mayFold,
		OutOfOrderWindow: time.Duration(n.cfg.Storage.OutOfOrderWindow),
		ClosedBytes:      n.cfg.ChunkMemory(n.memory),
	}
	n.memory.LimitStorage(&o)
	return o
}

func (n *Node) limitOptions(f *config.File) limit.Options {
	o := f.Barograph.Limits.Options()
	n.memory.LimitWrites(&o)
	return o
}

// stack is what stands on an open storage.
type stack struct {
	db       *storage.DB
	appender ingest.Appender
	intake   *intake.Intake // reads the bodies of all ways in
	pushing  *pushing       // once it is open
	arrivals *arrivals      // what comes to it
	alone    *alone         // what a single node agrees on with itself; nil in a cluster
	engine   *querier.Engine
	active   func() int // the number of series in the storage
	erase    eraser     // deletes samples on all nodes
	writes   *server.Gate
	routes   []route
	parts    []func(context.Context) error // what runs as long as writes are taken
}

// build puts the write path and the query path together.
func (n *Node) build(db *storage.DB, others *member) (*stack, error) {
	s := &stack{db: db, active: db.Active, erase: db.Delete, writes: &server.Gate{}}
	var store ingest.Store = db
	var forwarder ingest.Forwarder
	now := time.Now
	if others != nil {
		store, forwarder, now, s.erase = others.router, others.forwarder, others.cluster.Now, others.deleteSeries
	}
	n.openClock(others, s)
	future := time.Duration(n.options.Limits.FutureTolerance)
	if n.copies {
		future += clocksApart
	}
	elector, err := n.openElections(others, s)
	if err != nil {
		return nil, err
	}
	writer, err := ingest.NewWriter(store, ingest.Options{
		MaxFuture:          future,
		Now:                now,
		Retention:          n.options.Retention.Longest(),
		OutOfOrderWindow:   time.Duration(n.cfg.Storage.OutOfOrderWindow),
		StartTimestampZero: n.cfg.Feature("created-timestamp-zero-ingestion"),
		CacheEntries:       n.memory.CachedSeries(),
		Elector:            elector,
		Forwarder:          forwarder,
		Guard:              n.limits,
		Newest:             db.Newest,
		LabelRoom:          n.labelRoom(db, others),
		Registerer:         n.registry,
	})
	if err != nil {
		return nil, err
	}
	s.arrivals = newArrivals(n.cfg.Rules, n.registry)
	s.appender = s.arrivals.over(n.limits.Over(writer))

	opts := n.options.Query.Options()
	n.memory.LimitQueries(&opts)
	opts.Features = n.cfg.EnabledFeatures()
	opts.SubqueryStep = func() time.Duration { return time.Duration(n.file.Load().Global.EvaluationInterval) }
	opts.ActiveQueries = filepath.Join(n.cfg.Storage.Path, "active-queries")
	opts.Logger, opts.Registerer = n.logger, n.registry
	if others != nil {
		opts.Cluster, others.writer = others.querier(), writer
	}
	if s.engine, err = querier.New(db, opts); err != nil {
		return nil, err
	}
	asked := n.apiOptions(s.engine, db, others)
	asked.Regions = n.openRegions(s)
	asked.Admin.Delete = n.recorded(s, others)
	s.routes = append(s.routes, n.followable(s, others))
	queries, err := api.New(asked)
	if err != nil {
		return nil, errors.Join(err, s.engine.Close())
	}
	s.intake = intake.New(n.limits, n.registry)
	s.routes = append(s.routes, n.writeRoutes(s.intake, s.arrivals.outside(s.appender), s.writes)...)
	s.routes = append(s.routes, n.queryRoutes(queries)...)
	return s, nil
}

// externalURL is where the node is reached.
func (n *Node) externalURL() *url.URL {
	if text := n.cfg.Web.ExternalURL; text != "" {
		u, _ := url.Parse(text) // Config.Validate has parsed it before.
		return u
	}
	u := &url.URL{Scheme: "http", Host: n.instance(), Path: n.cfg.Web.RoutePrefix}
	if n.cfg.Web.ServesTLS() {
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

// selfScrapeLoop stores the node's own metrics once per interval until ctx ends.
func (n *Node) selfScrapeLoop(ctx context.Context, s *selfScraper) {
	for {
		select {
		case <-ctx.Done():
			if n.troubles.gauge.Close() { // Mark the series of problems stale; the remaining nodes report those that last.
				last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
				n.selfScrape(last, s)
				cancel()
			}
			return
		case <-time.After(time.Duration(n.file.Load().Barograph.SelfScrape.Interval)):
			n.selfScrape(ctx, s)
		}
	}
}

func (n *Node) selfScrape(ctx context.Context, s *selfScraper) {
	err := s.scrape(ctx, time.Now())
	if ctx.Err() != nil {
		return
	}
	n.metrics.selfScrapes.Inc()
	if err != nil {
		n.metrics.selfScrapeFailures.Inc()
		n.logger.Warn("Could not store this node's own metrics", "err", err)
	}
}

// labelRoom returns a function that says how much of the memory for labels is left. others is nil on a single node.
func (n *Node) labelRoom(db *storage.DB, others *member) func() int64 {
	return func() int64 {
		room := n.memory.LabelBytes() - db.LabelBytes()
		if others != nil {
			room -= others.router.LabelBytes()
		}
		return room
	}
}

// newServer returns a server with the node's web configuration.
func (n *Node) newServer(listeners []net.Listener, h http.Handler, maxConnections int) *server.Server {
	opts := server.Options{Web: n.options.Web, WebConfigFile: n.cfg.Web.ConfigFile, Metrics: n.metrics.http, Logger: n.logger}
	opts.Web.MaxConnections = maxConnections
	return server.New(listeners, h, opts)
}
