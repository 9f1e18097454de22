// Package export writes the samples of a running Barograph as Prometheus blocks.
//
//	server ── bundle ──> convert ──> blockWriter ── rename ──> DIR/01J…/
//	(client.go)         (convert.go)  (block.go)             (directory.go)
//
// Time is divided into periods of the block duration, which are exported from the oldest on. The series of a period are
// requested one shard at a time, and a shard that is too large for one response is halved (package exportapi). Remote read would not
// do as the source: it has no windows, cannot divide the series, and does not say when it leaves something out.
//
// # Memory
//
// An index needs its series in the order of their labels, and their chunks in that same order, but the server sends them by
// fingerprint. So a block's labels stay in memory and its chunks in a temporary file, until they are sorted. Prometheus'
// index writer also holds all symbols and maps the index. A block is therefore finished when these would take too much
// memory, and the remaining series of its period go into further blocks.
//
// # Downsampled data
//
// A window of floats becomes its last sample, and the samples that a counter needs to keep its increase. Its minimum,
// maximum, sum and count become samples of four other series (windows.go).
//
// The server keeps a downsampled month in one part. It is requested at once, and waits in a temporary file for its periods (month.go).
//
// # Resumption
//
// The file barograph-export.json has the parameters, the finished blocks, and the cursor behind the last of them. A block is
// committed in three steps, each of which is durable before the next one:
//
//  1. It is written under a temporary name, which Prometheus and barograph import ignore.
//  2. The file is replaced by one that lists the block and has the new cursor.
//  3. The block is renamed.
//
// The next run renames a temporary block that the file lists, and removes any other. So every sample is in exactly one block,
// wherever a run is interrupted.
package export
