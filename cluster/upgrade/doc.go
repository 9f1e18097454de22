// Package upgrade lets an operator try a release on all nodes, and still go back.
//
//	rolling upgrade ──> all nodes run the release ──> a day passes, or ──> finalized
//	                                                  cluster finalize
//	└───────── only formats of the previous release are written ─────────┘
//
// Finalizing commits the new version to Raft (package protocol). The previous release exits on that entry, so nothing about the
// trial can be kept in Raft. Instead, each node publishes by gossip since when it has run this release, and the trial ends a day
// after the latest of these times. A node that was rolled back in between starts anew (Tenure).
//
// All nodes must be up for finalizing, because a node that is down may come back with any release.
//
// That spans one release. Data from before a finalized protocol.Oldest is converted at its first start, with no way back, so a
// member refuses it until the operator confirms that the whole cluster was stopped (Start).
//
// A standalone node is a cluster of one. All methods may be called concurrently, and Run only once.
package upgrade
