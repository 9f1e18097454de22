// Package oidc verifies JSON Web Tokens from an OpenID Connect provider, and maps them to configured users.
//
//	token ─> cache ─> algorithm, issuer, audience, times ─> signature ─> claim ─> user name
//	                                                            │ unknown key
//	                                       Run <────────────────┘
//	                                        └─> discovery document ─> key set
//
// A token only chooses a user. Roles, scopes and limits always come from the configuration.
//
// Only Run talks to the provider: after Apply, periodically, and when no known key verifies a token. It pauses between
// fetches, so clients cannot use a node to flood the provider. A token that no known key verifies waits for the next fetch, and
// is only rejected once a fetch that began after its arrival has succeeded. Otherwise the error is ErrUnavailable, which
// tells the client to try again. A fetch that fails changes nothing, so known keys keep working during an outage.
// A key set without usable keys withdraws the known ones, but counts as a failure.
//
// The cache of verified tokens is emptied whenever the keys or the settings change.
//
// All methods of Verifier are safe for concurrent use.
package oidc
