// Package standby makes a cluster the standby of a region: another cluster, at another site. The standby asks the region what
// has changed, reads that, and writes it to itself as any client would. The region knows nothing of its standbys.
//
//	standby                                                     region (package source)
//	the leader            ── what has changed since the cursor? ─► any node
//	  │                   ◄── times, and the next cursor ─────────
//	  │ Cursor.Learn: these times enter the backlog
//	each node, its share  ── samples of these times, please ─────►
//	  │                   ◄── records (package wire) ─────────────
//	  ├─► Appender: a quorum of the standby's nodes has them
//	  │ Cursor.Done: they leave the backlog
//	  └─► Propose: the nodes agree on the Cursor
//
// # The cursor
//
// The Cursor is all that a standby remembers. It says up to which moment the region was asked for its changes, and which times
// before are still in the backlog. The region's storage is the queue: if the link is cut, no disk fills, and afterwards the standby
// asks for a longer time. A cursor is proposed only after a quorum has stored what has left its backlog. So after any
// crash the next node begins with a cursor that promises too little, never too much, and samples that it reads again change
// nothing.
//
// # Order
//
// The last ten minutes come first, and as fast as the link allows. Everything older follows within Settings.Rate, the
// newest first, in waves of small tasks. Rounds go on while a wave runs, so that neither a long history nor a comparison
// delays the newest samples. What the region can't read at the moment stays in the backlog, and is asked for again at the next
// round.
//
// # Comparisons
//
// Older times may be reported although the standby lacks nothing there: the region has deleted or downsampled samples, or one of
// its nodes has lost its change log, which puts all of the history in doubt. So the standby
// compares digests first, one for each of 256 parts of the series and two hours, and reads only the parts that differ.
// Where it has nothing it reads at once. A comparison costs the region as much as a query for all samples of the time, so
// it has a tenth of the time for them, and compares each part of a slot at most once in 5 minutes on average.
//
// An hour after its end each slot is compared in any case. That finds what else may have been missed.
//
// # Who follows
//
// The leader of the Raft group owns the cursor, repeats deletions and mirrors the catalog. For a moment there may be two. Then
// both have the same samples written, and only one cursor is accepted: each has the number after the one that it follows from.
//
// All nodes read, compare and store. The leader gives each partition to one of its replicas, and each node one URL of the region.
// Both stay the same from round to round, since a node's session has the labels of its series. A node whose task fails is left
// out for a while.
//
//	leader ── plan: what is next? ── team: whose is it? ── task ─► worker, on each node ── Peer ─► region
//
// Three rules keep concurrent tasks correct. What changes while a task runs stays in the backlog, even if the task reports it as
// done. A deletion waits for all tasks. A pause or a promotion cancels them.
//
// # What is copied
//
// Samples of all kinds, with stale markers and start timestamps, as they are at that moment, the exemplars of the same
// time, and each hour all metadata. They come after the region's own elections of HA pairs, so the standby has none.
//
// What is older than the retention of samples, in the region or in the standby, can't be written as a client would: the region
// may have downsampled it into windows. So it is copied as it is stored, and
// imported by each node that is to have it (Options.Import). That is all history when a standby begins, and later what was
// still in the backlog when the retention passed it, or is written to the region for such old days. The import leaves out windows
// where the standby still keeps raw samples. The digests of such a day differ for good, but it leaves the backlog once it is read.
//
// A month that lies wholly in that time is copied at once, since the region keeps it in one part, with chunks of several days. It is
// divided by series into pages, each of which is a short task.
//
// What the region has lost for good is recorded in the cursor, so that queries and backups of the standby report it too.
// They also report the part of the backlog that is more than a routine comparison (Cursor.Uncopied).
//
// What users delete in the region is deleted in the standby, before it reads what has changed.
//
// # Rule groups and pushed groups
//
// After the newest samples of each round, the standby sends the digests of its own groups (package catalog), and gets the
// buckets that differ. It stores them where a primary has them, in Raft or in the files of a standalone node, but neither
// evaluates nor repeats them until it is promoted. There is no cursor for this: whatever has failed still differs in the next
// round. Groups that the primary lacks are removed, except for a day after another cluster has taken its place,
// or a recovery of its Raft group has emptied them.
//
// # Taking over
//
// State.Promote makes the standby the region itself. Most parts of a node depend on that, so each node keeps its Role in a
// file, and starts again when it changes.
//
// Follower.Run may be called once. All other methods may be called concurrently.
package standby
