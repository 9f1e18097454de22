// Package wal is the write-ahead log. Records are written to segments and synced in groups, replayed after a crash, and
// replaced by a checkpoint when their content is stored elsewhere. A record has a kind and an opaque payload.
//
// # Promises
//
//   - An acknowledged record is in every later replay until a checkpoint covers it. In the mode Batch it survives power
//     loss. In the modes Interval and Off it survives a crash of the process, and power loss except for what these modes may
//     lose.
//   - If a record is acknowledged, all earlier records are in the log too (see "A full disk").
//   - A replay never delivers a record that was not appended, never fails because of corruption, and loses only the corrupt
//     records. It reports and counts unreadable bytes, and leaves them in place.
//   - A record that was not acknowledged may be delivered or not.
//
// # Files
//
// A directory has segments, 0000000000000007.wal, and at most one checkpoint, 0000000000000007.checkpoint, which replaces
// all segments below its number. Both have the same layout. Numbers are little endian, checksums are CRC-32C.
//
//	file   = header, 0 up to 4096, header again, record...
//
//	header =  0  magic "BAROWAL\0"
//	          8  version u8 (2) | type u8 (1 segment, 2 checkpoint) | 0 (6)
//	         16  number u64
//	         24  salt u64               random
//	         32  previous segment u64   0: none
//	         40  its good bytes u64
//	         48  its end u64
//	         56  0 (4)
//	         60  checksum u32           of 0..60
//
//	record =  0  marker F8 B4 FE
//	          3  kind u8                0 ends a checkpoint or fills a page of a segment, 255 is a
//	                             checkpoint's record
//	          4  length u32             of the payload, at most 64 MiB
//	          8  checksum u32           of the payload
//	         12  unsynced u32           distance back to where everything before was on disk
//	         16  checksum u32           of salt, number, the record's offset u64, and 0..16
//	         20  payload
//
// The last record of a checkpoint has kind 0 and the number of the others as u64.
//
// # Corruption
//
// A file may have three kinds of bytes: intact records, records corrupted by the disk, and records that were being written
// when the machine stopped. A reader must skip the second kind, and must not confuse it with the third.
//
// A simple log has a length and a checksum for each record and stops at the first wrong one: one flipped bit loses
// everything after it. A log of pages, where a reader can resume at the next page, loses up to a page, and has to split long
// records. Here the header of a record has a checksum of its own. If it is right, so is the length, and a corrupt payload
// can be skipped. If not, the reader searches for the next marker with a valid header. That checksum covers the offset and
// the file's salt, so bytes within a payload can't be mistaken for a header, even if a client chose them, and neither can
// remains of an older file on the same blocks. So a flipped bit loses one record. In the file's header, which has two copies
// a page apart, it loses none.
//
// Each record says up to which offset the file was synced when the record was written. Invalid bytes before the last such
// offset were on disk once, so they are corrupt. Invalid bytes after it, at the end of the last segment, are a torn tail:
// power was lost during a sync. Pages reach the disk in any order, so intact records may follow torn ones; they are
// delivered. (Corruption of the very last batch can't be distinguished from a torn tail, and counts as one.) A file is never
// truncated or written to again. Instead, the header of the next segment, which begins after the replay, says how far the
// previous one was good and where it ended. Later replays ignore the rest, so a torn tail is reported only once, and a
// segment that lost bytes at its end is noticed. Since each segment names its predecessor, a missing segment is noticed too.
//
// A segment's header and directory entry are synced before its first record is written. So Open removes a file without a
// readable header and without records, since it was never used.
//
// # Group commit
//
// Append copies a record to the current batch, with all checksums except the last: a short lock, no I/O. Run takes the
// batch, starts a new one, seals each record for its position in the file, writes, syncs, and wakes everyone who waits for
// the batch. Meanwhile the next batch fills. A batch has a single result, so a Pos is a pointer to its batch.
// Options.BufferBytes limits the buffer; beyond it Append blocks.
//
// A disk writes whole pages, and if a sync ends within a page, the next one writes that page again. So a batch ends with a
// record of zeros that fills its page, unless that would be longer than the batch itself. If a batch without its last
// records would waste clearly less space, these records are postponed to the next batch, and so are their waiters.
//
// A sync should cover as many writers as possible. Writers announce themselves (Enter, Leave). Run tracks how many were
// recently active at the same time, and syncs as soon as that many wait, or after 5 ms; then it expects only as many as
// there were. So a few writers that each wait for their record, such as connections, share each sync, and a single writer is
// never delayed.
//
// Only the goroutine that has the turn (WAL.turn) may write: Run, Cut, Sync or Close. WAL.mu guards memory and is never held
// during I/O. It may be locked while having the turn, not the other way round. WAL.checkpointing allows one checkpoint at a
// time; checkpoints block nothing else. Reread reads the log while it is in use, and delays the removal of files.
//
// Preallocating segments was measured on ext4 and dropped: fdatasync after 20 KB took 0.25 ms with and without. (Overwriting
// recycled files took 0.15 ms. Thanks to the salt the format would allow that.)
//
// # A full disk
//
// When a write fails for lack of space, the batch's waiters get ErrFull and Append returns ErrFull. What follows the last
// good record of the file is unknown, so that segment is abandoned. Run tries to create a new one ten times a second. The
// records of the failed batch and of the current one are kept in memory and written first when there is space, although
// nobody waits for them any more: later records may depend on them, such as samples on the definition of their series, whose
// Append succeeded.
//
// Any other error of a write, and every error of a sync, is final: all waiters and all later calls get ErrFailed. A failed
// sync is never retried, since the operating system may have dropped the pages and would report success the second time.
//
// # Checkpoints
//
// BeginCut takes the current batch; only for this moment must writers be blocked. Finish writes the batch and begins a new
// segment. The caller writes the content of all previous segments to a checkpoint: a temporary file that is synced and
// renamed, after which the directory is synced. Then older checkpoints are removed, the directory is synced, and older
// segments are removed. A crash at any point leaves a complete older base (a checkpoint, or nothing, with all its segments),
// the newer one, or both. Open uses the newest checkpoint, unless it is corrupt and the older base is complete, and removes
// the rest. Without an older base, the readable records of a corrupt checkpoint are used.
package wal
