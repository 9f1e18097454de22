// Package outbox buffers frames on disk for replicas that were unavailable, and delivers them later in order (hinted
// handoff). While it has frames for a peer, that peer lacks acknowledged samples: it has a gap.
//
// # Layout
//
// The outbox is a small Pebble store of its own. A peer's frames are in segments. Each is a self-contained log of frames
// (see package storage/frame), with labels in the frame that first uses a reference. After an interruption a segment is
// delivered again from its beginning, since samples are idempotent. It is deleted when all of it was delivered.
//
//	'r' | peer 16 bytes | segment u64 | number u32   → record
//	'g' | peer 16 bytes                              → gap
//	'k'                                              → nothing; see Known
//
//	record = version u8 (1) | zigzag mint | uvarint maxt-mint | uvarint bytes | frame of a log
//	         the times and bytes are of the segment up to here, so that its last record says them all
//	gap    = version u8 (1) | flags u8 | zigzag from | [zigzag lost from | zigzag lost to]
//	         flags: bit 0, there is something lost
//
// Integers in keys are big-endian. Times are in milliseconds.
//
// # Gaps
//
// A gap begins at the earliest buffered sample, and stays open until everything is delivered, since an unavailable peer also
// misses current writes. Samples that are dropped, because the outbox is full or corrupt, are lost here: their time range
// remains a gap with an end, until repair has closed it. So does that of an import that the peer has missed (Lose).
//
//	Put returns ─→ the frame is on disk, and so is the gap
//	Run          ─→ oldest segment first; the last one gone, the gap closes
//	restart      ─→ the same gaps as before
//
// A corrupt outbox that can't be opened is replaced by a new one. Its content is unknown then, so all peers may lack any
// samples. The caller of a new outbox must record this with Begin, or that there was no outbox before. Corruption near the end of
// Pebble's log looks like a torn write, so Close moves the log's content into a table.
//
// # Limits
//
// At most Options.MaxBytes are buffered for each peer; beyond that the oldest segment is dropped. When the free disk space
// is less than twice the reserve, each new segment drops half of the buffered data. When it is less than the reserve, frames
// are rejected with ErrFull, and the write that they belong to fails. The storage rejects writes then, too.
//
// Memory does not depend on the number of series that the node has. A segment numbers its series itself, and ends early
// when their labels, which its delivery holds in memory, are four times Options.SegmentBytes.
//
// # Delivery
//
// A buffered frame has the references of its segment. Run replaces them by the present ones, and sends the frame the same way
// as a new one. Several frames are in flight, and a segment is deleted only when the peer has stored all of them. Run tries every
// second while the peer is ready. A sample whose series is removed from a head on the way (frame.UnknownRef) is not stored, so
// its segment is delivered again.
//
// All methods are safe for concurrent use, but there must be only one Run for the same peer at a time.
package outbox
