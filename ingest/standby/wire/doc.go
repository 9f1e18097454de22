// Package wire has the messages between a region and its standby: see package standby. The standby sends requests as bodies of
// POST requests to any node of the region, and reads each response as a stream.
//
//	request  = version u8 (1) | kind u8 | body
//	body     = 1 changes    text cursor: what the last response called the moment of its changes; empty at first
//	         | 2 samples    u64 session | uvarint records | uvarint most bytes | uvarint n | range...
//	         | 3 digests    range
//	         | 4 stored     uvarint most bytes | uvarint n | range...
//	         | 5 catalog    64 u64: the digests of the standby's groups, see catalog.Digests
//	         | 6 page       uvarint most bytes | uvarint prefix | range
//	range    = varint mint | uvarint maxt-mint | parts
//	parts    = 32 bytes: a bit for each of 256 parts, the lowest first
//
//	response = version u8 (1) | text region | frame... | end
//	frame    = 0                  keep-alive
//	         | 2 | text cursor | varint now | varint oldest | spans (changed) | spans (doubtful)
//	         | 3                  the session begins anew
//	         | 4 | text record    samples: a frame of a log, see package frame; or a block
//	         | 5 | uvarint range | parts | missing u8: 1 they can't be read now
//	         | 6 | parts | digest of each of them, the lowest first
//	         | 7 | text deletion  before the changes: what users have deleted
//	         | 8 | text cluster ID | u64 buckets that differ; if any do, records follow with the pieces of their catalog
//	         | 9 | uvarint prefix   where the next page begins
//	block    = zstd of series... each is | text labels | text row of chunks, see package chunk |
//	deletion = varint mint | uvarint maxt-mint | uvarint n | (type u8 | text name | text value)...
//	digest   = uvarint number of samples | [u64 sum, if there are some]      see series.Digest; a window has its first and last sample
//	end      = 1                  without it the response was cut off
//	spans    = uvarint n | (varint mint | uvarint maxt-mint)...
//	text     = uvarint length | bytes
//
// Times are in milliseconds, and both ends of a span are in it. Part n has the series whose fingerprints begin with the
// byte n.
//
// # Pages
//
// A response to "stored" has whole parts. A page has the same blocks, but begins at a prefix, which is the first two bytes of a
// fingerprint, and may end within a part. Frame 5 names a part when its last series has been sent. Only a region whose responses
// have the header Barograph-Pages is asked for pages.
//
// # Sessions
//
// Labels are sent once, in the record that first has samples of a series, and values as differences to the series' last
// one. So records depend on each other: Packer and Unpacker have the state of the two ends. Both count the records of a
// session. If the counts differ, since a response was cut off or another node of the region answers, the session begins
// anew. It does so every hour as well, which forgets series that are gone.
//
// Blocks belong to no session.
//
// The first response of a session that covers part 0 ends with the metadata of all metric families.
// Exemplars are sent only for the session's series.
//
// The Packer numbers series by the time of their first sample. Series of one target are scraped together, so they become
// neighbours, and a record has few different timestamps.
package wire
