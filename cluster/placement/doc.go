// Package placement decides which nodes hold which shards. It has pure functions: no clock, no network, no random
// numbers.
//
// Each Placement has a number, its epoch. A shard has complete replicas, which are read and count for the quorum of
// writes. It may also have one replica that is Filling: it receives new writes and a copy of the old samples, and it is
// neither read nor counted until the copy is complete.
//
//	shard 7, epoch 41:   a   b   c                 three complete replicas
//	         epoch 42:   a   b   c   d (for a)     d receives a copy; a stays until d is complete
//	         epoch 57:   b   c   d                 d is complete; a deletes its samples later
//
// A placement changes in steps. Each step is a function that returns the next placement:
//
//	Bootstrap             returns the first placement; all replicas are complete, since there is nothing to copy
//	Join, Drain, Lose,
//	Remove, SetFactor     change the nodes and the replication factor
//	Regroup, Pause        change the layout
//	Next                  starts moves towards the target, up to a limit per node
//	Filled                finishes moves
//
// The following is true for every placement, after any sequence of steps. Tests check it with random sequences:
//
//   - A step only removes a complete replica if the shard keeps as many as it should have, or if the node was removed. A lost node
//     keeps its replicas until other nodes have copies.
//   - A shard changes one replica at a time, so the write quorums of consecutive epochs overlap.
//   - If there are at least as many zones as replicas, no two replicas of a shard are in the same zone. With fewer zones, replicas
//     are spread as evenly as the nodes of the zones allow.
//
// # Acknowledged samples
//
// A write is acknowledged when a quorum of the complete replicas has stored it. While one replica receives a copy, a
// quorum of the replicas that will be complete afterwards must have stored it too (see ingest/replication/quorum). So when the copy
// is complete, every acknowledged sample is still on a quorum. If a replica is removed without a replacement, fewer of
// the others may have a sample than a quorum. Then the shard is Short until another replica has copied everything, or
// no node lacks samples (Sound).
//
// If the replicas of a shard are in several zones, a quorum includes at least two zones. So if two replicas are in one
// zone and the third one in another, the third one has every sample: the two could not acknowledge a write without it.
// That only holds for writes to these replicas: when a replica moves to another zone, a sample that was in two zones
// may be in one. Spread lists the shards for which it holds: all shards at first. A shard stays in the list while
// replicas only move within their zones, and returns to it when no node has lacked samples for a while. Suffice
// implements the rule, and package ingest/replication/quorum tests it against the acknowledgements of writes.
//
// Fence is an epoch. Writes that use an older placement must be rejected, because they would miss a replica that
// receives a copy, or count one that was removed. A node that knows an epoch rejects writes with placements from before
// its fence. When so many complete replicas know the epoch in which a copy started that the others are not a quorum, no
// acknowledged write can miss the new replica, even if nodes come back with an old placement.
//
// # The target
//
// The target is where all replicas would be if moves cost nothing, chosen so that few have to move. Zones come first:
// if l is the largest number of replicas that each zone can have (or all its nodes, if it has fewer), each shard has l
// or l+1 replicas in each zone, limited by the zone's nodes. Then each zone, and each node in it, gets a share by
// weight, with at most one replica of a shard per node. Shares are rounded so that the sum is right, in favour of nodes
// that already have more.
//
// The Layout decides which shards make up a node's share.
//
// # The grouped layout
//
// A replica set is the nodes that hold a shard. The grouped layout keeps the distinct sets few (Cidon et al., "Copysets",
// 2013), so that few pairs of nodes stop writes and a node has few peers. There are at most as many sets as there are
// nodes and zones together. With equal weights and one replica per zone, equal zones give disjoint groups. A node
// beyond that takes a slice of every group, until there are enough such nodes for a new group:
//
//	zone a   a1 a1 a1 a1 a3 a3 a2 a2 a2 a2 a3 a3     a3 has joined; b3 and c3 will take the same shards
//	zone b   b1 b1 b1 b1 b1 b1 b2 b2 b2 b2 b2 b2
//	zone c   c1 c1 c1 c1 c1 c1 c2 c2 c2 c2 c2 c2
//
// That picture is not a special case, but the result of one greedy algorithm (grouped.go):
//
//  1. Take the present set of which the most replicas can stay. Replace its nodes that have left or have their share,
//     preferably with nodes that are peers already.
//  2. Give the new set as many shards as possible, so that a node or a zone reaches a limit. Repeat until all shares are met.
//  3. Assign the shards to the new sets, those with the most nodes in common first.
//
// Replicas that are balanced, and have no more pairs of nodes than the result, stay where they are. So the algorithm
// is idempotent. It might choose differently halfway through its own moves, so the target is computed only when the
// active nodes or the replication factor change, and is stored in the placement.
//
// While lost replicas are being restored, Next starts no moves between active nodes: regrouping comes afterwards.
//
// # The scattered layout
//
// Clusters of earlier releases have this layout until Regroup. Its target needs the fewest moves, and is computed on
// demand. Starting from the present replicas:
//
//  1. Replicas that must go are removed: on nodes that are draining or lost, and in zones with too many.
//  2. Shards that lack replicas get them on the nodes that are furthest below their share.
//  3. While one node has more than its share and another less, a shard moves from the first to the second, possibly through nodes
//     between them. Breadth-first search finds the shortest such way, which costs the fewest moves (augmenting paths, Ford and
//     Fulkerson 1956).
//
// Ties are broken by a hash of shard and node (rendezvous hashing, Thaler and Ravishankar 1996). So the shards of a
// node have their other replicas on many nodes, which all help when the node is lost.
//
// The layout Paused interrupts regrouping. Its target is stored. Pause computes it without step 3, so that only
// restoring and draining continue. Later changes of the nodes use all three steps.
package placement
