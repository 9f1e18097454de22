// Package access authenticates HTTP requests, and decides which routes their users may call.
//
//	request ─> credentials ─> user ─> role of the route ─> tenant ─> scope.WithUser ─> handler
//	              │ wrong: 401           │ missing: 401 for anonymous, otherwise 403
//
// Settings are the section barograph.access, and Load turns them into immutable Users. A Guard enforces the current Users,
// and a reload replaces them. Routes is the one table of all routes; a route that it lacks is refused to all users. Handlers
// enforce scopes and limits themselves, through package scope.
//
// Without Users, the node's Audience decides. By default that is its own machine, and others get 503, so that senders retry.
//
// Scopes records each user's scope in the data directory, and puts it back into Settings that leave it out.
//
// The Authorization header takes precedence over a client certificate. Only a request with neither is anonymous.
//
// Secrets are kept only as hashes. Before a hash is looked up or compared, it is hashed again with a random key, so the
// time that this takes says nothing about any secret. Checking a password with bcrypt is slow on purpose: see passwords for
// how its cost is limited.
package access
