package chunk

import (
	"encoding/binary"
	"fmt"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Library returns the number of the encoding in tsdb/chunkenc, EncNone if it has none.
func (e Encoding) Library() chunkenc.Encoding {
	switch e {
	case XOR:
		return chunkenc.EncXOR
	case XOR2:
		return chunkenc.EncXOR2
	case Histogram:
		return chunkenc.EncHistogram
	case FloatHistogram:
		return chunkenc.EncFloatHistogram
	case HistogramST:
		return chunkenc.EncHistogramST
	case FloatHistogramST:
		return chunkenc.EncFloatHistogramST
	}
	return chunkenc.EncNone
}

// String returns the name of the encoding, as in tsdb/chunkenc if it exists there.
func (e Encoding) String() string {
	switch e {
	case Decimal:
		return "decimal"
	case Packed:
		return "packed"
	case Windows:
		return "windows"
	case Thinned:
		return "thinned"
	case Summarized:
		return "summary"
	case Raw:
		return "raw"
	}
	return e.Library().String()
}

// known reports whether the encoding exists.
func (e Encoding) known() bool {
	return e > None && e <= FloatHistogramST || e >= Decimal && e <= Thinned
}

// Float reports whether the encoding is for floats, which are decoded into columns.
func (e Encoding) Float() bool {
	return e == XOR || e == XOR2 || e == Decimal || e == Windows || e == Raw
}

// libraryHeaderBytes is the size of what precedes the layout in a chunk of histograms.
const libraryHeaderBytes = 3

// libraryChunk returns c as a chunk of the library. It first checks the layout of histograms: the library would allocate as
// many buckets as corrupt data requests.
func libraryChunk(c Chunk) (chunkenc.Chunk, error) {
	if len(c.Data) < libraryHeaderBytes {
		return nil, corruptf("%d bytes", len(c.Data))
	}
	num := int(binary.BigEndian.Uint16(c.Data))
	switch c.Enc {
	case HistogramST, FloatHistogramST:
		num &= 1<<14 - 1 // The bits above are the counter reset header.
		fallthrough
	case Histogram, FloatHistogram:
		if err := checkLayout(c.Data[libraryHeaderBytes:]); err != nil {
			return nil, err
		}
	case XOR2:
	default:
		return nil, corruptf("encoding %d", c.Enc)
	}
	if num != c.Samples || num > 8*len(c.Data) {
		return nil, corruptf("%d samples, but the header says %d", num, c.Samples)
	}
	return chunkenc.FromData(c.Enc.Library(), c.Data)
}

// checkLayout checks the beginning of a histogram chunk, which defines the buckets of all its samples:
//
//	zero threshold: u8, 255 then 64 bits | schema varbit
//	| positive spans | negative spans, each: count, then (length, offset)...
//	| custom bounds, for that schema only
func checkLayout(b []byte) error {
	r := bitReader{b: b}
	if r.read(8) == 255 {
		r.read(64)
	}
	schema := int64(r.varbit(true))
	if !r.failed && !histogram.IsExponentialSchema(int32(schema)) &&
		!histogram.IsCustomBucketsSchema(int32(schema)) {
		return corruptf("histogram schema %d", schema)
	}
	for range 2 {
		var buckets uint64
		for n := r.varbit(false); n > 0 && !r.failed; n-- {
			length := r.varbit(false)
			r.varbit(true)
			if length > maxOvergrownBuckets || buckets+length > maxOvergrownBuckets {
				return corruptf("histogram of more than %d buckets", maxOvergrownBuckets)
			}
			buckets += length
		}
		if buckets > 8*uint64(len(b)) { // Each bucket has at least one bit in each sample.
			return corruptf("histogram of %d buckets in %d bytes", buckets, len(b))
		}
	}
	if r.failed {
		return corruptf("histogram layout cut short")
	}
	return nil
}

// guarded wraps an iterator of the library, and converts panics over corrupt data to errors.
type guarded struct {
	chunkenc.Iterator
	err error
}

func (g *guarded) Next() (typ chunkenc.ValueType) {
	if g.err != nil {
		return chunkenc.ValNone
	}
	defer g.guard(&typ)
	return g.Iterator.Next()
}

func (g *guarded) guard(typ *chunkenc.ValueType) {
	if p := recover(); p != nil {
		g.err = corruptf("%v", p)
		*typ = chunkenc.ValNone
	}
}

func (g *guarded) Err() error {
	if g.err != nil {
		return g.err
	}
	if err := g.Iterator.Err(); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}
