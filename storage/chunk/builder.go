package chunk

import (
	"fmt"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// maxChunkBytes is the size at which a chunk of large histograms is closed before it has MaxSamples.
const maxChunkBytes = 64 << 10

// Builder encodes samples of any kind, in ascending order of time, into chunks. A new chunk begins at a counter reset, when
// start timestamps begin, when the chunk is full or would get too many buckets, and when the kind, the schema of a histogram or its
// being a counter or a gauge changes. The zero value is ready. It is not safe for concurrent use.
//
// Samples are read back as they were appended, except that, as in Prometheus, empty buckets of a histogram may be added or
// removed, its counter reset hint is kept only for gauges, and a stale histogram keeps only its marker.
type Builder struct {
	xor XORAppender // The open chunk of encoding XOR.

	// The open chunk of any other encoding.
	enc   Encoding
	open  chunkenc.Chunk
	app   chunkenc.Appender
	minT  int64
	maxT  int64
	gauge bool
	// distant and buckets are its shape, apart so that they fill the gaps between other fields.
	distant bool
	buckets int32
	state   int32 // memory of open and app, without the data
	cost    int32 // see ShortCost
	closed  []Chunk
}

func (b *Builder) shape() shape { return shape{buckets: b.buckets, distant: b.distant} }

// Len returns the number of samples in the open chunk.
func (b *Builder) Len() int {
	if b.open != nil {
		return b.open.NumSamples()
	}
	return b.xor.Len()
}

// MinT returns the first timestamp of the open chunk.
func (b *Builder) MinT() int64 {
	if b.open != nil {
		return b.minT
	}
	return b.xor.MinT()
}

// LastT returns the last timestamp of the open chunk.
func (b *Builder) LastT() int64 {
	if b.open != nil {
		return b.maxT
	}
	return b.xor.LastT()
}

// Allocated returns the number of bytes held by the open chunk and the closed ones.
func (b *Builder) Allocated() int {
	n := b.xor.Allocated() + closedBytes*cap(b.closed)
	if b.open != nil {
		n += int(b.state) + cap(b.open.Bytes())
	}
	for _, c := range b.closed {
		n += len(c.Data)
	}
	return n
}

// ShortCost returns the ShortCost of a sample with all buckets of the latest chunk.
func (b *Builder) ShortCost() int { return int(b.cost) }

// Append encodes a sample. If the sample is inconsistent it returns an error and the builder does not change. The sample is
// neither kept nor modified.
func (b *Builder) Append(s series.Sample) error {
	kind := s.Kind()
	if err := checkSample(s); err != nil {
		return err
	}
	if n := b.Len(); n >= MaxSamples ||
		n > 0 && b.open != nil && len(b.open.Bytes()) >= maxChunkBytes {
		b.cut()
	}
	enc := b.pick(kind, s.ST != 0)
	if enc == XOR {
		if b.open != nil {
			b.cut()
		}
		b.xor.Append(s.T, s.V)
		return nil
	}
	if b.xor.Len() > 0 || b.open != nil && b.enc != enc {
		b.cut()
	}
	if b.open != nil && kind != series.Float && !s.Stale() && b.outgrows(s) {
		b.cut()
	}
	if b.open == nil {
		if err := b.begin(enc, s.T); err != nil {
			return err
		}
	}
	b.appendOther(s)
	return nil
}

// pick returns the encoding for a sample. It prefers that of the open chunk: samples without a start timestamp fit among
// others that have one.
func (b *Builder) pick(kind series.Kind, withST bool) Encoding {
	plain, st := XOR, XOR2
	switch kind {
	case series.Histogram:
		plain, st = Histogram, HistogramST
	case series.FloatHistogram:
		plain, st = FloatHistogram, FloatHistogramST
	}
	if withST || b.open != nil && b.enc == st {
		return st
	}
	return plain
}

func (b *Builder) begin(enc Encoding, t int64) error {
	open, err := chunkenc.NewEmptyChunk(enc.Library())
	if err != nil {
		return fmt.Errorf("begin a chunk: %w", err)
	}
	app, err := open.Appender()
	if err != nil {
		return fmt.Errorf("begin a chunk: %w", err)
	}
	b.enc, b.open, b.app, b.minT, b.gauge, b.state = enc, open, app, t, false, 0
	return nil
}

// appendOther appends through the library, which returns another chunk if it had to recode the open one or could not
// continue it.
func (b *Builder) appendOther(s series.Sample) {
	var next chunkenc.Chunk
	var recoded bool
	var err error
	app := b.app
	stale := s.Stale()
	switch {
	case s.H != nil:
		h := *s.H // The library modifies its argument.
		if stale {
			h = histogram.Histogram{Sum: s.H.Sum, CounterResetHint: b.staleHint()}
		}
		next, recoded, app, err = b.app.AppendHistogram(nil, s.ST, s.T, &h, false)
		b.gauge, s.H = h.CounterResetHint == histogram.GaugeType, &h
	case s.FH != nil:
		h := *s.FH
		if stale {
			h = histogram.FloatHistogram{Sum: s.FH.Sum, CounterResetHint: b.staleHint()}
		}
		next, recoded, app, err = b.app.AppendFloatHistogram(nil, s.ST, s.T, &h, false)
		b.gauge, s.FH = h.CounterResetHint == histogram.GaugeType, &h
	default:
		b.app.Append(s.ST, s.T, s.V)
	}
	if err != nil { // Only appending that must not begin a new chunk can fail.
		panic(fmt.Errorf("chunk: append: %w", err))
	}
	if next != nil && !recoded {
		enc := b.enc
		gauge := b.gauge
		b.cut()
		b.enc, b.minT, b.gauge, b.state = enc, s.T, gauge, 0
	}
	if next != nil {
		b.open = next
	}

	// Only a new chunk, or one that was recoded, has other buckets. The library has given the sample all of them.
	if next != nil || b.state == 0 {
		b.state, b.cost = int32(appenderBytes(s)), int32(ShortCost(s))
		if s.Kind() != series.Float {
			sh := shapeOf(s)
			b.buckets, b.distant = sh.buckets, sh.distant
		}
	}
	b.app, b.maxT = app, s.T
}

// setHeader sets the counter reset header of the open chunk, which has one histogram.
func (b *Builder) setHeader(header byte) {
	at, data := resetHeaderAt(b.enc), b.open.Bytes()
	data[at] = data[at]&^chunkenc.CounterResetHeaderMask | header
	b.gauge = header == byte(chunkenc.GaugeType)
}

// staleHint returns the hint with which a stale marker stays in the open chunk, be it of gauges or counters.
func (b *Builder) staleHint() histogram.CounterResetHint {
	if b.gauge && b.Len() > 0 {
		return histogram.GaugeType
	}
	return histogram.UnknownCounterReset
}

// Open appends a copy of the open chunk's bytes to dst, and returns it with the chunk that refers to it. The chunk has no
// samples if there is no open one.
func (b *Builder) Open(dst []byte) (Chunk, []byte) {
	if b.open == nil {
		if b.xor.Len() == 0 {
			return Chunk{}, dst
		}
		return b.xor.Snapshot(dst)
	}
	start := len(dst)
	dst = append(dst, b.open.Bytes()...)
	return b.chunk(dst[start:len(dst):len(dst)]), dst
}

func (b *Builder) chunk(data []byte) Chunk {
	return Chunk{
		Enc: b.enc, Samples: b.open.NumSamples(), MinT: b.minT, MaxT: b.maxT, Data: data,
	}
}

// Resume makes an empty builder continue c. The bytes are copied.
func (b *Builder) Resume(c Chunk) error {
	if c.Enc == XOR {
		return b.xor.Resume(c)
	}
	it := NewIterator([]Chunk{c})
	for typ := it.Next(); typ != chunkenc.ValNone; typ = it.Next() {
		if err := b.Append(it.Sample()); err != nil {
			return err
		}
	}
	return it.Err()
}

// cut closes the open chunk.
func (b *Builder) cut() {
	switch {
	case b.open != nil:
		data := b.open.Bytes()
		if cap(data)-len(data) >= 16 {
			data = append(make([]byte, 0, len(data)), data...)
		}
		b.closed = append(b.closed, b.chunk(data))
		b.open, b.app = nil, nil
	case b.xor.Len() > 0:
		b.closed = append(b.closed, b.xor.Close())
	}
}

// Take moves the closed chunks to dst.
func (b *Builder) Take(dst []Chunk) []Chunk {
	dst = append(dst, b.closed...)
	clear(b.closed)
	b.closed = b.closed[:0]
	return dst
}

// Close closes the open chunk too, appends all chunks to dst, and empties the builder.
func (b *Builder) Close(dst []Chunk) []Chunk {
	b.cut()
	return b.Take(dst)
}

// checkSample rejects histograms whose spans and buckets don't match, over which the library would panic. It does not check
// whether counts add up.
func checkSample(s series.Sample) error {
	switch {
	case s.H != nil && !value.IsStaleNaN(s.H.Sum):
		return checkHistogram(s.H.Schema, s.H.PositiveSpans, s.H.NegativeSpans,
			len(s.H.PositiveBuckets), len(s.H.NegativeBuckets))
	case s.FH != nil && !value.IsStaleNaN(s.FH.Sum):
		return checkHistogram(s.FH.Schema, s.FH.PositiveSpans, s.FH.NegativeSpans,
			len(s.FH.PositiveBuckets), len(s.FH.NegativeBuckets))
	}
	return nil
}

func checkHistogram(schema int32, positive, negative []histogram.Span, p, n int) error {
	if !histogram.IsExponentialSchema(schema) && !histogram.IsCustomBucketsSchema(schema) {
		return histogram.InvalidSchemaError(schema)
	}
	for _, side := range [2]struct {
		spans   []histogram.Span
		buckets int
	}{{positive, p}, {negative, n}} {
		var sum, index int64
		for i, span := range side.spans {
			if i > 0 && span.Offset < 0 {
				return histogram.ErrHistogramSpanNegativeOffset
			}
			sum += int64(span.Length)
			index += int64(span.Offset) + int64(span.Length)
		}
		if sum != int64(side.buckets) {
			return histogram.ErrHistogramSpansBucketsMismatch
		}
		if sum > MaxBuckets || index > 1<<31-1 {
			return fmt.Errorf("histogram of %d buckets up to index %d", sum, index)
		}
	}
	return nil
}
