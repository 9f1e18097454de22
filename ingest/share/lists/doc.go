// Package lists replicates the list of series of each group of pushed metrics by Raft, so that another node can continue a
// group when its owner is gone. Package ingest/push/grouping defines the content of a list, which is opaque here.
//
//	Put(group, list) ─┐
//	Put(group, list) ─┼─ one command ──> Raft ──> State, on every node
//	Put(group, list) ─┘  at a time, with all that came meanwhile
//
// A list changes only when a group gains or loses a series, so steady pushes cause no proposals. It takes 8 bytes for each
// series plus the labels that all of them share: about 1 KB for 100 series. Their total is limited, since each node has
// them in memory and in Raft's snapshots.
//
// All methods are safe for concurrent use. docs/internals/formats/push.md defines the encoding.
package lists
