// Package frame encodes and decodes frames: a batch of samples for one node, addressed by short
// series references. One layout serves the wire, the WAL and the outbox.
//
// A Frame has columns, not rows: the writer fills them in one loop, the head reads them in one loop, and on disk and wire
// similar bytes are adjacent, which compresses well.
//
// # Layout
//
//	frame      = version u8 (2, 3) | flags u8 | [epoch u32 | digest u32] | floats | rest
//	             flags: bit 0, rest is a zstd frame; bit 1, the frame is one of a log and has an
//	             epoch and a digest; other bits are 0
//	floats     = uvarint n | flags u8 | uvarint index of the first reference
//	             | gaps | [high gaps] | wide gaps | times | [starts] | generations | values
//	             flags: bit 0, sorted; bit 1, there are starts; bit 2, there are high gaps; only in
//	             version 3: bit 3, gaps are runs of equal ones, of n-1 samples: (uvarint samples | uvarint gap)...;
//	             bit 4, times are steps
//	gaps       = column of n-1 bytes: an index less the one before; as zigzag where not sorted
//	             without high gaps, 255 is that and more: the remainder is a wide gap
//	high gaps  = column of n-1 bytes: the gaps over 256; 255 is that and more
//	wide gaps  = uvarint for each 255
//	times,     = uvarint runs | runs × (uvarint samples | delta)
//	starts     | 0 | uvarint length | column of so many bytes: n × delta
//	steps      = uvarint period | (uvarint samples with the expected step | varint step less the expected)...
//	             expected is the step a period earlier, in the first period that before, at first 0
//	generations= (uvarint samples passed over, plus 1 | uvarint generation)... | 0
//	values     = version 3: uvarint length | runs | uvarint length | bits
//	           | version 2: changed | classes | low | mid | more | raw
//	runs       = (uvarint unchanged samples of quiet series before one that changed)...
//	changed    = column of n bits, lowest first
//	classes    = column of a byte for each changed sample
//	low        = column: lowest bytes of differences
//	mid        = column: second bytes, of those that have one
//	more       = column: the other bytes, lowest first
//	raw        = column: scales and floats
//	column     = block...: 64 KiB each but the last; there are as many as the column is long
//	block      = 0 | the bytes
//	           | 1 | the byte that all of them are
//	           | 2 | uvarint length | Huffman table and code as zstd has them: one stream below 1 KiB,
//	             four from there on
//	rest       = nothing | uvarint sender | uvarint seq | series | histograms | exemplars | metadata
//	series     = uvarint n | deltas of the n references | n × bytes (label bytes)
//	histograms = uvarint n | deltas of n references | deltas of n times | deltas of n starts
//	             | n × histogram
//	histogram  = flags u8 | varint schema | zero threshold f64 | sum f64
//	             | count | zero count | side (positive) | side (negative) | uvarint n, n × bound f64
//	             flags: bit 0, counts are floats; bits 1-2, the counter reset hint
//	             counts: f64, or uvarint where they are integers
//	side       = uvarint n, n × (varint offset, uvarint length)
//	             | uvarint n, n × bucket (f64, or varint: differences as in memory)
//	exemplars  = uvarint n | deltas of n references | deltas of n times | n × (value f64, bytes labels)
//	metadata   = uvarint n | n × (bytes metric, bytes type, bytes help, bytes unit)
//
//	bytes      = uvarint length | the bytes
//	f64        = 8 bytes, little-endian
//	deltas     = n × varint: the difference to the one before, to 0 first
//
// # Values
//
// A value is written relative to the last value of the same index in the log: most are equal, or differ by a few units.
// Encoder and Decoder keep the base of each index: its last value, its generation, and how its values are written. A
// generation is written only if it differs from that of the index or, if the index has none yet, of the previous sample.
//
// # Values in version 3
//
// The log of a node has frames of version 3 once all nodes of its cluster can read them (Encoder.Upgrade). A base has 16
// bytes, with a delta.Mode. Package delta defines how a value is written in the bits. Whether it is there depends on the
// mode: of a quiet series if runs say so, of a busy one always. For others a bit comes first: 1 before a changed value, 0
// in place of an unchanged one.
//
// # Values in version 2
//
// All other frames have version 2. The unit of a series, its scale, is a power of ten that makes its values integers. It
// begins at 1 and becomes finer when values need it. A base has 12 bytes. In a self-contained frame each sample has the base
// value 0, scale 0 and no generation.
//
//	class 0-7    a difference of 1-8 bytes, zigzag: units of the value, less units of the one before
//	             (0 where it has more than 2^50)
//	class 8-15   the same, after the scale is changed to the one that stands in raw
//	class 16-23  the first 1-8 bytes of the float; those that follow are zero. Lowest first
//	class 24-31  the last 1-8 bytes of the float XOR the one before; those ahead are zero
//	scale 0-9    a value is units / 10^scale
//	scale 16-25  a value is units × 10^-(scale-16), which rounds in another way
//
// An encoder uses classes 0-15 only if they restore the value exactly.
//
// Unsorted samples are first sorted by index, keeping the order of samples with the same index, so that gaps are small.
//
// # Lost frames
//
// In a log each frame depends on the previous ones of its epoch. The digest covers all bases that the frame uses. If a frame
// is missing, the bases of its series are wrong from there on: the next frame that uses one of them fails the digest and is
// rejected (ErrLost), and so are later frames that use a series of a rejected one. A new epoch does not depend on earlier
// frames. An epoch ends at each cut of the log, when the log rejects a frame, and after 64 bytes for each series (at least 1
// MiB). Its number is random.
//
// A frame has no checksum; records of the WAL and streams do. Decode rejects invalid input without reading or allocating
// beyond its limits.
package frame
