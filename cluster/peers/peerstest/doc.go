// Package peerstest has a fake of peers.Peers, for tests that run a feature on several nodes without gossip, Raft or a network.
//
//	test ──> Cluster ──┬── Node ──> feature
//	                   └── Node ──> feature
//
// The test decides which nodes are down, which one leads, whether there is a quorum, and which protocol version is in use.
// Nothing changes by itself: for example, a leader that goes down stays the leader until the test names another.
//
// All nodes see changes at once, and share one instance of each replicated state. A request runs its handler in the caller's
// goroutine, when the caller first receives. So a caller must send all its messages before that.
//
// # Nodes that are down
//
// A node that is down is like a machine without power. The contexts of its handlers end, and their responses are lost. Requests to it
// and from it get no answer: they wait until their context ends, or fail when the node is back. Its proposals wait until their
// context ends. The others still see what it has published. The test itself must stop the goroutines of the feature.
//
// # Concurrency
//
// All methods may be called concurrently. A Cluster works in a testing/synctest bubble if it was created there.
package peerstest
