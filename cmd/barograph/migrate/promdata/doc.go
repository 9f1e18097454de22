// Package promdata reads the data directory of a stopped Prometheus server, a snapshot of one, or a copy of the blocks
// in a Thanos or Mimir bucket:
//
//	01J…/           a block of two hours or many days
//	  meta.json     its time range, and the external labels that Thanos adds
//	  index         its series, and where their chunks are
//	  chunks/       000001 …
//	  tombstones    what was deleted from it
//	  deletion-mark.json, with which the block is skipped
//	TENANT/01J…/    the blocks of Mimir and Cortex
//	wal/            series and samples that are in no block yet, about the last three hours
//	  checkpoint.N/ what is still needed of the segments up to N
//	  N+1 …
//	wbl/            the same for out-of-order samples
//
// A [Reader] returns encoded chunks for one time range at a time, ordered by the fingerprint of the labels that the
// caller wants to store them under. Prometheus keeps neither blocks nor logs in that order:
//
//   - For a block, the reader sorts references to its series, which takes 16 bytes for each. Index entries and chunks
//     are read from the files on demand, rather than mapped, so that memory use does not grow with the block.
//   - The logs are read once, and distributed by day and fingerprint into a [spool.Spool]. The samples of one bucket at
//     a time are then encoded into chunks.
//
// Corruption costs the smallest unit that has its own checksum: a chunk, the index entry of a series, or the rest of a
// log segment. Each loss is reported, and reading continues.
//
// Prometheus' own packages decode the contents of the files. The framing of the log is decoded here, because
// Prometheus' package for it would link much other code. Nothing is written to the directory.
package promdata
