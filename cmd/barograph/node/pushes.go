package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// runPushes accepts pushes as a Pushgateway does: on the main port, and on a port of their own.
func (s *stack) runPushes(c *scope) error {
	var target *push.PortTarget // It is set before the gateway is used.
	opts := push.Options{
		Appender: s.appender, Intake: s.intake, Lists: s.pushFile, Gate: s.admission,
		Select: lastSamples(s.engine), Temporary: querier.Passes, Metadata: s.engine.Metadata, Logger: s.logger, Registerer: s.registry,
		RegexLimits: s.engine.RegexLimits(), Paused: s.pushesPaused, ListsTurns: s.gate(protocol.ListedTurns), MarkPuts: s.duties.Pairs,
		JobIsGone: func() bool { return target.JobIsGone() },
		AllowPartial: func(ctx context.Context) context.Context {
			return coverage.Begin(ctx, coverage.PartialQuery)
		},
		Account: func(ctx context.Context) push.Account {
			_, account := s.engine.Account(ctx)
			return account
		},
	}
	var shared *push.Cluster
	if s.member != nil {
		shared = s.member.pushes
		shared.Configure(&opts)
	}
	gateway, err := push.New(opts, s.file.Load().Barograph.Push.Settings())
	if err != nil {
		return err
	}
	gateway.Relabel(s.relabeling(), s.file.Load().ReceiveRules())
	target = push.NewPortTarget(push.PortTargetOptions{Lists: opts.Lists, Targets: s.jobTargets, See: gateway.See, Logger: s.logger})
	target.SetJobs(s.file.Load().Jobs(), nil) // Other nodes forward pushes before the ports are open.
	s.pushPort = push.NewPort(push.PortOptions{
		Gateway: gateway, Target: target, Cluster: shared, NodeName: s.cfg.Name, Resolve: s.cfg.network == nil, Flags: s.cfg.Values, Started: s.started,
	})
	handler := push.Detached(gateway)
	if shared != nil {
		handler = shared.Accept(gateway)
	}
	routes := s.pushRoutes(handler)
	port, err := s.newPushServer(routes)
	if err != nil {
		return err
	}
	s.watchConfig(func(f *config.File) {
		_ = gateway.Set(f.Barograph.Push.Settings()) // They were validated when the file was loaded.
		s.pushPort.SetJobs(f.Jobs())
		gateway.Relabel(s.relabeling(), f.ReceiveRules())
	})
	s.sources.Gateway = gateway
	s.routes = slices.Concat(s.routes, routes, pushedGroupRoutes(push.Browser{Gateway: gateway, Cluster: shared}))

	c.run(func(ctx context.Context) error {
		ctx, end := s.untilHandover(ctx)
		var tasks sync.WaitGroup
		defer tasks.Wait()
		defer port.Shutdown()
		defer end()
		tasks.Go(func() { port.Run(c.fail) })
		tasks.Go(func() { target.Run(ctx) })
		if shared != nil {
			tasks.Go(func() { shared.Transfer(ctx, s.pushFile) })
		}
		return gateway.Run(ctx)
	})
	return s.serveCatalogImports(c, gateway)
}

// pushRoutes returns the routes of pushes, which are the same on both ports.
func (s *stack) pushRoutes(h http.Handler) (routes []route) {
	h = push.KeepAlive(time.Duration(s.options.Web.IdleTimeout), s.writes.Guard(s.acknowledged(h)))
	for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} {
		// Without its own route, /metrics would be redirected to /metrics/, which looks like a success.
		routes = append(routes, route{method + " /metrics/{group...}", h}, route{method + " /metrics", h})
	}
	return routes
}

// newPushServer opens the push port; the server may have no listeners. A default address that is in use is left to its process,
// which may be a Pushgateway.
func (s *stack) newPushServer(pushes []route) (*server.Server, error) {
	addresses, given := s.cfg.Push.ListenAddresses, s.cfg.PushAddressGiven()
	if !given {
		addresses = s.pushPort.DefaultAddresses(s.file.Load().Jobs(), s.cfg.Web.ListenAddresses)
	}
	var listeners []net.Listener
	for _, address := range addresses {
		l, err := server.Listen(s.cfg.network, "--push.listen-address", []string{address})
		switch {
		case err != nil && !given && errors.Is(err, syscall.EADDRINUSE):
			s.logger.Warn("Another process uses the Pushgateway port; accepting pushes only at --web.listen-address. To use the port, stop that process and restart this node",
				"address", address)
		case err != nil:
			for _, l := range listeners {
				l.Close()
			}
			return nil, err
		default:
			s.logger.Info("Accepting pushes as a Pushgateway does", "address", l[0].Addr())
			listeners = append(listeners, l...)
			s.pushPort.Listening(l[0].Addr())
		}
	}
	routes := s.newMux(access.PushPort, slices.Concat(pushes, s.pushPortRoutes(s.pushPort)))
	return s.newServer(listeners, s.pushPort.Announce(s.prefixed(routes)), false), nil
}

// pushPortRoutes returns what the push port serves besides pushes.
func (n *Node) pushPortRoutes(port *push.Port) []route {
	routes := []route{{"PUT /-/quit", n.lifecycle(n.serveQuit)}, {"POST /-/quit", n.lifecycle(n.serveQuit)}}
	for pattern, h := range port.Routes() {
		if pattern == "GET /-/ready" {
			h = n.unlessWithdrawn(h)
		}
		routes = append(routes, route{pattern, h})
	}
	return routes
}

// jobTargets returns the targets of a job that this node knows, and whether it scrapes any of them.
func (n *Node) jobTargets(name string) (known []*job.Target, scrapes bool) {
	scraper := n.scraper.Load()
	if scraper == nil {
		return nil, false
	}
	for _, s := range scraper.Targets() {
		if s.Target.Config.JobName == name {
			known, scrapes = append(known, s.Target), scrapes || s.Mine
		}
	}
	return known, scrapes
}

// lastSamples reads the newest samples of series, for the gateway to go on with after a restart or a change of owner. It reads
// all replicas, since a push that failed may be on only some, and repeats of older values after it would look like counter resets.
func lastSamples(engine *querier.Engine) func(context.Context, int64, int64, series.Labels, func(push.Last)) error {
	return func(ctx context.Context, mint, maxt int64, common series.Labels, each func(push.Last)) (err error) {
		ctx = coverage.Begin(ctx, cmp.Or(coverage.PolicyOf(ctx), coverage.Query))
		ctx, done, err := engine.Turn(ctx)
		if err != nil {
			return err
		}
		defer done()
		ctx, account := engine.Account(ctx)
		defer account.Close()
		matchers := []*labels.Matcher{}
		for name, value := range common.All() {
			matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, string(name), string(value)))
		}
		if len(matchers) == 0 {
			matchers = append(matchers, labels.MustNewMatcher(labels.MatchNotEqual, model.MetricNameLabel, ""))
		}
		q, err := engine.AllReplicas().Querier(mint, maxt)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, q.Close()) }()
		set := q.Select(ctx, false, nil, matchers...)
		var it chunkenc.Iterator
		for set.Next() {
			it = set.At().Iterator(it)
			last := push.Last{Labels: set.At().Labels()}
			for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
				last.H, last.FH, last.V = nil, nil, 0
				switch kind {
				case chunkenc.ValFloat:
					last.T, last.V = it.At()
				case chunkenc.ValHistogram:
					last.T, last.H = it.AtHistogram(nil)
				case chunkenc.ValFloatHistogram:
					last.T, last.FH = it.AtFloatHistogram(nil)
				}
			}
			if err := it.Err(); err != nil {
				return err
			}
			if h := (series.Sample{H: last.H, FH: last.FH}); h.Kind() != series.Float {
				h.Compact() // Its chunk may have added many empty buckets.
			}
			if last.T != 0 {
				each(last)
			}
		}
		return set.Err()
	}
}
