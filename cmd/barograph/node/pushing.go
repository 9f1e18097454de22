package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/common/version"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/server"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

// pushing takes pushes on the main port, and on one of its own, where Pushgateways are.
type pushing struct {
	node    *Node
	others  *member // nil for a node by itself
	gateway *push.Gateway
	file    *groups.File
	server  *server.Server // nil: there is no such port
	port    *pushPort
	target  *push.PortTarget
}

// runPushes takes pushes, as a Pushgateway does.
func (s *stack) runPushes(c *scope) error {
	file, lost, err := groups.OpenFile(s.cfg.disk, s.cfg.Storage.Path)
	if err != nil {
		return fmt.Errorf("read the list of pushed series: %w", err)
	}
	if lost > 0 {
		s.logger.Warn("The end of the file of pushed groups is corrupt; its newest groups are not stored again until they are pushed",
			"file", groups.FileName, "bytes", lost)
	}
	p := &pushing{node: s.Node, others: s.member, file: file, port: newPushPort(s.Node, s.member)}
	opts := push.Options{
		Appender: s.appender, Intake: s.intake, Lists: file,
		Select: lastSamples(s.engine), Metadata: s.engine.Metadata, Logger: s.logger, Registerer: s.registry,
	}
	if s.member != nil {
		opts.Lists, opts.MaxBytes = newAgreedLists(s.member), lists.MaxBytes
		opts.Mine, opts.Confirm, opts.Others = s.member.sharing.keeps, s.member.sharing.fence.Confirm, s.member.sharing.parts
	}
	if p.gateway, err = push.New(opts, s.file.Load().Barograph.Push.Settings()); err != nil {
		return err
	}
	p.target = push.NewPortTarget(push.PortTargetOptions{Lists: opts.Lists, Targets: s.jobTargets, See: p.gateway.See, Logger: s.logger})
	// Other nodes forward pushes from the next step on, which is before the ports are open.
	p.target.SetJobs(s.file.Load().Jobs(), nil)
	s.pushing = p
	handler := detached(p.gateway)
	if s.member != nil {
		handler = s.member.sharing.take(pushForwarding{own: p.gateway, part: p.gateway.Part, intake: s.intake, hash: func(r *http.Request) (uint64, bool) {
			g, err := groups.Parse(r.URL.Path, s.file.Load().Barograph.Push.UTF8Names)
			return g.Hash(), err == nil
		}})
	}
	take := forPushers(time.Duration(s.options.Web.IdleTimeout), s.writes.Guard(s.acknowledged(handler)))
	routes := []route{{"PUT /metrics/{group...}", take}, {"POST /metrics/{group...}", take}, {"DELETE /metrics/{group...}", take}}
	for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} { // Or else they are led on to /metrics/, as if all were well.
		routes = append(routes, route{method + " /metrics", take})
	}
	if err := p.listen(routes); err != nil {
		return err
	}
	s.follow(func(f *config.File) {
		_ = p.gateway.Set(f.Barograph.Push.Settings()) // They were checked when the file was loaded.
		p.target.SetJobs(f.Jobs(), p.port.static(f.Jobs()))
	})
	s.troubles.gateway.Store(p.gateway)
	s.routes = append(s.routes, routes...)
	c.run(p.run)
	return nil
}

// listen takes the addresses of Pushgateways. By default one that another process has is left to it: it may be a Pushgateway.
func (p *pushing) listen(routes []route) error {
	n := p.node
	var ls []net.Listener
	addresses := n.cfg.Push.ListenAddresses
	if !n.cfg.PushAddressGiven() {
		addresses = p.port.wanted(n.file.Load().Jobs(), n.cfg.Web.ListenAddresses)
	}
	for _, address := range addresses {
		l, err := server.Listen(n.cfg.network, "--push.listen-address", []string{address})
		switch {
		case err != nil && !n.cfg.PushAddressGiven() && errors.Is(err, syscall.EADDRINUSE):
			n.logger.Warn("Another process uses the Pushgateway port; accepting pushes only at --web.listen-address. To use the port, stop that process and restart this node",
				"address", address)
		case err != nil:
			for _, l := range ls {
				l.Close()
			}
			return err
		default:
			n.logger.Info("Accepting pushes as a Pushgateway does", "address", l[0].Addr())
			ls = append(ls, l...)
			p.port.listens(l[0].Addr())
		}
	}
	if len(ls) == 0 {
		return nil
	}
	m := newMux(append(slices.Clone(routes), p.routes()...))
	p.server = n.newServer(ls, n.prefixed(m), n.options.Web.MaxConnections)
	return nil
}

// routes are what a Pushgateway answers beside pushes.
func (p *pushing) routes() []route {
	n := p.node
	ok := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "OK") })
	return []route{
		{"GET /{$}", http.HandlerFunc(servePushIndex)},
		{"GET /-/healthy", ok},
		{"GET /-/ready", ok},
		{"GET /metrics", p.port.named(p.gateway.Metrics)},
		{"GET /api/v1/metrics", http.HandlerFunc(p.gateway.API)},
		{"GET /api/v1/status", http.HandlerFunc(p.status)},
		{"PUT /-/quit", n.lifecycle(n.serveQuit)},
		{"POST /-/quit", n.lifecycle(n.serveQuit)},
	}
}

// servePushIndex answers GET / of the push port, where people and health checks expect the page of a Pushgateway.
func servePushIndex(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, `<!DOCTYPE html>
<html lang="en">
<title>Barograph push port</title>
<h1>Barograph push port</h1>
<p>This port accepts pushes as a Pushgateway does: PUT, POST or DELETE <code>/metrics/job/JOB/LABEL/VALUE</code>.
Queries and the web UI are at <code>--web.listen-address</code>.</p>
<ul>
<li><a href="metrics">Pushed metrics</a></li>
<li><a href="api/v1/metrics">Pushed groups, as JSON</a></li>
<li><a href="api/v1/status">Status</a></li>
</ul>
</html>
`)
}

// status answers as a Pushgateway does.
func (p *pushing) status(w http.ResponseWriter, _ *http.Request) {
	push.Answer(w, map[string]any{
		"flags": p.node.cfg.Values, "start_time": p.node.started,
		"build_information": map[string]string{
			"version": version.Version, "revision": version.Revision, "branch": version.Branch,
			"buildUser": version.BuildUser, "buildDate": version.BuildDate, "goVersion": version.GoVersion,
		},
	})
}

// own is told of what a target answers, and reports whether that is a push port of this node or its cluster.
func (p *pushing) own(t *job.Target, answer http.Header) bool {
	if !p.port.knows(answer) {
		return false
	}
	p.target.Scraped(t)
	return true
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

// run serves the port and stores groups again that nobody pushes.
func (p *pushing) run(ctx context.Context) (err error) {
	if p.others != nil { // They take over before it stops.
		var end context.CancelFunc
		ctx, end = p.others.sharing.until(ctx)
		defer end()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() { err = errors.Join(err, p.file.Close()) }()
	defer cancel(nil)
	if p.server != nil {
		done := make(chan struct{})
		go func() {
			defer close(done)
			p.server.Run(cancel)
		}()
		defer func() {
			p.server.Shutdown()
			<-done
		}()
	}
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { p.target.Run(ctx) })
	if p.others != nil {
		background.Go(func() { p.handOver(ctx) })
	}
	if err := p.gateway.Run(ctx); err != nil {
		return err
	}
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// handOver has the cluster keep the groups that the node had while it was by itself.
func (p *pushing) handOver(ctx context.Context) {
	agreed := newAgreedLists(p.others)
	for g, list := range p.file.All() {
		for {
			var err error
			if agreed.Get(g) == nil { // Else others have it, and what they have is newer.
				err = agreed.Put(ctx, g, list)
			}
			if err == nil {
				err = p.file.Put(ctx, g, nil)
			}
			if err == nil {
				break
			}
			p.node.logger.Warn("Could not transfer a pushed group of this node to the cluster; retrying", "group", g, "err", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(handOverPause):
			}
		}
	}
}

// handOverPause is between two attempts.
const handOverPause = 10 * time.Second

// lastSamples reads the newest samples of series, for the gateway to go on with after a restart.
func lastSamples(engine *querier.Engine) func(context.Context, int64, int64, series.Labels, func(push.Last)) error {
	return func(ctx context.Context, mint, maxt int64, common series.Labels, each func(push.Last)) (err error) {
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
		q, err := engine.Queryable().Querier(mint, maxt)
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
			if last.T != 0 {
				each(last)
			}
		}
		return set.Err()
	}
}
