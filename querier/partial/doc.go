// Package partial computes aggregations in parts. A Column is the partial result of one group: it has one accumulator
// for each step. Series are added to it, and columns from several nodes or cores are merged. The package does no I/O.
//
// Series come and go, so values and columns have elements only for a Span of the steps. A column spans the steps of all
// its series. The encoding does not depend on spans: a decoded column spans the steps from its first value to its last.
//
// A column of values has Absent at each step without a value. Absent is the stale marker, which is never a value:
// queries leave stale markers out, and no arithmetic results in one.
//
// If series are added one by one, in their order, the results are bit for bit those of Prometheus' engine. A column
// holds:
//
//	Sum, Avg          a sum with its rounding error, and a count; the same for histograms
//	Stddev, Stdvar    count, mean and sum of squares of the differences to it
//	TopK, BottomK     for each step a heap of k values with their series
//	Quantile          all values
//	CountValues       for each value a count
//	others            a value
//
// Merging adds in another order, which may change the last bits of sums. If it would change more, Merge and Finish
// return false, and the caller adds all series one by one, or leaves the query to the engine. This happens with
// infinite sums, with a variance so small beside the mean that rounding decides its digits, with ties for the last of
// the first k places, and with histograms that meet floats or have zero buckets of different widths.
//
// # Encoding
//
// A set of columns, one for each group, is encoded so:
//
//	set        = version u8 (1) | op u8 | uvarint steps | [params] | uvarint groups | group...
//	params     = floats, one for each step            TopK, BottomK, Quantile
//	group      = bytes labels | u64 first | column       first: the fingerprint of its first series
//	column     = flags u8 | body                      flags: 1 histograms ignored, 2 mixed with floats,
//	                                                  4 resets collide, 8 bounds reduced, 32 merged,
//	                                                  64 refused, 128 histograms follow
//	body       = present | [counts] | [comp] | [histograms]        all but these:
//	           | uvarint rows | present...                         Quantile
//	           | uvarint n | n floats | n present                  CountValues: the values, and the counts of each
//	           | uvarint members | bytes labels... | lens | owners | values | present
//	                                                               TopK, BottomK
//	present    = uvarint run... | floats              runs of steps, absent ones first, then present
//	                                                  ones and so on; the values at the latter
//	counts     = floats, one for each step            Avg, Stddev, Stdvar
//	comp       = floats, one for each present value   Sum, Avg: rounding error; Stddev, Stdvar: mean
//	lens       = floats, one for each step            how many entries the heap has
//	owners     = floats, one for each entry           its number among the members
//	values     = floats, one for each entry           in the order of the heap; then, as present, the
//	                                                  best value left out at each step
//	histograms = states | layouts of the sums | layouts of their rounding errors
//	states     = floats, one for each step            1 seen, 2 has a sum, 4 has comp, 8 a reset was seen, 16 none
//	                                                  was seen, then 2 bits each: hints of both
//	layouts    = (uvarint run | layout | floats...)...   run histograms of one layout: their counts, sums,
//	                                                  zero counts, and each bucket's values
//	layout     = varint schema | f64 zero threshold | spans positive | spans negative
//	           | uvarint n | floats, n custom bounds
//	spans      = uvarint n | (varint offset | uvarint length)...
//	floats     = (encoding u8 | bytes payload)...     4096 values each, the last fewer
//	bytes      = uvarint length | bytes
//
// The payload of floats is that of a chunk with times 0, 1, 2 and so on, which take no space: see storage/chunk. f64
// and u64 are little endian. The transport has the checksum.
package partial
