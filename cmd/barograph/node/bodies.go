package node

import (
	"net/http"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// limitBody gives h the body that the table of routes allows it. The user must be known by then.
func (n *Node) limitBody(route access.Route, h http.Handler) http.Handler {
	switch {
	case route.Body.IsWrite:
		return h
	case route.Body.MaxBytes == 0:
		return server.WithoutBody(h)
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// What reads has a share apart from what changes something, so that queries can't hold up alerts even without users.
		opts := server.BodyOptions{MaxBytes: route.Body.MaxBytes, Cost: route.Body.Cost, Owner: "changes of "}
		if route.Effect == access.Reads {
			opts.Owner = "reads of "
		}
		if user := userscope.UserOf(r.Context()); user != nil {
			opts.Owner += user.Name
		}

		if refusal := n.bodies.Serve(w, r, opts, h); refusal != nil {
			route.Refuse(w, r, bodyStatus(route, refusal.Cause), refusal.Text)
		}
	})
}

// bodyStatus returns the status for a body that was not received.
func bodyStatus(route access.Route, cause server.Cause) int {
	switch {
	case cause == server.TooLarge:
		return http.StatusRequestEntityTooLarge
	case cause == server.TooSlow:
		return http.StatusRequestTimeout
	case cause == server.NoMemory && route.Effect == access.Reads: // As when the queue of queries is full.
		return http.StatusTooManyRequests
	case cause == server.NoMemory:
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
