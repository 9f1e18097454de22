// Package summaries caches a summary (chunk.Summary) of each series in each part, so that a rule which repeats increase(m[4w]) reads
// only the samples at both ends of its window. Parts are immutable, so a summary never becomes wrong. Nothing is stored on disk.
//
// # Tables
//
// The cache has a table for each selector and kind of summary. A table is a sorted list of series. Each has its labels once, and a
// record for each part that has samples of it:
//
//	record = part u32 | samples i32 | mint i64 | maxt i64 | length u16 | data          little-endian, in the order of mint
//
// mint and maxt are those of the summarized chunks, including their stale markers. A negative number of samples says that the series
// has no summary in that part.
//
// For each part, a table also knows which ranges of fingerprints have been summarized. A selection can therefore use the work of
// others with other shards. That matters because the batches of a query, and the shards that a node answers for, change over time.
//
// Tables are immutable, and are replaced as a whole. A Selection keeps the one that it began with, and needs no lock.
//
// # A selection
//
//  1. Cache.Select finds the parts that are not yet summarized.
//  2. The store reads those, and passes them to Selection.Summarize. Selection.Admit then offers them to the cache.
//  3. The store reads all other samples: the head, and the parts at the ends of the window.
//  4. Selection.Join joins both, and merges adjacent summaries of a series into one chunk.
//  5. The store reads the samples for which Join could not use a summary.
//
// A summary is not used if another chunk or summary of the series overlaps it, if a deletion or a retention rule may affect it, or if
// downsampled samples follow it. A series with histograms or deltas gets none at all. Join never returns a summary that overlaps
// another chunk, so its reader needs no samples to resolve conflicts.
//
// # Memory
//
// Rules read their parts in a cycle, so an LRU cache that is slightly too small would never hit. This one keeps what it has, and
// admits the newest parts that still fit. It evicts the summaries of parts that are gone, and those that no query has used for
// maxIdle, or for minIdle if others need the room.
//
// A Cache is safe for concurrent use. Of a Selection, only Summarize may be called concurrently, for different parts.
package summaries
