package push

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/common/version"
)

// Routes returns what a Pushgateway serves besides pushes, by the patterns of http.ServeMux.
func (p *Port) Routes() map[string]http.HandlerFunc {
	ok := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "OK") }
	return map[string]http.HandlerFunc{
		"GET /{$}":            serveIndex,
		"GET /-/healthy":      ok,
		"GET /-/ready":        ok,
		"GET /metrics":        p.opts.Gateway.Metrics,
		"GET /api/v1/metrics": p.opts.Gateway.API,
		"GET /api/v1/status":  p.serveStatus,
	}
}

// Announce wraps the whole handler of the port. It identifies the port in all responses to a scrape, so that a job without
// credentials also recognizes it by a 401.
func (p *Port) Announce(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/metrics") && !strings.HasSuffix(r.URL.Path, "/api/v1/metrics") {
			w.Header().Set(portHeader, p.id)
		}
		next.ServeHTTP(w, r)
	})
}

// serveIndex answers GET / of the push port, where people and health checks expect the page of a Pushgateway.
func serveIndex(w http.ResponseWriter, _ *http.Request) {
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

// serveStatus responds as a Pushgateway does.
func (p *Port) serveStatus(w http.ResponseWriter, _ *http.Request) {
	respond(w, map[string]any{
		"flags": p.opts.Flags, "start_time": p.opts.Started,
		"build_information": map[string]string{
			"version": version.Version, "revision": version.Revision, "branch": version.Branch,
			"buildUser": version.BuildUser, "buildDate": version.BuildDate, "goVersion": version.GoVersion,
		},
	})
}
