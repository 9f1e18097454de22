// Package ledger is the replicated state of rules: the groups, the node of each, the progress of its evaluation, and the
// alerts. It is a state of package consensus: Raft makes every node apply the same commands in the same order. It is pure.
//
//	files    a node's rule files        replaces all groups that came from files
//	set      the rule API               puts one group in, or takes groups out
//	assign   the leader                 gives groups to nodes, under the next lease number
//	carry    a joining node, a restore  adds a group with its state, unless the name is taken
//	evaluated the groups' nodes         a timestamp is done: reports, and the alerts that changed
//	alive    the leader                 samples could be taken until then
//	outage   the leader                 no node could take samples for a while
//	inherit  the groups' nodes          rules that are new in a group go on with the alerts that they had in another one
//	settle   the leader                 the series of a group that has left are marked stale, or it is forgotten
//
// # Leases
//
// Each assign command must have the lease number after the last one, or it is rejected: if two nodes think they lead, only
// one succeeds. A group has the number of the assignment that gave it to its node. It is a fencing token: a proposed
// evaluation carries it, and is rejected if the group now has another node or text, or was evaluated further. So assignments
// do not depend on clocks.
//
// # Files
//
// Rule files are rolled out to nodes one by one, and a restarted node may still have the old ones. So a node proposes its
// files only if they differ from its last proposal, whose digest is in the ledger. The files that changed last are in force.
// All nodes should have the same files. Package rollout decides when a node may propose files that remove a group.
//
// # Identity
//
// A group is identified by its owner, namespace and name (rules.Key). State never passes between owners.
//
// A group keeps its state while its text and its mode (rules.Mode) are the same, also if it moves to another file. If one of
// them changes, it keeps its timestamp, and the alerts of the rules that are still in it.
//
// Removed groups and former versions of changed ones are kept (RemovedGroup): their rules may have moved to another group, or come
// back, and then continue with their alerts. The oldest are dropped if current groups need the room.
//
// # Limits
//
// Groups and alerts together are limited to MaxBytes, as counted by Group.size. A command that exceeds the limit is rejected
// with an error. An evaluation whose alerts do not grow is never rejected for it, since each rule has room reserved for its
// report. Error texts are shortened. Groups with owners have quotas as well (quota.go).
//
// # Encoding
//
// Commands, results and snapshots are JSON with a version; docs/internals/formats/ledger.md shows them. Numbers that JSON lacks, such
// as NaN, are strings.
//
// A node that reads an unknown version shuts down, because its ledger would diverge from the others'. So each command has
// the lowest version that can express it. State.Writes returns the newest version that may be proposed: one that all nodes
// can read, or that was committed before. A snapshot has the newest version committed so far.
//
// All methods are safe for concurrent use. A View is immutable.
package ledger
