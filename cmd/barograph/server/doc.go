// Package server is the HTTP server of a node, for the main port and the push port. It knows no routes.
//
//	Listen ──> connection limit ──> TLS and users (package webconfig) ──> security headers ──> handler
//
// It limits connections, the size of headers, and the time to read a request. BodyDeadline and Gate wrap single handlers:
// the first limits the time to read a body, and the second lets a node finish its writes before it shuts down.
//
// Server.Run may be called once, and Server.Shutdown any number of times, by any goroutine.
package server
