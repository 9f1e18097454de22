// Package retentionrules makes the nodes of a cluster agree on retention by selector, and makes a mistake in its rules harmless.
//
//	each node    publishes the ID of the rules in its configuration, by gossip
//	the leader   decides, and commits a new expiry.Policy through Raft:
//	               all live nodes have other rules, which shorten nothing ──► at once
//	               they may shorten the retention of some series ──► pending ──► after Delay, or when confirmed
//	               a day has passed ──► the cutoffs advance
//	each node    hands the policies to its storage, which hides what has expired
//
// While the nodes' rules differ from each other or from those in force, the cutoffs stand still. So an operator who lengthens a
// rule loses nothing more, however long the change takes.
//
// # Time
//
// Only the leader's monotonic clock measures how long something has lasted. It commits the sum every few minutes, so a restart or
// a new leader makes a wait longer, never shorter. The date is believed only when the clock has kept to it for a day: see wallclock.Bound.
//
// # Nodes that are behind
//
// A node that was down still has samples that the others have expired. So each policy is followed by an entry in the cluster's list
// of deletions (cluster/replica/deletions), which the node carries out by applying the policies. Until then queries, repair and moves do not
// read old samples from it. A policy that is replaced by longer rules stays in the expiry.History, so that such a node applies
// it too, and so that the backup does not take expired samples for lost ones.
//
// Keeper.Run may be called once. All other methods may be called concurrently.
package retentionrules
