// Package bundle encodes series with their chunks as one self-contained, compressed piece of bounded size. A bundle is the
// body of a request to import chunks, and a data object of a backup.
//
//	bundle  = "BGB" | version u8 (1; 2 with deltas or packed start timestamps) | zstd(content)
//	content = uvarint series | uvarint chunks | uvarint columns | text labels... | text column... | text row...
//	text    = uvarint length | bytes
//
// Series are in the order of series.Compare, and each appears once. Rows and columns of timestamps are those of package
// chunk; a column is stored once for all series of the bundle that were scraped together. Labels come first, apart from the
// chunks, because they compress much better that way.
//
// A bundle has no checksum: HTTP requests and backups each have their own protection.
//
// # Limits
//
// A Writer is full at about 8 MiB of content, 32 MiB of memory for its reader, or 32 million samples. Decode accepts four
// times as much, which leaves room for the series that fills it. Split cuts a series that is too large for that room.
package bundle
