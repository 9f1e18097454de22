// Package head keeps the newest samples in memory until they are flushed.
//
// # Series
//
// A series has a reference: its index, dense in order of arrival, and a generation, which distinguishes the series from
// earlier ones with the same index. The generation is a counter of the whole head that each GC increments; it is stored with
// the series. Series are in pages of 256:
//
//	page   mutex | cell ×256, 72 bytes | fingerprint ×256 | newest closed chunk ×256 | slabs         | sheets
//	               gate, generation,                                                   closed chunks   spilled chunks
//	               open: chunk.Open
//
// The common sample is a float without start timestamp, later than the last one of its series. It takes the fast path: it
// reads the gate, which tells whether the reference is valid and the open chunk has plain floats, and appends to the open
// chunk. It needs no lookup, and allocates nothing except for the chunk's growth; a series that stands still grows nothing. A
// frame locks a page once per run of samples for it. Unsorted frames are first sorted by page if that makes runs; otherwise
// cells are read ahead. Several samples of a series are appended at once. Everything else takes the slow path: closing
// chunks, start timestamps and histograms (chunk.Builder), late samples.
//
// A chunk never extends over several slots. Slots are SlotMillis long and aligned to that length, and are flushed as a
// whole.
//
// # Closing chunks
//
// Encoding a full chunk costs as much as dozens of appends, and series with the same interval fill their chunks in step. So the
// first chunk of a series in a slot, or after a start, is full at 60 to 120 samples, depending on its page, which spreads this and
// all later closings over 61 scrapes. The series of a page still close theirs together, and are spilled together. A chunk that
// can take the rest of the slot is not closed early, so at an interval of a minute a slot has one chunk. All series close a
// chunk when a slot begins, but that only copies it: the last chunk of a slot waits for its flush as it is.
//
// # The budget
//
// The head counts the memory of open chunks, of buffers for late samples and of exemplars whenever one of them grows or is freed,
// and estimates that of its series from a few totals (memory.go). A batch that takes the sum beyond Options.Bytes frees memory
// itself, between two pages (budget.go): it halves the length of the chunks in the pages that take the most, down to
// chunk.ShortSamples, closes those that are longer, and frees what the others had reserved. If the head is still a sixteenth over,
// it closes the chunks of builders whatever their length. Shrink doubles the lengths again when there is room.
//
// The head rejects nothing for memory. It reports what its series need at the shortest length, so that the write
// path can refuse new ones.
//
// # Spilled chunks
//
// Closed chunks of two hours would be most of a series' memory. When they exceed Options.Spill.Bytes, Spill moves those of one
// page after the other to files, as a sheet for each slot. Readers copy from there what they need, without holding a lock
// (gather.lock). The files are no part of what is durable: they are never synced, the log and the checkpoint have the same
// samples, and a start makes them anew. A file is removed when its last sheet is flushed. Every read verifies a checksum.
// If that fails, the reader restores the damaged sheets from the log before it continues (restore.go).
//
// # Late samples
//
// A sample that is not newer than the last one of its series waits in a buffer of the series. Floats go to its late chunk, a second
// open chunk. Histograms, and floats with another start timestamp than that chunk's, go to a sorted list. So do floats that don't ascend,
// until there are four, for which the chunk is written anew. A full buffer is encoded as closed chunks and freed. These may overlap
// others; readers merge them.
//
// A replica that catches up gets late samples for all its series, one at a time. So the buffers have a budget of 32 bytes for each series
// of the head. Beyond it a late chunk is full at 30 samples and a list at 4, and Shrink closes the buffers that have stopped growing. It is
// no hard limit, since chunks of single samples would take more memory than the buffers, and be slow to read. But if the head exceeds
// Options.Bytes, and the buffers take a quarter of that, they are closed however few samples they have.
//
// Duplicates are dropped: at once if the sample equals the last one, is in the list, or would be the first in its buffer, and otherwise
// when the buffer is encoded or merged. Only a limited number of chunks in memory is searched for them, so that a duplicate may stay
// until the flush merges the chunks. Among different samples for one timestamp series.CompareValues chooses, at that time or when they
// are read.
//
// With an out-of-order window, a late sample must not be older than the window before the head's
// newest sample, as in Prometheus. Samples that are in order within their series are always taken.
//
// # Flush and checkpoint
//
// StartFlush marks the chunks of some slots. They stay in place, visible to Select, until Done drops them or Abort unmarks
// them. Samples that are appended meanwhile are left for the next flush. Only one flush runs at a time.
//
// Checkpoint writes the whole head as records, which LoadCheckpoint accepts in any order and concurrently. Everything logged
// before the log was cut must be in the head when Checkpoint begins, so the caller blocks Refs and Append during the cut.
// Samples appended during the checkpoint may be in it or not; Replay of the log from the cut on restores them in any case.
// DrawLine at a cut, a flush of everything before the line and CheckpointFromLine make a checkpoint for that cut without
// later samples. A record:
//
//	record = version u8 (1) | kind u8 | body
//	kind 1   uvarint generation that the next series gets
//	kind 2   series...:
//	         uvarint index | uvarint generation | uvarint len(labels) | labels
//	         | varint last timestamp in order (the least there is: none yet)
//	         | uvarint len(row) | row of closed chunks | uvarint len(row) | row of the open chunk
//	kind 3   a frame (package frame) with exemplars and metadata only
//
// Rows are defined by package chunk; the second has one chunk or none. A series with many chunks has several entries, the
// last one with the open chunk. A record is at most MaxRecordBytes long unless a single chunk or frame is longer.
//
// A replay does not encode full chunks, so that the node starts faster, and neither does a backfill. Shrink does so afterwards.
//
// # Concurrency
//
// A Head is safe for concurrent use, but LoadCheckpoint and Replay must come before anything else except Spill. Locks are taken
// in this order: flush, restorer, creation, budget, spiller, directory, index, page. Nothing blocks while holding a page's lock.
package head
