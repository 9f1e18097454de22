// Package losses finds out whether the replicas of this node have lost samples while it was down, and gives repair a gap if so.
//
// The storage notices when a part of its data directory is missing, corrupt or older than the rest (integrity.Loss). But a volume
// that was rolled back as a whole is consistent, so only other nodes can tell. The nodes that share shards with this one are its
// witnesses:
//
//	this node                                    each witness
//	at its start     ── which stamp is mine? ──►
//	unknown? a gap   ◄── the last one ──────────  from memory, or from its file after a restart
//	from then on     ── a newer stamp ─────────►  at once after a write, but at most once a second
//
// A stamp is a position in the storage's change log that is on disk, so no crash makes it unknown. A witness gets a newer stamp only
// after the gap for its last one is saved, so an interrupted start detects the loss again. Until its witnesses have responded, the
// node does not answer for any time by itself without a warning (Detector.Gaps).
//
// # Incarnations
//
// A witness that was down during the repair returns with a stamp from before the loss. So each loss begins a new incarnation of
// the node, with a higher number, and the stamps of earlier ones open no gap.
//
// # Hints
//
// A rollback also loses the hints in the outbox. A stamp therefore names the nodes that were waiting for some, and these get a
// gap too.
//
// # Losses that cannot be repaired
//
// Latest keeps their time, for the warnings of a standalone node, and for a standby, which then compares its history.
//
// docs/internals/formats/losses.md describes the files and the messages. All methods but Run may be called concurrently.
package losses
