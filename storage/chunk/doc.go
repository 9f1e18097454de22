// Package chunk encodes and decodes samples, with one file for each encoding. It does no I/O.
//
// A chunk has consecutive samples of one series and kind, in time order. It is open while the head appends to it and closed
// afterwards. Encodings 1-6 have exactly the bytes that Prometheus' tsdb/chunkenc writes for the same samples, so that
// remote read can stream them unchanged. Later encodings are our own.
//
// Stored histograms are read in two forms. Iterator.Sample returns them as they were appended, for whoever copies or encodes them.
// The iterator's other methods and HistogramColumns return them in a form with which PromQL can compute.
//
// # Decimal
//
// Most floats are decimal numbers of few digits. A Decimal chunk scales them by a power of ten to integers, and packs the
// differences to predicted values. It needs whole columns, so it is only for closed chunks: the head re-encodes full chunks,
// and a flush makes one chunk of each series' slot. Floats are read back exactly, to the bit.
//
//	chunk      = form u8 | [uvarint len of times | times] | scale u8 | [exceptions] | varint x0 | values
//	             form: low half of the times, high half of the values
//	times, values by their form:
//	             0 flat    nothing, not even a len: all are x0; times: all steps are equal, mint and maxt say which
//	             1 line    varint step (values only)
//	             2 level   blocks of y
//	             3 delta   blocks of y's step
//	             4 delta2  varint first step, blocks of the step's change
//	             5 grid    blocks of y less i*step, step being (maxt-mint)/(samples-1) rounded (times only)
//	             7 shared  times: a column outside of the chunk, see below
//	             +8        uvarint divisor before that, else 1
//	             with x0 = mint for times, y = (x-x0)/divisor; blocks begin after what is known by then
//	block      = width u8: 0-56, +64 patches follow, +128 base follows
//	             | [varint base less that of the block before] | packed | [patches]
//	           = 57-63: 56 + flags, +64, +128 | [varint base ...] | width u8
//	             | [flag 1: bitmap of those not zero, others are left out] | packed
//	             | [flag 2: unary: for each, what is above width: that many zeros and a one] | [patches]
//	             flag 4, with 2 only: integers less base are zigzag
//	packed     = (integer-base) in width bits each, lowest first; 64 integers, the last block fewer
//	patches    = count u8 | high u8 | (position 6 bits, zigzag of what is above width: high bits)...
//	scale      = 0-18: i/10^e | 33-50: i*1e-(scale-32) | 64: i is the float's bits; +128 exceptions follow
//	           | 65: split
//	exceptions = uvarint count<<1|differ | uvarint gap... | f64 le, once or for each if they differ
//	split      = 65 | right u8: 48-56 | shift u8 | num u8: 0-128 | u16 le... | varint x0 | codes | rights
//	             the float's bits are left<<right | r<<shift; codes, in the values' form, number the
//	             left parts of the list, or, if num is 0, are these; rights: each r in right-shift bits
//
// Bits fill bytes from the lowest on; packed, bitmap, unary, patches and rights end with a whole
// byte. The choice between scales, forms and widths is by size. All arithmetic on integers wraps
// around at 64 bits.
//
// # Packed
//
// The numbers of native histograms are columns too: each bucket is like a counter or a gauge of its own. A Packed chunk has
// the histograms of several chunks of tsdb/chunkenc, each as a run with the counter reset header of its chunk. Successive
// runs with the same layout (schema, spans and bounds) form a group, which stores the layout once. The iterator returns
// exactly what the library's would, and ToLibrary restores the original chunks.
//
//	chunk   = kind u8: 1 floats, 2 starts | form u8 | [uvarint len of times | times] | [ints: start timestamps]
//	          | uvarint runs | run... | group...
//	run     = uvarint samples<<3 | reset<<1 | fresh | [layout, if fresh: the run begins a group]
//	          reset: 0 unknown, 1 not, 2 reset, 3 gauge, as the library has it
//	layout  = varint schema | f64 le zero threshold | spans positive | spans negative | bounds
//	spans   = uvarint count | (varint offset, uvarint length)...
//	bounds  = uvarint count | f64 le...
//	group   = floats: sums | column: counts | column: zero counts | column: each bucket...
//	          columns are floats if the histograms are, else ints: of buckets their counts, not what
//	          they differ by; of the counts what they are above all buckets' and the zero count
//	ints    = form u8 | varint x0 | values, as above
//	floats  = form u8 | scale u8 ..., as above
//
// A stale marker has only its sum; its values in the other columns are undefined.
//
// # Windows
//
// When the samples of a day pass the retention, Downsample replaces the floats in them by windows: see Window. A Windows chunk is
// also a chunk of samples, since the first and the last sample of each window are kept as they were. So everything that reads
// samples can read it, and package querier/eval reads the windows. Everything in it follows from the samples, however these
// lie in chunks.
//
//	chunk   = form u8 | [uvarint len of times | times] | uvarint width in minutes | columns u8 | [marks] | [values]
//	          times: of the samples that are kept: the first and the last of each window, once if they are the same, and a
//	          stale marker that ends a window
//	marks   = uvarint count | uvarint gap...                which of the times are stale markers
//	values  = scale u8 | ints: last | varint first of the first window less its last | [ints: first less the last before]
//	          | uvarint spacing | [ints: count] | [ints: resets | [ints: drops]] | [ints: changes] | [ints: least]
//	          | [ints: most] | [ints: sum]
//	ints    = as in a Packed chunk
//	scale   = as in a Decimal chunk, without exceptions: 64 if values are no decimal numbers of one scale
//
// The bits of columns, from the lowest on, say which of these are there: marks, count, resets, drops, changes, least, most,
// sum. Most columns have what differs from the expected:
//
//	count   samples less those that fit between first and last, spacing being the mean distance in ms
//	drops   the values before each reset, of all windows; left out if there are more than one in 5 minutes, since it is a gauge
//	changes count - 1 - changes; without the column there are none
//	least   min(first, last) - least
//	most    most - max(first, last)
//	sum     sum - (count * (first + last) >> 1); with scale 64: the sum's bits less those of last * count
//
// Native histograms are kept as they are, but not all: a Thinned chunk is a Packed one of those that the increase over whole
// windows needs.
//
// Deltas are added up instead: see Chunk.Summed. Such a Thinned chunk has 4 added to its kind.
//
// # Start timestamps
//
// The head keeps floats with start timestamps as XOR2. PackStarts turns such chunks into Decimal ones, with a column of start
// timestamps right after the times. Only then are they joined and downsampled like other floats, and their Windows chunks have
// that column too, for the samples that they keep. Releases up to 0.3 can't read it, so the caller decides when to pack.
//
//	starts = marker u8: 127 in Decimal, 0 in Windows | uvarint len<<2|base | varint mint less the first start | [ints]
//	         ints: the other starts less their base; left out if all are 0
//	         base: 0 the first start, 1 the previous timestamp, 2 the sample's own
//
// # Shared timestamps
//
// The series of a target are mostly scraped together and then have equal timestamps. Package block stores such columns of
// timestamps once, and Decimal, Packed and Windows chunks can refer to them. Then Chunk.Times has the column, which is decoded once
// for all chunks that share it, unless it is transient. AppendRow writes such references, and DecodeRow resolves them.
//
//	column     = uvarint samples | varint mint | uvarint maxt-mint | form u8 | times
//
// # Row
//
// A row in Pebble has the closed chunks of one series and slot, sorted by start.
//
//	row    = version u8 (2) | chunk...
//	chunk  = head u8 | [encoding u8] | [uvarint width in minutes] | [place] | [uvarint len(data)] | data
//	head   = bits 0-1, the place:
//	           0 given    uvarint samples | varint mint | uvarint maxt-mint
//	           1 follows  as many samples as the chunk before, in as long a time, one mean step after its end
//	           2 column   varint number of the column, less the one expected
//	           3 next     the column expected: 0, then the one after the last that was named
//	         bit 2: the encoding is not that of the chunk before, the first being taken to follow a Decimal
//	         bit 3: the data goes to the row's end, without its len; so it does for the last chunk alone
//	         bit 4: the width of the windows follows; only for a Thinned chunk in a part of another tier
//
// The first chunk's mint is absolute, the others' are relative to the mint before. Chunks of a row
// may overlap in time (late samples): readers join them with NewIterator, which resolves doubled
// timestamps by series.Resolve.
package chunk
