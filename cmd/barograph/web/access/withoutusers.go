package access

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
)

// An Audience says whom a node serves while it has no users.
type Audience uint8

const (
	// OwnMachine is the default. Other clients get only the health checks, and what Visitors allows.
	OwnMachine Audience = iota
	// Everybody is the audience of a node that was opened on purpose, or whose web configuration checks its clients.
	Everybody
	// Nobody is the audience of a node that should have users.
	Nobody
)

// Visitors says what other machines may do with the audience OwnMachine. It lets a node that replaces a Prometheus offer what that
// did. The zero value allows nothing.
type Visitors struct {
	// Read grants the role read.
	Read bool
	// RemoteWrite and OTLP open those receivers.
	RemoteWrite, OTLP bool
}

func (v Visitors) mayCall(route *Route) bool {
	switch {
	case route.isRemoteWrite:
		return v.RemoteWrite
	case route.format == otlp:
		return v.OTLP
	}
	return v.Read && (route.Roles == Public || route.Roles&Read != 0)
}

const (
	// OpenOnPurpose is the advice for a node that should have users, and whose file lacks them.
	OpenOnPurpose = "set barograph.access.enabled to false, as in `access: {enabled: false}`, to open the node on purpose"
	// AdmitClients is the advice for a node that serves only its own machine.
	AdmitClients = "Give the clients tokens and add their users to barograph.access, as docs/operations/security.md describes. " +
		"To open the node to everybody who can reach it instead, start it with --web.open-access, or set barograph.access.enabled to false."
	// UsersMissing explains why a node with the audience Nobody refuses a request.
	UsersMissing = "This node or its cluster has had users, but its configuration has no barograph.access, so it serves only health checks. " +
		"Add that section and reload the node, or " + OpenOnPurpose + "."
)

// serveWithoutUsers passes on the requests of the node's audience.
func (g *Guard) serveWithoutUsers(w http.ResponseWriter, r *http.Request, route *Route, next http.Handler) {
	switch {
	case g.isInAudience(r):
		next.ServeHTTP(w, r)
	case route.reloads() && isLocal(r) && g.isOwnName(hostOf(r)): // The file may have the users by now.
		next.ServeHTTP(w, r)
	case g.opts.Audience() == Nobody:
		g.refuse(w, r, route.format, refuse(usersMissing, UsersMissing))
	case g.opts.Visitors.mayCall(route):
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), rolesKey{}, Read)))
	default:
		g.strangers.Record(r.RemoteAddr, r, route.Effect == Stores, time.Now())
		g.refuse(w, r, route.format, refuse(notLocal, g.explainRefusal(r, route)+" "+AdmitClients+" (err-barograph-not-local)"))
	}
}

// isInAudience reports whether a node without users lets a request do everything.
func (g *Guard) isInAudience(r *http.Request) bool {
	audience := g.opts.Audience()
	return audience == Everybody || audience == OwnMachine && isLocal(r) && g.isOwnName(hostOf(r))
}

func (g *Guard) explainRefusal(r *http.Request, route *Route) string {
	switch {
	case isLocal(r):
		return fmt.Sprintf("This node has no users, so it answers only under its own names, and not as %.100q. "+
			"If that is the name of a proxy, see docs/operations/network.md.", hostOf(r))
	case g.opts.Visitors.Read && route.isRemoteWrite:
		return "This node has no users, so other machines may only write to it with --web.enable-remote-write-receiver."
	case g.opts.Visitors.Read && route.format == otlp:
		return "This node has no users, so other machines may only send it OTLP with --web.enable-otlp-receiver."
	case g.opts.Visitors.Read:
		return "This node has no users, so only its own machine may use this route."
	}
	return "This node has no users, so it serves only clients on its own machine that connect to localhost."
}

// isLocal reports whether a request comes from the node's machine. Other loopback addresses don't count, because the proxies of
// service meshes use them for the requests that they pass on.
func isLocal(r *http.Request) bool {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // An invalid address equals neither.
	address := peer.Addr().Unmap()
	return address == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || address == netip.IPv6Loopback()
}

func hostOf(r *http.Request) string {
	return strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")
}

// isOwnName reports whether nobody else decides what a host resolves to. Otherwise a page of that host, in a browser on this machine,
// could use the node (DNS rebinding). Browsers always name a host.
func (g *Guard) isOwnName(host string) bool {
	isHost := func(name string) bool { return strings.EqualFold(strings.TrimSuffix(name, "."), host) }
	if host == "" || isHost("localhost") || slices.ContainsFunc(g.opts.Names, isHost) {
		return true
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// Strangers returns the clients that were recently refused because the node serves only its own machine, if it still does.
func (g *Guard) Strangers() []refused.Client {
	if g.users.Load() != nil || g.opts.Audience() != OwnMachine {
		return nil
	}
	return g.strangers.Recent(time.Now())
}

// LacksUsers reports whether the node refuses all clients, because it should have users.
func (g *Guard) LacksUsers() bool { return g.users.Load() == nil && g.opts.Audience() == Nobody }
