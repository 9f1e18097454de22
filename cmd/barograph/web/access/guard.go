package access

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/storage/scope"
)

// Options of a Guard.
type Options struct {
	// Identified is called with the user of a request as soon as that is known, even if the request is then refused. It may
	// be nil.
	Identified func(context.Context, *scope.User)
	// Describe returns what a reader with a scope, which may be nil, learns about the installation. It may be nil.
	Describe func(*scope.Scope) Installation
	// LacksCertificate reports whether a request has no client certificate, although the web configuration allows only certain ones.
	// Such a request needs the credentials of a user, unless it is a health check. It may be nil.
	LacksCertificate func(*http.Request) bool
	// Audience says whom the node serves while it has no users. It is called for each such request. Nil means OwnMachine.
	Audience func() Audience
	// Names are the node's host names, besides localhost and IP addresses, and Visitors is what other machines may do. Both apply
	// to the audience OwnMachine.
	Names    []string
	Visitors Visitors
	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Guard protects the routes of a node. Its methods may be called concurrently.
type Guard struct {
	opts      Options
	users     atomic.Pointer[Users] // nil if there are none
	passwords *passwords
	verifier  *oidc.Verifier
	metrics   *metrics
	// strangers got 503 from a node without users. The others are writers that got 401 and 403.
	strangers, unknown, forbidden refused.Clients
}

// NewGuard returns a Guard for the users, which may be nil.
func NewGuard(users *Users, opts Options) *Guard {
	if opts.Identified == nil {
		opts.Identified = func(context.Context, *scope.User) {}
	}
	if opts.LacksCertificate == nil {
		opts.LacksCertificate = func(*http.Request) bool { return false }
	}
	if opts.Audience == nil {
		opts.Audience = func() Audience { return OwnMachine }
	}
	m := newMetrics(opts.Registerer)
	g := &Guard{opts: opts, passwords: newPasswords(m), metrics: m}
	g.verifier = oidc.New(oidc.Options{Logger: opts.Logger, Registerer: opts.Registerer})
	g.Set(users)
	return g
}

// Run keeps the keys of the identity provider up to date, if there is one, until ctx ends.
func (g *Guard) Run(ctx context.Context) { g.verifier.Run(ctx) }

// Set replaces the users for all later requests. With nil, Options.Audience decides.
func (g *Guard) Set(users *Users) {
	g.users.Store(users)
	if users == nil {
		users = &Users{}
	}
	g.verifier.Apply(users.jwt, users.lookup)
	g.passwords.retain(users.hashes)
	count := len(users.byName)
	if users.anonymous != nil {
		count++
	}
	g.metrics.users.Set(float64(count))
}

// Protect returns a handler that passes on only those requests whose users may call the route, with the user in their context.
func (g *Guard) Protect(port Port, pattern string, next http.Handler) http.Handler {
	route, listed := Lookup(port, pattern)
	if listed && route.servesAnyClient() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		users := g.users.Load()
		if refused := g.checkCertificate(users, r); refused != nil {
			g.refuse(w, r, route.format, refused)
			return
		}
		if users == nil {
			g.serveWithoutUsers(w, r, &route, next)
			return
		}
		if listed && route.Roles == Public {
			next.ServeHTTP(w, r)
			return
		}
		if !listed {
			g.refuse(w, r, plain, refuse(unlisted, "no role may use this route"))
			return
		}
		a, user, refused := g.authorize(users, &route, r)
		if refused != nil {
			g.noteDenied(r, &route, refused)
			g.refuse(w, r, route.format, refused)
			return
		}
		next.ServeHTTP(w, r.WithContext(scope.WithUser(context.WithValue(r.Context(), rolesKey{}, a.roles), user)))
	})
}

// checkCertificate refuses a request that has neither a client certificate that it needs, nor the credentials of a user.
func (g *Guard) checkCertificate(users *Users, r *http.Request) *refusal {
	if !g.opts.LacksCertificate(r) {
		return nil
	}
	if users != nil && len(r.Header["Authorization"]) > 0 {
		_, refused := g.authenticate(users, r)
		return refused
	}
	if users != nil && r.Method == http.MethodGet { // A browser then asks for a password.
		return refuse(noCredentials, "a client certificate or other credentials are required")
	}

	// A sender may have left out its certificate because its CA was withdrawn. After a 401, it would drop its samples.
	return refuse(noCertificate, "a client certificate with a name in client_allowed_sans is required")
}

func (g *Guard) authorize(users *Users, route *Route, r *http.Request) (*account, *scope.User, *refusal) {
	a, refused := g.authenticate(users, r)
	if refused != nil {
		return nil, nil, refused
	}
	if a == nil && route.Port == PushPort {
		a = users.anonymous
	}
	if a == nil {
		return nil, nil, refuse(noCredentials, "authentication is required")
	}
	user, refused := users.chooseTenant(a, r, route.Effect == Reads && route.Roles&Read != 0)
	if refused == nil {
		g.opts.Identified(r.Context(), user)
	} else {
		g.opts.Identified(r.Context(), &scope.User{Name: a.name, Scope: a.reach})
	}
	switch {
	case a.roles&route.Roles == 0:
		refused = a.deny(missingRole, "does not have the role "+route.Roles.String())
	case a.reach != nil && !route.Scoped:
		refused = a.deny(notScoped, "has a scope, and this route can't be restricted to one")
	}
	return a, user, refused
}

func (g *Guard) refuse(w http.ResponseWriter, r *http.Request, format format, f *refusal) {
	g.metrics.refused[f.reason].Inc()
	f.write(w, r, format)
}

// noteDenied remembers a client whose samples are refused for good.
func (g *Guard) noteDenied(r *http.Request, route *Route, f *refusal) {
	switch status := reasons[f.reason].status; {
	case route.Roles != Write || route.Effect != Stores:
	case status == http.StatusUnauthorized:
		g.unknown.Record(r.RemoteAddr, r, true, time.Now())
	case status == http.StatusForbidden:
		g.forbidden.Record(r.RemoteAddr, r, true, time.Now())
	}
}

// DeniedWriters returns the clients whose writes have recently got 401, and those whose writes have got 403.
func (g *Guard) DeniedWriters() (unknown, forbidden []refused.Client) {
	return g.unknown.Recent(time.Now()), g.forbidden.Recent(time.Now())
}

// MayReadStatus reports whether the caller of a public route may see details about the node and its cluster.
func (g *Guard) MayReadStatus(r *http.Request) bool {
	users := g.users.Load()
	if g.checkCertificate(users, r) != nil {
		return false
	}
	if users == nil {
		return g.isInAudience(r) || g.opts.Visitors.Read && !g.LacksUsers()
	}
	a, _ := g.authenticate(users, r)
	return a != nil && a.roles&Read != 0 && a.reach == nil
}
