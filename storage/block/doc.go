// Package block stores parts in Pebble: it builds, reads, lists and drops them.
//
// A part has everything that was flushed at once for one tier and time range: a slot of two hours, or a sealed day. It is
// immutable, and written as sorted tables that Pebble ingests without rewriting them. Parts do not overlap each other in
// keys (package keys), so tables go straight to Pebble's last level and are never compacted, and dropping one is two
// excises.
//
// # What a part holds
//
// The series of a part are numbered from 0 in the order (band, metric, shard, label bytes). This number is the ordinal. A band
// is an aligned run of up to 32 shards, so a query finds a metric in few places. A band is a range of ordinals, but a shard is not,
// unless each band has only one. Never assume that a reader wants whole bands, or that a node holds or drops them.
//
//	class 'c'   ordinal ────────► chunk row (package chunk)
//	class 'i'   header            what the part is; how many series each shard has
//	            symbols           number ──► string, sorted; 256 a block
//	            label rows        ordinal ──► its labels by symbol numbers; 64 a block
//	            postings          name, value ──► ordinals
//	            summary           optional, with postings: day ──► ordinals, and name ──► ordinals
//	            shards            if bands have several: shard ──► ordinals
//
// A part exists if its header does. All tables of one or several parts are ingested in one step, and a drop first deletes
// the index in one step, then the chunks. So a part exists completely or not at all. Chunk rows without a header are left by
// a crash during a drop. A part may name others that it replaces: they count as dropped once its header exists.
//
// Shards of a part may be hidden. A band whose shards are all hidden is later trimmed, which deletes the tables that have only its
// chunk rows. Therefore a table of a large part ends at the end of a band. The index does not change, so readers skip the ordinals
// of hidden shards.
//
// # Header
//
//	version u8 (4; 5 if it replaces parts of other tiers; 6 with bands) | crc32c u32 le, of all that follows
//	tier u8 | shard bits u8 | [version 6: band bits u8] | varint start | uvarint seq
//	varint mint | varint maxt | uvarint samples | uvarint bytes of chunk rows
//	varint flushed before | uvarint flushed segment
//	uvarint number of symbols | uvarint number of labels of all series | uvarint number of columns of times
//	uvarint number of shards that have series, then for each, in order:
//	  uvarint shards skipped since the last | uvarint number of its series
//	uvarint number of parts it replaces, then for each, by tier, start and seq:
//	  [from version 5: tier u8] | varint start less the last one's, at first its own | uvarint seq
//
// # Symbols
//
// Every distinct label name and value, sorted bytewise, the first being number 0:
//
//	repeat: uvarint len | bytes
//
// which is what canonical label bytes have for a name or value, so label bytes are made by copying.
//
// # Label rows
//
//	repeat, a row for each ordinal:
//	  uvarint shape
//	  if shape is the number of shapes in the block so far, it is new:
//	    uvarint n | n × uvarint symbol of a label name
//	  if shape is that of the row before:
//	    mask of ceil(n/8) bytes, bit i (lowest first) for value i | uvarint symbol for each bit set
//	  else:
//	    n × uvarint symbol of a label value
//
// # Postings
//
// Postings are a roaring bitmap of ordinals in the portable format, with runs. The postings of a label name are sorted by
// value, so that names and values can be listed from keys alone.
//
// # Times
//
// The series of a target are scraped together and have equal, possibly irregular timestamps. A column of timestamps that
// several chunks share is written once. Columns are numbered in the order in which rows first refer to them, so that those
// of a target are adjacent. A series that lacks a sample has its own timestamps in its row. Package chunk defines the
// encoding of a column.
//
//	repeat: uvarint len | column
//
// # Summary
//
// In a month, most series may live for only a day. Postings by day let selections, estimates and lists skip the others. Postings by
// name answer matchers such as image!="", and lists of names, without going through the values. Both repeat what other rows
// have, so a part that lacks them, or in which they are corrupt, gives the same samples.
//
//	version u8 (1) | uvarint bytes of all labels | uvarint days | uvarint series of all days together | uvarint names
//
// # Merging
//
// Scan merges any number of parts one series at a time, reading narrower bands side by side, and Builder.Append writes the
// result in batches. An index that outgrows its share of memory is sorted externally, through scratch tables (see run). So the
// memory of a merge does not follow the size of a shard or the number of series. What remains is at most three bytes for each series, and a
// buffer for each scratch table. Symbols that exceed their memory are loaded for one batch of series after the other (see
// preloader), and so are those of the bulk selections of copies.
//
// # Cache
//
// Besides decoded index rows, the cache has the ordinals that matchers select, the series that selectors found, with their labels,
// the chunk rows of series that are not adjacent, and requested lists of label names and values. Parts are immutable, and
// dashboards repeat the same requests all day.
//
// # Damage
//
// Pebble verifies the checksum of each block it reads, the header has its own, and every decoder is safe with any input.
// Corrupt data fails the read with an error that names the part, is marked with ErrCorrupt and counted. A result never
// silently lacks data.
//
// # Concurrency
//
// A Part and a Cache are safe for concurrent use, a Builder is not. Builder.FinishConcurrently writes the chunk rows and the index
// of one part side by side. A part must not be dropped while it is being read; package storage ensures this.
package block
