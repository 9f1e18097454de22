package access

import (
	"net/http"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/scope"
)

// userStatus is the response of /api/v1/status/user.
type userStatus struct {
	Enabled bool     `json:"enabled"`
	Name    string   `json:"name"`
	Roles   []string `json:"roles"`
	Scope   string   `json:"scope"`
	Tenant  string   `json:"tenant"`
	Tenants []string `json:"tenants,omitempty"`
	Limits  Limits   `json:"limits"`
	// Routes has the patterns of the main port that the user may call, so that the web page can hide the rest.
	Routes []string `json:"routes,omitempty"`
	Installation
}

// Installation is what the web UI needs to know about the node before it renders. Users with the role read get all of it, and
// those with other roles only the Site.
type Installation struct {
	Site *Site `json:"site,omitempty"`
	// Regions are those that the user may query, beginning with this one. It is empty if there is no choice.
	Regions   []string   `json:"regions,omitempty"`
	Retention *Retention `json:"retention,omitempty"`
	// AlertmanagerURL is where browsers reach Alertmanager.
	AlertmanagerURL string `json:"alertmanagerUrl,omitempty"`
	// Notifies is set if the node has the built-in Alertmanager.
	Notifies bool `json:"notifies,omitempty"`
	// AdminAPI is set if the node was started with --web.enable-admin-api.
	AdminAPI bool `json:"adminApi,omitempty"`
}

// Site says where the node belongs. A standalone node has no cluster.
type Site struct {
	Cluster string `json:"cluster,omitempty"`
	Node    string `json:"node"`
	Region  string `json:"region"`
	Standby bool   `json:"standby,omitempty"`
	// Secondary is set at the one of two active sites that is not the primary.
	Secondary bool `json:"secondary,omitempty"`
}

// Retention says how long raw samples are kept, and the downsampled tiers after them, from the finest to the coarsest.
type Retention struct {
	RawSeconds float64 `json:"rawSeconds"`
	Tiers      []Tier  `json:"tiers,omitempty"`
}

// Tier is the resolution of downsampled data, and the age up to which that is kept.
type Tier struct {
	ResolutionSeconds float64 `json:"resolutionSeconds"`
	Seconds           float64 `json:"seconds"`
}

// ServeUser returns the caller's identity and permissions. It refuses only wrong credentials.
func (g *Guard) ServeUser(w http.ResponseWriter, r *http.Request) {
	status, roles := userStatus{Roles: allRoles.Names()}, allRoles
	var reach *scope.Scope
	if users := g.users.Load(); users != nil {
		a, refused := g.authenticate(users, r)
		if refused != nil {
			g.refuse(w, r, jsonEnvelope, refused)
			return
		}
		status, reach = users.status(a, r)
		status.Routes, roles = permitted(a), Public
		if a != nil {
			roles = a.roles
		}
	} else if !g.isInAudience(r) { // A visitor can't sign in, so it has no name.
		roles = Read
		status = userStatus{Enabled: true, Roles: roles.Names(), Routes: permitted(&account{roles: roles})}
	}
	if g.opts.Describe != nil && roles != Public {
		if status.Installation = g.opts.Describe(reach); roles&Read == 0 {
			status.Installation = Installation{Site: status.Site}
		}
	}
	w.Header().Set("Cache-Control", "no-store")
	envelope.Write(w, http.StatusOK, envelope.Sorted(envelope.Success(status)))
}

// status describes an account, which may be nil, and returns the scope of its request.
func (u *Users) status(a *account, r *http.Request) (userStatus, *scope.Scope) {
	if a == nil {
		return userStatus{Enabled: true, Name: Anonymous, Roles: Public.Names()}, nil
	}
	s := userStatus{Enabled: true, Name: a.name, Roles: a.roles.Names(), Tenants: a.tenants, Limits: a.limits}
	reach := a.reach
	if user, refused := u.chooseTenant(a, r, true); refused == nil {
		reach, s.Tenant = user.Scope, user.Tenant
	}
	if reach != nil {
		s.Scope = reach.String()
	}
	return s, reach
}

// permitted returns the sorted patterns that an account may call on the main port. It may be nil.
func permitted(a *account) (patterns []string) {
	for _, r := range routes() {
		if r.Port != MainPort || strings.HasPrefix(r.Pattern, http.MethodOptions) {
			continue
		}
		if r.Roles == Public || a != nil && a.roles&r.Roles != 0 && (a.reach == nil || r.Scoped) {
			patterns = append(patterns, r.Pattern)
		}
	}
	slices.Sort(patterns)
	return patterns
}
