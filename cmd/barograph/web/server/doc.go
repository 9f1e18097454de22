// Package server is the HTTP server of a node, for the main port, the push port and the gRPC port. It knows no routes.
//
//	Listen ──> connection limit ──> TLS ──> budget for heads ──> users (package webconfig) ──> security headers ──> handler
//
// It limits connections, the size and the memory of request heads, and the time to read a request. WithoutBody, Bodies and Gate
// wrap single handlers: the first hides a body, the second receives one within limits for its size, time and memory, and the
// third lets a node finish its writes before it shuts down. Writes account for their own bodies, in package intake.
//
// Heads and bodies each have a Budget. Small ones need no reservation, so ordinary requests take no lock and never wait.
//
// Server.Run may be called once, and Server.Shutdown any number of times, by any goroutine.
package server
