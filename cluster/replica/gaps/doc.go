// Package gaps finds the times for which this node may lack samples that other nodes have acknowledged.
//
// A node acknowledges a write when each replica has stored it, or when it has buffered it on disk for the replicas that have
// not (see package ingest/replication/outbox). A replica that can't be reached learns nothing of that write. But it notices that the
// heartbeats of the node stop. Heartbeats also say whether the node has buffered anything for the replica, and with which
// placement it writes. So each heartbeat can confirm that the replica lacks nothing of that node. A replica needs the
// confirmations of its writers (placement.Writers): the present and former replicas of its shards. When one is missing, it
// has a gap in the shards that it shares with that writer:
//
//	last heartbeat of a writer                  gap of this node
//	it has buffered nothing for this one        none: this is a confirmation
//	it is older than a second                   open, from an hour before the last confirmation
//	it was a goodbye                            none, while the other replicas vouch for it
//	it has buffered something for this one      the same, until all of that is delivered
//	its placement is older than the fence,      the same, until both know the same placement: writes may go to
//	  or newer than this node's                   other replicas, or this node may not be one any more
//	it is lost, or removed from the cluster     closed, from an hour before the last confirmation to the latest
//	                                              timestamp that it can have acknowledged
//
// The hour is for samples that arrive late. Other nodes learn of the gaps by gossip, and read other replicas for these times
// (see package querier/plan). Until they have learned of them, this node refuses their queries.
//
// # Unconfirmed history
//
// An hour does not cover a backfill. A running writer publishes the real age of its hints, but that entry goes away with the
// writer. So after a restart, or when a writer falls silent while it has hints for this node, all earlier times of their shared
// shards are unconfirmed, until that writer confirms or is lost. Most such replicas lack nothing, so this is a weaker kind of gap
// (Tracker.Unconfirmed): it steers reads and can cause a warning, but fails no query, and nothing waits for it.
//
// A replica that keeps running while it is cut off hears of no hints. So the same applies once a quorum of a shard's replicas has
// been silent for some seconds, and to a silent writer whose older hints are known from gossip. Any other silent writer costs only
// the hour, or every crash would make all queries of history merge the surviving replicas.
//
// # Why the writers are enough
//
// The claim is that a replica b either has every sample of shard s that was acknowledged a second ago, or has a gap there.
// Only a node x that is a complete replica of s in its own placement acknowledges such a write (package ingest/replication/router).
//
//   - If x holds s in b's placement, it is a writer. That includes a replica that is still filling, since it may become
//     complete before b learns of it.
//   - If x has given up s in b's placement, it is a former replica, and so a writer, until it is released. It asks for that
//     only after it has saved a placement whose fence excludes its earlier writes, and when it has no hints or dropped samples
//     for the replicas of s. A node that is removed instead is treated like a lost one.
//   - If x got s after b's placement, its copy started in an epoch that b does not know, and only after enough of the
//     previous replicas followed that epoch. So a replica that b does know has a newer placement, and stops confirming.
//
// When b then learns a placement with a new writer, it can't tell for how long that node has been writing. But by the last
// case it began after some known writer stopped confirming. So a new writer's gap starts at the oldest confirmation. If a
// node was removed in the epochs that b skipped, b may never have heard of it, and hands the same time over to repair.
//
// Until all nodes of a cluster support forwarding, each of them coordinates every shard, and all are writers. At the switch
// they become former replicas of the shards that they don't hold.
//
// # Goodbyes
//
// A node x that shuts down cleanly with an empty outbox says goodbye. That alone proves nothing for long: x may restart, cut
// off from b, and acknowledge writes without it. But such a write is stored by another replica, which forgets the goodbye as
// soon as x connects. Heartbeats list the goodbyes that their sender still holds. So b renews the confirmation of x from
// the heartbeats of all other replicas of their shards, and has a gap within a second if one of them stops listing x.
// Goodbyes are not saved: a node that restarts has a gap until x returns, and so do the replicas that depend on its word.
//
// # Silent nodes
//
// When a node dies, it is the only replica of its shards that reports no gap. So queries and forwarded writes avoid nodes
// that have stopped sending heartbeats (Silent). A node knows that of its own peers, and publishes it (SilentPeers). Any
// other node counts as silent when most of its peers say so (SetReports).
//
// # Lost nodes
//
// A node that is lost may come back, and write with its old placement. Once enough replicas reject such writes, none can be
// acknowledged any more (Options.Fenced), and the gap is closed. What the node had buffered may never be delivered, so the gap
// is handed over to repair (Options.Lost). It then covers all earlier times too, if this node has restarted since the last
// confirmation or was waiting for hints.
//
// # Pauses and restarts
//
// When a suspended process continues, it first reads heartbeats that were received before. They confirm nothing.
//
// doubts.json in the data directory has the time of each node's last confirmation, so that a node knows after a restart for how
// long it was away. It is replaced every minute, and whenever a gap would be forgotten otherwise. docs/internals/formats/doubts.md
// describes it. Without the file, the gap begins at the earliest time there is, until all writers have confirmed.
//
// # Use
//
// Update reads the latest heartbeats. It is cheap, and called before each query. Gaps and Silent return what the last Update
// found. All methods may be called concurrently.
package gaps
