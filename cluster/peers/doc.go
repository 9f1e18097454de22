// Package peers is how a feature reaches the other nodes of its cluster. With it a package under ingest, querier or ruler
// owns its cluster half: its RPC methods, its replicated state and what it publishes by gossip.
//
//	feature ──> Peers ──┬── cluster.Cluster   gossip, Raft and RPC
//	                    └── Standalone        a cluster of one node, without a network
//
// A feature that is written against Peers runs unchanged on a standalone node: the placement has one node, that node is
// the leader, and a fan-out to the others is empty.
//
// AskAll is the one fan-out. It returns one Response for each node, so that the caller decides what a failure means.
// HandleList and GatherList build on it, for status requests that return a list in JSON.
//
// # Compatibility
//
// The names of methods, states and gossip keys are part of the protocol between nodes, and docs/internals/formats/rpc.md lists the
// methods. A node of an older release answers rpc.NotFound for a method that it lacks. It can't skip a command for a state
// that it does not know, so a feature checks AllSupport before its first command.
//
// # Concurrency
//
// Handle must be called before the node joins its cluster. All other methods may be called concurrently.
package peers
