// Package replica keeps the replicas of one node complete, and decides when the node may give samples up.
//
// Each package below it has one algorithm. The Manager joins them, and owns the order between them:
//
//	gaps       misses the heartbeats of writers, which may have hints for this node ─┐
//	losses     finds what the storage has lost while the node was down               ├─► repair   copies what is missing
//	the outboxes of other nodes report the hints that they have discarded ───────────┘      │
//	                                                                                        ▼
//	move       fills new replicas, and says which shards to drop                horizon   records what nobody has any more
//	rescue     takes a snapshot before a drop if this may be the last copy
//	deletions  makes all replicas delete the same samples
//
// What a replica lacks, or has yet to delete, is a gap. The Manager publishes gaps by gossip, and gives the query planner a View of them.
//
// The simulations in cmd/barograph/node test the Manager, on whole nodes.
//
// # Invariants
//
//   - Queries know a gap before the samples are out of reach, so a corrupt part is quarantined only after its gap is opened.
//   - A gap that passes from one package to another is in at least one of them, because the giver is read first.
//   - Nothing is copied while either side is behind with its deletions, and no hint outlives a deletion of its time range.
//   - Every drop of shards passes the guard of package rescue.
//   - A copy of a returning shard starts only after a drop that was decided before its return.
//
// # Concurrency
//
// A node calls Open, perhaps Reattach, Serve and Run in this order. All other methods may be called concurrently. Where both are
// held, the lock of deletions comes before that of the view.
package replica
