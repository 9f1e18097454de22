// Package storage stores the samples of one node and answers selections of them. It does not know about other nodes: a
// single process can use it alone.
//
//	Append ──► wal ──► head ──flush──► parts in Pebble ──seal──► one a day ──[fold──► windows]──retain──► gone
//	            └── checkpoint: the head as it is, so that the log before it can go
//	Select ◄── head + parts, joined in the order of series.Compare
//
// # The life of a sample
//
// A sample is first in the log and the head, which keeps older chunks in scratch files if they exceed Options.ClosedBytes.
// When its slot of two hours and a grace period for late samples have ended, a flush writes one part for each slot: sorted
// tables that Pebble ingests atomically and unchanged, so that a flush writes each sample once. Later samples for such a slot
// wait in the head for the next flush, which writes another part for the slot. Some hours after the end of a day (UTC) it is
// sealed: its parts are merged into one. Parts that come later still are the day's overlay. The day is sealed again when the
// overlay is large or old enough. Samples imported from another node are an overlay too. A part is dropped when its newest
// sample is older than the retention; if the total size exceeds its limit, the oldest parts are dropped. With Options.Tiers
// a day is folded instead: rewritten with windows of 5 minutes in place of samples (chunk.Window), and dropped when it passes
// the retention of windows. Samples that are written for such a day later stay raw until no more arrive, and then join its
// windows. Of two windows that overlap, the one with more samples is kept (SealInfo.Ignored).
//
// With retention by selector (Expire), some series expire earlier. Their samples are hidden, and parts are rewritten without them.
//
// A selection for a long window may get cached summaries in place of the samples in whole parts (summarized.go, package summaries).
//
// Seals, downsampling and monthly merges stream their parts series by series, so their memory does not follow the size of a day.
// When a merged month is imported or rewritten, the windows of series that stay the same are not encoded again.
//
// Import, Mend and Backfill write parts directly. Import stores a set as it is, and Mend only what is missing of it. Backfill is
// for restores and imports of history. It also stores only what is missing, and downsamples days that are due on the way in, into
// a part for each month. It never reduces the resolution of existing samples: windows for days that are not due lie in raw parts,
// and windows that are wider than their part's tier keep their width without affecting other samples. While imports for a day
// keep arriving, its parts are merged only when they have doubled its size. WaitForMerges keeps them from outrunning merges.
//
// # Invariants
//
//   - An acknowledged sample is in the log or in a part at all times. The log is truncated only after a checkpoint, which
//     has the state of the head after every record before the cut. DB.barrier ensures this: a record is encoded, added to
//     the log's buffer and applied to the head under its read lock, and the log is cut under its write lock. After a flush
//     the cut is the line, drawn when the slot ended, and the checkpoint leaves out what the log has since then.
//   - Flushed samples are not replayed: each part of a flush has a mark (before, segment), and a replay skips samples that
//     are before both.
//   - A sealed part, and one rewritten without deleted samples, names the parts that it replaces. They are dropped once it
//     is ingested, or at the next start, so that after a crash either they or the new part count. Before that, a checkpoint
//     removes their samples from the log, since their marks will be gone. Samples hidden by a tombstone are left out, since
//     a tombstone does not apply to later parts.
//   - A tombstone hides samples until its parts are rewritten. Each part indexes its tombstones by label values, so that a read costs
//     about the same however many there are (deletions.go).
//   - A dropped shard is hidden by one row of the store (dropped), which names the parts that existed at that time. It
//     survives restarts and applies only to those parts, so that a shard that returns has only what was written or imported
//     since. Its rows are deleted later: with tables that have nothing else, or when the part is rewritten by a seal or
//     because much of it is hidden. Rows are excised only when no read is in progress that began before they were hidden.
//   - Once the change log is durable, the WAL has an entry for each change: in the record of a frame, or synced before parts
//     change. Each checkpoint has a snapshot of the change log.
//   - A select never misses a sample: it reads the head first and the list of parts second, and a flush adds its parts to
//     the list before the head drops the samples.
//   - One series never fails a flush or a merge. It is kept as it is if it can't be processed (unprocessed.go), and continues in
//     further parts if it is too large for one (overflow.go).
//   - No record is acknowledged while the disk is nearly full. The reserve is left for flushes and checkpoints, which free
//     space.
//
// # Maintenance
//
// Each job of maintenance is a type with its own state: flusher (flush.go), checkpointer (checkpoint.go), retainer (retention.go),
// sealer (seal.go), downsampler (downsample.go), reclaimer (reclaim.go) and sweeper (sweep.go). DB.Maintain says in which order they
// run, and why. The last four replace parts through the rewriter (rewrite.go). Jobs have no locks of their own: their methods are
// called with DB.maintenance held, or during Open.
//
// # Long work
//
// Flushes and merges encode series on a quarter of the cores, and one goroutine writes the part. They, checkpoints and replays
// check for an interruption at each series, row or record, and then leave nothing behind but what a crash would.
//
// A rewrite replaces parts by one: a seal, a downsampling, a monthly merge, or the removal of deleted, dropped or expired samples.
// It can take hours, so it holds the maintenance lock only to begin and to install its result. Short work goes on beside it:
// flushes, checkpoints, deletions, imports, snapshots and retention. Two rules keep removed samples from coming back:
//
//   - The result gets its sequence number at the beginning. So tombstones, dropped shards and retired policies that come later
//     apply to it, as if it had existed since then. Parts that arrive meanwhile are left for the next rewrite.
//   - Only one rewrite runs at a time, and those records are removed only once no part needs them, including a result that is
//     being written. Likewise, hidden rows are excised only between rewrites.
//
// Where that is not enough, short work abandons the rewrite, and waits until it has stopped and its files are removed:
//
//   - Retention or quarantine removes an input.
//   - Shards are dropped from an input by Holdings that are older than the result.
//   - Samples that may become windows are corrected.
//   - The size limit needs a day downsampled, while windows are being rewritten.
//   - A flush lacks disk space, or less is free than the rewrite must leave. Only this counts as a failure, with a delay.
//
// None of these repeats by itself: each removes the cause, or is checked before the next attempt begins.
//
// # Moves
//
// A move (Receive and Import) encodes series on half of the cores, and writes chunk rows and indexes side by side on up to four.
// Like a rewrite, it takes its sequence number first, and releases the maintenance lock until its tables are complete. So flushes
// do not wait for it, and tombstones and retired policies that come meanwhile apply to its parts. They are not removed before those
// are in the list (partList.pendingSeq).
//
// # Locks
//
// Locks are taken in this order: DB.rewriting (one piece of long work at a time), DB.maintenance (one piece of short work at a
// time), DB.reading, DB.barrier, DB.parts.mu, part.use.
//
// All exported methods are safe for concurrent use. Call Run once, between Open and Close.
package storage
