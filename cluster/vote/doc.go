// Package vote keeps the settings of one node from acting for the whole cluster.
//
// Settings reach the nodes one by one, and a rollout may miss one. So each node publishes its own on a Board, and whichever node
// has a duty applies the value that has won the vote:
//
//	node a   replication factor 3, digest of alertmanager.yml, ...  ─┐
//	node b   replication factor 3, ...                               ├─ gossip ─► Board ─► Tally ─► Winner, Outliers
//	node c   replication factor 1, ...                              ─┘
//
// A value wins if more living nodes have it than there are nodes, living or not, with any one other value. So a tie keeps the value
// in force, and a death never decides a vote. A node whose value is unknown votes for the one in force.
// Rule files have their own summary in gossip, and are counted in the same way (see Wins).
//
// Nothing is stored, and Raft's leadership does not depend on any of it. docs/internals/formats/gossip.md describes the entry. A Board may be
// used concurrently.
package vote
