package node

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	promconfig "github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/regions"
)

// openRegions answers other regions, and returns the function by which the API asks them.
func (s *stack) openRegions() func(names string, incomplete bool) (api.Regions, error) {
	opts := regions.Options{
		Engine: s.engine.Apart(), Region: s.cfg.RegionName(), Waiting: s.awaitsSamples, TooOld: s.monitor.NoteOldPeer,
		Logger: s.logger, Registerer: s.registry,
	}
	if s.role.Promoted != 0 {
		opts.Promoted = time.UnixMilli(s.role.Promoted)
	}
	if s.duties.Pairs {
		opts.Active = s.activeRole
		opts.OutOfTouch = s.outOfTouch
	}
	if s.duties.Mirrors {
		opts.Until = func() time.Time { return time.UnixMilli(s.states.standby.Cursor().Until()) }
	}
	r := regions.New(opts)
	s.regions = r
	s.watchConfig(func(f *config.File) { r.Set(f.RegionLabel(), s.regionsOf(f)) })
	s.background = append(s.background, r.Run)
	s.routes = append(s.routes, route{"POST " + regions.Path, r})
	return func(names string, incomplete bool) (api.Regions, error) {
		q, err := r.Ask(names, incomplete)
		if q == nil {
			return nil, err
		}
		return q, nil
	}
}

// globalEngine returns the engine for a global rule. The metrics named in local are read only from this cluster, with their labels
// as stored. With partial, missing regions are left out or read from their standbys; otherwise the query fails with a
// regions.MissingError.
func (s *stack) globalEngine(partial bool, local []string) regions.RuleEngine {
	return s.regions.ForRules(partial, local)
}

// regionsOf returns the configured regions with their clients.
func (n *Node) regionsOf(f *config.File) []regions.Region {
	var all []regions.Region
	for _, c := range f.Regions() {
		all = append(all, regions.Region{
			Name: c.Name, URLs: c.URLs, Standbys: c.Copies, Timeout: time.Duration(c.Timeout), Client: n.regionClient(c.HTTPClient, "barograph.regions"),
		})
	}
	return all
}

// regionClient returns an HTTP client for another region. key names its section of the configuration file.
func (n *Node) regionClient(c promconfig.HTTPClientConfig, key string) *http.Client {
	var dial remote.DialFunc
	if n.cfg.network != nil {
		dial = n.cfg.network.Dial
	}
	return remote.NewClient(c, key, dial)
}

// withPathParameters serves /partial/... as the same URL with partial_response=true, and /region/NAMES/... as that with the parameter
// region, for clients that can't add parameters. The prefixes can be combined in this order. What changes something has no such URL.
func (n *Node) withPathParameters(w http.ResponseWriter, r *http.Request) {
	m := n.handler.Load()
	u := *r.URL
	if strings.HasPrefix(u.Path, "/partial/") {
		cutSegment(&u)
		u.RawQuery += "&partial_response=true" // The request's own value comes first, and counts.
	}
	if strings.HasPrefix(u.Path, "/region/") && len(n.file.Load().Regions()) > 0 {
		cutSegment(&u)
		u.RawQuery = "region=" + url.QueryEscape(cutSegment(&u)) + "&" + u.RawQuery
	}
	if u.Path == r.URL.Path {
		m.ServeHTTP(w, r)
		return
	}

	inner := *r
	inner.URL = &u
	if r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodOptions {
		if _, pattern := m.Handler(&inner); effectOf(pattern) != access.Reads {
			http.NotFound(w, r)
			return
		}
	}
	m.ServeHTTP(w, &inner)
}

// cutSegment removes the first segment of a URL's path, and returns it.
func cutSegment(u *url.URL) string {
	first, rest, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	u.Path = "/" + rest
	if u.RawPath != "" {
		_, rest, _ = strings.Cut(strings.TrimPrefix(u.RawPath, "/"), "/")
		u.RawPath = "/" + rest
	}
	return first
}
