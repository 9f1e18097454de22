// Package api implements Prometheus' HTTP API.
//
// Every URL has a row in the table in routes.go. The node mounts them. A request passes these steps:
//
//	edge (metrics, panics, body limit, readiness)
//	  → parameters (request.go)
//	    → a handler: query.go, labels.go, status.go, ... returns a response or an error
//	  → envelope (response.go) → bytes (json.go) → gzip, socket (body.go)
//
// Remote read (read.go) and federation (federate.go) have other formats than JSON, and write their own responses. Like
// those of /series and of instant queries, they are encoded from the storage's own labels (querier.Selection, querier.Table).
//
// Handlers reach the rest of the system through Options: the Engine, statistics of the storage, and functions that
// describe the node. If a node lacks such a function, its URL returns an empty result or 404.
//
// # Errors
//
// Each error has a kind: its own, if it wraps failure, or else the one that classify finds. The table kinds in
// errors.go has the errorType and the HTTP status of each kind.
//
// # Memory
//
// A response is written to a pooled buffer, which is sent whenever it exceeds spillBytes. So there is no copy of a
// large result. The engine's result is released after the last byte was written, since its slices are pooled.
//
// An API may be used concurrently.
package api
