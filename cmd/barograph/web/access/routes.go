package access

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/barograph-db/barograph/cmd/barograph/web/page"
	"github.com/barograph-db/barograph/storage/scope"
)

// Port is one of a node's HTTP servers.
type Port uint8

// The ports.
const (
	MainPort Port = 1 << iota // --web.listen-address
	PushPort                  // --push.listen-address
)

// Effect is what a request may do to what the node holds.
type Effect uint8

const (
	// Changes is the effect of every route that is not known to read. A browser may send such a request for a page of another
	// site, with the certificate or password of its user, so that is refused.
	Changes Effect = iota
	// Reads is answered for any origin: a proxy passes on the Origin of its own page, and a browser hides a response without
	// CORS headers from the page that asked.
	Reads
	// Stores changes samples, rules, alerts or silences, or sends a notification, and is refused by a standby.
	Stores
)

// format is that of a route's errors.
type format uint8

const (
	plain format = iota
	jsonEnvelope
	jsonString // as in Alertmanager's API
	otlp
)

// Route has the permissions for a URL, and the limit for its body. That also holds below the route prefixes, /partial and /region/NAMES.
type Route struct {
	Port Port
	// Pattern is that of http.ServeMux.
	Pattern string
	// Roles has the roles of which a user needs one, or is Public.
	Roles  Roles
	Effect Effect
	// Scoped is set if users with a scope may call the route. Its handler must then enforce the scope, or reveal no data.
	Scoped bool
	// Audited is set if calls are written to the audit log.
	Audited bool
	Body    Body

	format        format
	isRemoteWrite bool
	// extra are those of scope.ExtraParameters that the handler applies.
	extra []string
}

// healthChecks are the routes for probes and load balancers.
var healthChecks = []string{"GET /-/healthy", "GET /-/ready", "GET /-/primary", "GET /health", "GET /ready"}

// servesAnyClient reports whether a route needs not even a client certificate. A browser sends none with OPTIONS, and the responses
// to that and of the Fallback reveal nothing.
func (r *Route) servesAnyClient() bool {
	return slices.Contains(healthChecks, r.Pattern) || r.Pattern == Fallback || strings.HasPrefix(r.Pattern, http.MethodOptions+" ")
}

func (r *Route) reloads() bool { return strings.HasSuffix(r.Pattern, " /-/reload") }

type flags uint16

const (
	scoped flags = 1 << iota
	audited
	inJSON // Errors have the JSON envelope of the API.
	inOTLP
	remoteWrite
	narrows    // The handler applies extra_label and extra_filters[], or has no data.
	setsLabels // The handler applies extra_label.
	options    // The path also answers OPTIONS, with an empty response and for everybody.

	api = inJSON | options
)

// row has the routes of one path that differ only in their methods.
type row struct {
	ports   Port
	methods string
	path    string
	roles   Roles
	effect  Effect
	flags   flags
	body    Body // of POST and PUT
}

const bothPorts = MainPort | PushPort

// table has all routes except for the addresses of the web page.
var table = []row{
	{bothPorts, "GET", "/-/healthy", Public, Reads, scoped, noBody},
	{bothPorts, "GET", "/-/ready", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/-/primary", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/health", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/ready", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/login", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v1/status/user", Public, Reads, scoped | inJSON, noBody},
	{MainPort, "GET", page.Files, Public, Reads, scoped, noBody},
	{PushPort, "GET", "/{$}", Public, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v1/openapi.yaml", allRoles, Reads, scoped | narrows, noBody},
	{MainPort, "GET", "/api/v1/status/buildinfo", allRoles, Reads, scoped | narrows | api, noBody},

	{MainPort, "GET POST", "/api/v1/query", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/query_range", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/query_exemplars", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/format_query", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/parse_query", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/series", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/labels", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET", "/api/v1/label/{name}/values", Read, Reads, scoped | narrows | api, noBody},
	{MainPort, "GET", "/api/v1/metadata", Read, Reads, scoped | narrows | api, noBody},
	{MainPort, "POST", "/api/v1/read", Read, Reads, scoped | narrows | options, readBody},
	{MainPort, "GET", "/api/v1/export/chunks", Read, Reads, scoped | narrows, noBody},
	{MainPort, "GET", "/federate", Read, Reads, scoped | narrows, noBody},
	{MainPort, "GET", "/api/v1/rules", Read, Reads, scoped | api, noBody},
	{MainPort, "POST", "/api/v1/rules/backtest", Read, Reads, scoped | inJSON, queryForm},
	{MainPort, "GET", "/api/v1/alerts", Read, Reads, scoped | api, noBody},
	{MainPort, "GET", "/api/v1/features", Read, Reads, scoped | narrows | api, noBody},
	{MainPort, "GET", "/api/v1/status/tsdb", Read, Reads, scoped | narrows | api, noBody},
	{MainPort, "GET POST", "/api/v1/status/usage", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET POST", "/api/v1/status/empty", Read, Reads, scoped | narrows | api, queryForm},
	{MainPort, "GET", "/api/v1/status/active_queries", Read, Reads, scoped | api, noBody},
	{MainPort, "GET", "/api/v1/status/expensive_queries", Read, Reads, scoped | api, noBody},
	{MainPort, "GET", "/api/v1/status/overview", Read, Reads, scoped | inJSON, noBody},
	{MainPort, "GET", "/api/v1/pushed_groups", Read, Reads, scoped | inJSON, noBody},
	{MainPort, "GET", "/api/v1/pushed_groups/series", Read, Reads, scoped | inJSON, noBody},
	{MainPort, "GET", "/api/v1/dashboards", Read, Reads, scoped | inJSON, noBody},
	{MainPort, "GET", "/api/v1/dashboards/{uid}", Read, Reads, scoped | inJSON, noBody},
	{PushPort, "GET", "/metrics", Read, Reads, scoped, noBody},
	{PushPort, "GET", "/api/v1/metrics", Read, Reads, scoped | inJSON, noBody},

	{MainPort, "GET", "/metrics", Read, Reads, 0, noBody},
	{MainPort, "GET", "/api/v1/targets", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/targets/metadata", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/targets/relabel_steps", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/scrape_pools", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/alertmanagers", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/notifications", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/notifications/live", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/flags", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/runtimeinfo", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/tsdb/blocks", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/walreplay", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/self_metrics", Read, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/status/nodes", Read, Reads, inJSON, noBody},
	{MainPort, "GET", "/api/v1/status/problems", Read, Reads, inJSON, noBody},
	{MainPort, "GET", "/api/v1/status/remote_write", Read, Reads, inJSON, noBody},
	{MainPort, "GET", "/api/v1/status/replication", Read, Reads, inJSON, noBody},
	{MainPort, "GET", "/api/v1/status/retention", Read, Reads, inJSON, noBody},
	{MainPort, "POST", "/api/v1/status/retention/preview", Read, Reads, inJSON, retentionForm},
	{MainPort, "GET", "/api/v1/cluster/status", Read, Reads, inJSON, noBody},
	{MainPort, "GET", "/api/v1/cluster/regroup", Read, Reads, inJSON, noBody},
	{PushPort, "GET", "/api/v1/status", Read, Reads, inJSON, noBody},

	{MainPort, "POST", "/api/v1/write", Write, Stores, scoped | setsLabels | remoteWrite, writeBody},
	{MainPort, "POST", "/api/v1/push", Write, Stores, scoped | setsLabels | remoteWrite, writeBody},
	{MainPort, "POST", "/api/v1/receive", Write, Stores, scoped | setsLabels | remoteWrite, writeBody},
	{MainPort, "POST", "/api/v1/otlp/v1/metrics", Write, Stores, scoped | setsLabels | inOTLP, writeBody},
	{MainPort, "POST", "/otlp/v1/metrics", Write, Stores, scoped | setsLabels | inOTLP, writeBody},
	{MainPort, "POST", "/api/v1/import/prometheus", Write, Stores, scoped | setsLabels, writeBody},
	{MainPort, "GET", "/api/v1/import/chunks", Write, Reads, scoped, noBody},
	{MainPort, "POST", "/api/v1/import/chunks", Write, Stores, scoped | audited, writeBody},
	{MainPort, "POST", "/api/v1/import/catalog", Write, Stores, scoped | audited, writeBody},
	{bothPorts, "PUT POST DELETE", "/metrics", Write, Stores, scoped, writeBody},
	{bothPorts, "PUT POST DELETE", "/metrics/{group...}", Write, Stores, scoped, writeBody},

	{MainPort, "GET", "/config/v1/rules", Read | Rules, Reads, scoped, noBody},
	{MainPort, "GET", "/config/v1/rules/{namespace}", Read | Rules, Reads, scoped, noBody},
	{MainPort, "GET", "/config/v1/rules/{namespace}/{group}", Read | Rules, Reads, scoped, noBody},
	{MainPort, "POST DELETE", "/config/v1/rules/{namespace}", Rules, Stores, scoped | audited, groupBody},
	{MainPort, "DELETE", "/config/v1/rules/{namespace}/{group}", Rules, Stores, scoped | audited, noBody},

	{MainPort, "GET", "/api/v2/status", Read | Alerts | Silences, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/receivers", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/routes", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/alerts", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/alerts/groups", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/history", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/history/alerts", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/silences/preview", Read, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/silences", Read | Silences, Reads, scoped, noBody},
	{MainPort, "GET", "/api/v2/silence/{id}", Read | Silences, Reads, scoped, noBody},
	{MainPort, "POST", "/api/v2/alerts", Alerts, Stores, scoped | audited, alertsBody},
	{MainPort, "POST", "/api/v2/silences", Silences, Stores, scoped | audited, silenceBody},
	{MainPort, "DELETE", "/api/v2/silence/{id}", Silences, Stores, scoped | audited, noBody},
	{MainPort, "POST", "/api/v2/acknowledgements", Silences, Stores, scoped | audited, silenceBody},
	{MainPort, "POST", "/api/v2/receivers/test", Admin, Stores, audited, silenceBody},

	{MainPort, "POST", "/api/v1/region", Copy, Reads, 0, regionBody},
	{MainPort, "POST", "/api/v1/region/follow", Copy, Reads, 0, followBody},
	{MainPort, "POST", "/api/v1/region/site", Copy, Reads, 0, siteBody},

	{MainPort, "POST PUT", "/api/v1/admin/tsdb/delete_series", Admin, Stores, scoped | narrows | audited | api, queryForm},
	{MainPort, "POST PUT", "/api/v1/admin/tsdb/clean_tombstones", Admin, Changes, audited | api, noBody},
	{MainPort, "POST PUT", "/api/v1/admin/tsdb/snapshot", Admin, Changes, audited | api, commandForm},
	{MainPort, "POST", "/api/v1/admin/storage/flush", Admin, Changes, audited | api, noBody},
	{MainPort, "POST", "/api/v1/admin/storage/seal", Admin, Changes, audited | api, noBody},
	{MainPort, "POST", "/api/v1/admin/storage/downsample", Admin, Changes, audited | api, commandForm},
	{MainPort, "POST", "/api/v1/admin/queries/end", Admin, Changes, scoped | audited | api, commandForm},
	{MainPort, "POST", "/api/v1/admin/retention/confirm", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/admin/backup", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/drain", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/undrain", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/remove", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/recover", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/acknowledge-loss", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST", "/api/v1/cluster/finalize", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST", "/api/v1/cluster/check-promotion", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST", "/api/v1/cluster/promote", Admin, Changes, audited | inJSON, commandForm},
	{MainPort, "POST", "/api/v1/cluster/demote", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST", "/api/v1/cluster/regroup", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST", "/api/v1/cluster/regroup/pause", Admin, Changes, audited | inJSON, noBody},
	{MainPort, "POST PUT", "/-/reload", Admin, Changes, audited, noBody},
	{bothPorts, "POST PUT", "/-/quit", Admin, Changes, audited, noBody},
	{MainPort, "GET", "/api/v1/status/config", Admin, Reads, api, noBody},
	{MainPort, "GET", "/api/v1/scrape_pools/config", Admin, Reads, api, noBody},
	{MainPort, "GET", "/debug/pprof/", Admin, Reads, 0, noBody},
	{MainPort, "GET", "/debug/pprof/cmdline", Admin, Reads, 0, noBody},
	{MainPort, "GET", "/debug/pprof/profile", Admin, Reads, 0, noBody},
	{MainPort, "GET POST", "/debug/pprof/symbol", Admin, Reads, 0, symbolsBody},
	{MainPort, "GET", "/debug/pprof/trace", Admin, Reads, 0, noBody},
}

// Fallback is the pattern with which a starting node answers 503 for the routes that it does not have yet. It is public, and
// not one of the Routes.
const Fallback = "/"

// Routes returns all routes of all ports.
func Routes() []Route { return slices.Clone(routes()) }

var routes = sync.OnceValue(func() (all []Route) {
	rows := slices.Clone(table)
	for _, address := range page.Addresses {
		rows = append(rows, row{MainPort, "GET", address, Public, Reads, scoped, noBody})
	}
	for _, r := range rows {
		for _, port := range []Port{MainPort, PushPort} {
			if r.ports&port != 0 {
				all = append(all, r.routes(port)...)
			}
		}
	}
	return all
})

func (r row) routes(port Port) (all []Route) {
	route := Route{Port: port, Roles: r.roles, Effect: r.effect, Scoped: r.flags&scoped != 0, Audited: r.flags&audited != 0}
	route.isRemoteWrite = r.flags&remoteWrite != 0
	if r.flags&narrows != 0 {
		route.extra = scope.ExtraParameters
	} else if r.flags&setsLabels != 0 {
		route.extra = []string{scope.ExtraLabel}
	}
	if r.flags&inJSON != 0 {
		route.format = jsonEnvelope
	} else if r.flags&inOTLP != 0 {
		route.format = otlp
	}
	for method := range strings.FieldsSeq(r.methods) {
		route.Pattern, route.Body = method+" "+r.path, noBody
		if method == http.MethodPost || method == http.MethodPut {
			route.Body = r.body
		}
		all = append(all, route)
	}
	if r.flags&options != 0 {
		all = append(all, Route{Port: port, Pattern: http.MethodOptions + " " + r.path, Roles: Public, Effect: Reads, Scoped: true})
	}
	return all
}

// Lookup returns the route with a pattern. If there is none, the result has the effect Changes, and takes no body.
func Lookup(port Port, pattern string) (Route, bool) {
	if pattern == Fallback && port == MainPort {
		return Route{Port: port, Pattern: pattern, Roles: Public, Scoped: true}, true
	}
	for _, r := range routes() {
		if r.Port == port && r.Pattern == pattern {
			return r, true
		}
	}
	return Route{Port: port, Pattern: pattern, Roles: Admin}, false
}
