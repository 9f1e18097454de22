// Package feed is the change feed, through which data leaves a cluster. It tells a reader which sample times have changed, lets
// it read them, and keeps its progress. The readers are the packages below: standby, backup and sender. The feed imports none
// of them, and no reader imports another.
//
//	Reporter.Report   what has changed since the cursor's stamp?
//	Cursor.Advance    these times enter the backlog
//	Store.Read        the reader reads some partitions of a time range, and stores or sends them
//	Cursor.Done       they leave the backlog
//	State.Commit      Raft replicates the cursor
//
// The storage is the queue: a reader that falls behind fills no disk, and later reads a longer time range. A cursor is
// committed only after its samples are safe, so after a crash the next leader repeats some work, but never skips any.
//
// # Partitions
//
// The highest eight bits of a fingerprint divide all series into 256 partitions, whatever the number of shards. They are the
// unit in which readers divide their work, compare digests and record progress.
//
// # Stamps
//
// A stamp records the state of each node's change log (package storage/changes) when a report was made:
//
//	stamp = version u8 (1) | varint time in ms | uvarint deleted | uvarint n | (node 16 bytes | u64 life | uvarint count)...
//
// An acknowledged sample is on a quorum of replicas, so it is among the changes of the nodes that respond, provided that these
// are enough. A node that does not respond keeps its old entry in the new stamp, and reports its changes later. Change logs
// survive restarts and crashes. If a node does not know its stamp, all times are unverified: a
// reader compares them before it copies them.
//
// # Deletions
//
// Deletions numbers the deletions of the last 30 days. A stamp has the number of the last one, and a report has the later ones.
// A reader applies them before it reads the changes, so it gets what was written after a deletion. A report says if the reader has
// missed some.
//
// # Cursors
//
// Each reader has a State of its own, with a type that embeds Cursor. Only the Raft leader advances it. If there are two for a
// moment, only one succeeds, because a cursor is accepted only as the successor of the current one.
//
// # Reading
//
// Store reads samples as a query does: from replicas that have them all, or from several together. It reports the shards that
// can't be read, and returns the others. Readers mostly want the last minute, in which finding the series takes longer than
// reading them. A Poller avoids that for the series that this node has in memory.
//
// Backups and standbys wait for samples that a node which is down may still have. They go on without those that are gone for
// good or are only at another site, and record Store.Losses.
//
// State and Deletions are safe for concurrent use. Partitions, Backlog and Cursor are values, whose methods return new ones.
package feed
