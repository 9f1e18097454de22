package chunk

import (
	"slices"
	"sync"
)

// encoder has reusable memory for encoding.
type encoder struct {
	times packer      // Also packs other integers.
	known timeColumns // of irregular timestamps
	by    [2]scaled   // Two ways of scaling, to compare.
	split split
	ts    []int64 // Timestamps collected by Recode.
	vs    []float64
	buf   []byte
	xor   XORAppender
	histograms
}

var encoders = sync.Pool{New: func() any { return &encoder{} }}

// plain reports whether the chunk has raw floats, and is not Unpacked.
func (c Chunk) plain() bool { return c.Enc == XOR || c.Enc == Decimal || c.Enc == Raw }

// Recode appends chunks with the same samples to dst. It joins runs of floats, except Unpacked ones, to chunks of up to
// MaxDecimalSamples in the smallest encoding, and likewise runs of histograms of one kind. Other chunks are kept. The input
// must be sorted by time and must not overlap, as returned by Compact.
func Recode(dst, chunks []Chunk) ([]Chunk, error) {
	dst, _, err := RecodeInto(dst, nil, chunks)
	return dst, err
}

// RecodeInto is Recode, but appends the data of new chunks of floats to a buffer, which it returns.
func RecodeInto(dst []Chunk, data []byte, chunks []Chunk) ([]Chunk, []byte, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	for len(chunks) > 0 {
		var err error
		n := alike(chunks)
		_, histograms := chunks[0].kind()
		switch {
		case chunks[0].Enc == Thinned:
			dst = append(dst, chunks[:n]...)
		case histograms:
			dst, err = e.packHistograms(dst, chunks[:n])
		case !chunks[0].plain() || n == 1 && chunks[0].Enc == Decimal:
			dst = append(dst, chunks[:n]...)
		case slices.ContainsFunc(chunks[:n], Chunk.PackedStarts):
			dst, err = e.recodeStarted(dst, chunks[:n])
		default:
			dst, data, err = e.recode(dst, data, chunks[:n])
		}
		if err != nil {
			return dst, data, err
		}
		chunks = chunks[n:]
	}
	return dst, data, nil
}

// alike returns the number of leading chunks that may be joined.
func alike(chunks []Chunk) int {
	plain := chunks[0].plain()
	kind, histograms := chunks[0].kind()
	n := 1
	for ; n < len(chunks); n++ {
		k, ok := chunks[n].kind()
		if chunks[n].plain() != plain || k != kind || ok != histograms || (chunks[n].Enc == Thinned) != (chunks[0].Enc == Thinned) {
			break
		}
	}
	return n
}

func (e *encoder) recode(dst []Chunk, data []byte, chunks []Chunk) ([]Chunk, []byte, error) {
	ts, vs := e.ts[:0], e.vs[:0]
	for _, c := range chunks {
		if n := len(ts); n > 0 && c.MinT <= ts[n-1] {
			return dst, data, corruptf("chunk begins at %d, before the end of another at %d", c.MinT, ts[n-1])
		}
		var err error
		if ts, vs, err = Decode(ts, vs, c); err != nil {
			return dst, data, err
		}
	}
	if cap(ts) <= 4*MaxDecimalSamples { // Larger slices are rare, and are not kept.
		e.ts, e.vs = ts, vs
	}
	for len(ts) > 0 {
		n := min(len(ts), MaxDecimalSamples)
		var c Chunk
		c, e.buf = e.encode(e.buf[:0], ts[:n], vs[:n])
		from := len(data)
		data = append(data, c.Data...)
		c.Data = data[from:len(data):len(data)]
		dst = append(dst, c)
		ts, vs = ts[n:], vs[n:]
	}
	return dst, data, nil
}

// Shrink returns a full chunk in a smaller encoding, or c itself if there is none.
func Shrink(c Chunk) Chunk {
	if c.Enc == Raw {
		return Finish(c)
	}
	var one [1]Chunk
	small, err := Recode(one[:0], []Chunk{c})
	if err != nil || len(small) != 1 || len(small[0].Data) >= len(c.Data) {
		return c
	}
	return small[0]
}

// ToLibrary converts a chunk in one of our own encodings to chunks of at most MaxSamples that tsdb/chunkenc can read, and
// returns other chunks unchanged. Histograms are returned in the chunks from which they were packed, and of windows the
// samples that they keep.
func ToLibrary(c Chunk) ([]Chunk, error) {
	switch c.Enc {
	case Packed, Thinned:
		return unpackHistograms(c)
	case Decimal, Windows:
		if c.PackedStarts() {
			return appendRebuilt(nil, []Chunk{c})
		}
		return toXOR(c)
	case Raw:
		return toXOR(c)
	}
	return []Chunk{c}, nil
}

func toXOR(c Chunk) ([]Chunk, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	ts, vs, err := Decode(e.ts[:0], e.vs[:0], c)
	if err != nil {
		return nil, err
	}
	e.ts, e.vs = ts, vs
	chunks := make([]Chunk, 0, (len(ts)+MaxSamples-1)/MaxSamples)
	for from := 0; from < len(ts); from += MaxSamples {
		e.xor.Reset()
		for i := from; i < min(from+MaxSamples, len(ts)); i++ {
			e.xor.Append(ts[i], vs[i])
		}
		converted, _ := e.xor.Snapshot(make([]byte, 0, e.xor.Size()))
		chunks = append(chunks, converted)
	}
	return chunks, nil
}
