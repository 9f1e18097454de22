package node

import (
	"net/http"
	"net/http/pprof"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/barograph-db/barograph/cmd/barograph/process/contention"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/page"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/ingest/textimport"
)

// route is one URL, as a pattern of http.ServeMux.
type route struct {
	pattern string
	handler http.Handler
}

// earlyRoutes answer from the first moment to the last. A GET pattern answers HEAD too.
func (n *Node) earlyRoutes() []route {
	f := func(h http.HandlerFunc) http.Handler { return h }
	routes := []route{
		{"GET /api/v1/openapi.yaml", f(n.serveOpenAPI)},
		{"GET /api/v1/status/nodes", f(n.monitor.ServeNodes)},
		{"GET /api/v1/status/problems", f(n.monitor.ServeProblems)},
		{"GET /api/v1/status/user", f(n.guard.ServeUser)},
		{"GET /login", f(n.guard.ServeLogin)},
		{"GET /-/healthy", f(healthy)},
		{"GET /health", f(healthy)},
		{"GET /-/ready", f(n.ready)},
		{"GET /-/primary", f(n.servePrimary)},
		{"GET /ready", f(n.ready)},
		{"POST /-/reload", n.lifecycle(n.serveReload)},
		{"PUT /-/reload", n.lifecycle(n.serveReload)},
		{"POST /-/quit", n.lifecycle(n.serveQuit)},
		{"PUT /-/quit", n.lifecycle(n.serveQuit)},
		{"GET /metrics", promhttp.HandlerFor(n.gatherer, promhttp.HandlerOpts{EnableOpenMetrics: true, MaxRequestsInFlight: 8})},
		{"GET /debug/pprof/", contention.Record(pprof.Index)},
		{"GET /debug/pprof/cmdline", f(pprof.Cmdline)},
		{"GET /debug/pprof/profile", f(pprof.Profile)},
		{"GET /debug/pprof/symbol", f(pprof.Symbol)},
		{"POST /debug/pprof/symbol", f(pprof.Symbol)},
		{"GET /debug/pprof/trace", f(pprof.Trace)},
		{"GET " + page.Files, n.page},
	}
	for _, address := range page.Addresses {
		routes = append(routes, route{"GET " + address, n.page})
	}
	return routes
}

// writeRoutes are the ways in; the gate closes them all when the node stops.
func (s *stack) writeRoutes(in *intake.Intake, a ingest.Appender, g *server.Gate) []route {
	receiver := remotewrite.New(a, in)
	receiver.ClusterID = s.clusterID
	var write http.Handler = receiver
	if e := s.pairs.Load(); e != nil {
		write = e.Keep(write)
	}
	remote := g.Guard(s.acknowledged(admission.WithArrival(s.admission.DelayRefusals(write))))

	importer := textimport.New(importAppender{a}, in)
	importer.Expiry, importer.Relabeling = s.db.Expiry, s.relabeling
	text := g.Guard(s.acknowledged(s.admission.DelayRefusals(importer)))

	var routes []route
	for _, path := range server.RemoteWritePaths {
		routes = append(routes, route{"POST " + path, remote})
	}
	return append(routes, route{"POST /api/v1/import/prometheus", text})
}

// acknowledged says in each answer what a 2xx means: how many nodes have the samples, and where.
func (n *Node) acknowledged(next http.Handler) http.Handler {
	mode := []string{"local; wal=" + n.cfg.Storage.WALSync} // never written to
	if n.cfg.Cluster.Name != "" {
		mode[0] = "quorum; wal=" + n.cfg.Storage.WALSync
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["X-Barograph-Ack"] = mode
		if n.duties.Pairs {
			w.Header().Set(server.SiteHeader, server.ActiveSite)
		}
		next.ServeHTTP(w, r)
	})
}

// waitingRoutes are those of a node that is not ready yet, while the log is read and while it waits for its
// place in a cluster: all but the early ones are unavailable rather than not there.
func (n *Node) waitingRoutes() []route {
	f := func(h http.HandlerFunc) http.Handler { return h }
	return append(n.earlyRoutes(), route{"GET /api/v1/notifications", f(n.monitor.ServeNotifications)}, route{"GET /api/v1/status/walreplay", f(n.serveReplay)}, route{access.Fallback, f(func(w http.ResponseWriter, _ *http.Request) {
		server.Unavailable(w, "starting", "Barograph is starting.")
	})})
}

// mux serves routes.
type mux struct {
	http.ServeMux
	routes []route
}

// newMux serves routes as they are. The ports of a node use Node.newMux.
func newMux(routes []route) *mux {
	m := &mux{routes: routes}
	for _, r := range routes {
		m.Handle(r.pattern, r.handler)
	}
	return m
}

// newMux serves the routes of a port to the users who may call them, with the bodies that they may have. It refuses to pages of
// other sites whatever may change something.
func (n *Node) newMux(port access.Port, routes []route) *mux {
	sites := http.NewCrossOriginProtection()
	protected := make([]route, len(routes))
	for i, r := range routes {
		listed, _ := access.Lookup(port, r.pattern)
		h := listed.CheckExtra(n.limitBody(listed, r.handler))
		if listed.Effect != access.Reads {
			h = sites.Handler(h)
		}
		h = n.guard.Protect(port, r.pattern, h)
		if listed.Audited {
			h = n.audit.Handler(r.pattern, h)
		}
		protected[i] = route{r.pattern, h}
	}
	return newMux(protected)
}

// effectOf returns the effect of a route of the main port.
func effectOf(pattern string) access.Effect {
	r, _ := access.Lookup(access.MainPort, pattern)
	return r.Effect
}

// root serves the routes of the moment.
func (n *Node) root() http.Handler {
	routes := server.TrustOrigins(n.cfg.TrustedOrigins, "/api/v2/", http.HandlerFunc(n.withPathParameters))
	return n.prefixed(server.TrustExternalURL(n.cfg.Web.ExternalURL, routes))
}

// prefixed serves a handler at /, under /prometheus and under --web.route-prefix.
func (n *Node) prefixed(serve http.Handler) http.Handler {
	serve = server.CatchMisplacedWrites(serve)
	prefixes := []string{"/prometheus"}
	if p := n.cfg.Web.RoutePrefix; p != "/" && !slices.Contains(prefixes, p) {
		prefixes = append(prefixes, p)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, p := range prefixes {
			switch {
			case r.URL.Path == p && r.Method != http.MethodGet && r.Method != http.MethodHead:
				server.RefuseMisplacedWrite(w) // A client would follow the redirect with GET, and take the page for a success.
				return
			case r.URL.Path == p:
				http.Redirect(w, r, p+"/", http.StatusFound)
				return
			case strings.HasPrefix(r.URL.Path, p+"/"):
				http.StripPrefix(p, serve).ServeHTTP(w, r)
				return
			}
		}
		serve.ServeHTTP(w, r)
	})
}
