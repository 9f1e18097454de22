// Package node builds one Barograph node from the other packages, and runs it. It only wires: a feature's logic, including its
// cluster half, lives in the feature's package and reaches other nodes through package peers. What stays here are the adapters
// between top-level folders, such as those from rules to queries and writes, and the restart after a change of role.
//
// # Life
//
// New reads the configuration and opens the listeners; it starts nothing. Run serves HTTP at once, and then starts the list of
// components in stack.go, which it later stops in the reverse order:
//
//	New ── configuration file, registry, listeners
//	Run ── HTTP: health and metrics respond, everything else gets 503
//	       storage, peers, write path, query path, rules      built
//	       cluster                                            joined
//	       rule evaluation, pushes, scraping, or the standby  running
//	       API                                                mounted: the node is ready
//	       ...
//	       context done: writes get 503, requests drain, and the storage is closed last
//
// member has the parts that only a node in a cluster has. ingest/replication takes writes to the replicas, and cluster/replica keeps
// them complete. Its file, cluster.go, is the only one here that may import package rpc.
//
// # Reload
//
// A configuration is an immutable config.File behind one atomic pointer. Reload first parses and validates the whole new file, and
// finds its warnings. Then it swaps the pointer, and updates the parts that can change while they run. A file that causes an error
// or a panic in the first step changes nothing. The log names changes that need a restart.
//
// # Concurrency
//
// Call New, then Run once. Reload, Addresses and Ready may be called by any goroutine.
package node
