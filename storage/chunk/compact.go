package chunk

import (
	"bytes"
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Interval is a time range in milliseconds, both ends inclusive.
type Interval struct{ MinT, MaxT int64 }

// Decode appends the timestamps and values of a float chunk to the columns.
func Decode(dstT []int64, dstV []float64, c Chunk) ([]int64, []float64, error) {
	switch c.Enc {
	case XOR:
		var d xorDecoder
		return d.decode(dstT, dstV, c)
	case Decimal:
		return decodeDecimal(dstT, dstV, c)
	case Windows:
		return decodeWindows(dstT, dstV, c)
	case Raw:
		dstT, dstV = decodeRaw(dstT, dstV, c)
		return dstT, dstV, nil
	case XOR2:
		var cur cursor
		cur.open(c, math.MinInt64)
		return append(dstT, cur.times...), append(dstV, cur.values...), cur.err
	}
	return dstT, dstV, corruptf("encoding %v in a row of floats", c.Enc)
}

// JoinSorted merges two lists of chunks sorted by MinT. It may return a or b itself if the other is empty.
func JoinSorted(a, b []Chunk) []Chunk {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	return AppendJoined(make([]Chunk, 0, len(a)+len(b)), a, b)
}

// AppendJoined is JoinSorted, but appends to dst.
func AppendJoined(dst, a, b []Chunk) []Chunk {
	for len(a) > 0 && len(b) > 0 {
		if b[0].MinT < a[0].MinT {
			dst, b = append(dst, b[0]), b[1:]
		} else {
			dst, a = append(dst, a[0]), a[1:]
		}
	}
	return append(append(dst, a...), b...)
}

// Compact appends to dst chunks with the same samples that are sorted by time and do not overlap. Chunks that overlap no
// other are kept as they are, and so is one of several identical chunks. The others are merged as Iterator does, and encoded
// again, like overgrown ones. Chunks of folded days are for Fold to merge: Compact keeps them even if they overlap others.
func Compact(dst, chunks []Chunk) ([]Chunk, error) {
	if slices.ContainsFunc(chunks, Chunk.Downsampled) {
		from, samples := len(dst), make([]Chunk, 0, len(chunks))
		for _, c := range chunks {
			if c.Downsampled() {
				dst = append(dst, c)
			} else {
				samples = append(samples, c)
			}
		}
		dst, err := Compact(dst, samples)
		slices.SortStableFunc(dst[from:], byMinT)
		return dst, err
	}
	if !slices.IsSortedFunc(chunks, byMinT) {
		chunks = slices.Clone(chunks)
		slices.SortStableFunc(chunks, byMinT)
	}
	for len(chunks) > 0 {
		n := overlapping(chunks)
		group := chunks[:n]
		chunks = chunks[n:]
		if allSame(group) && !group[0].overgrown() {
			dst = append(dst, group[0])
			continue
		}
		merged, err := appendRebuilt(nil, group)
		if err == nil && slices.ContainsFunc(group, Chunk.PackedStarts) {
			merged, err = PackStarts(merged)
		}
		if err != nil {
			return dst, err
		}
		dst = append(dst, merged...)
	}
	return dst, nil
}

// appendRebuilt appends the samples of chunks in the encodings of a Builder.
func appendRebuilt(dst, chunks []Chunk) ([]Chunk, error) {
	var b Builder
	it := NewIterator(chunks)
	for it.Next() != chunkenc.ValNone {
		if err := b.Append(it.Sample()); err != nil {
			return dst, err
		}
	}
	if it.Err() != nil {
		return dst, it.Err()
	}
	return b.Close(dst), nil
}

// Downsampled reports whether the chunk lacks samples because of downsampling.
func (c Chunk) Downsampled() bool { return c.Enc == Windows || c.Enc == Thinned }

// AnyOverlap reports whether any of the chunks, which are sorted by MinT, overlap.
func AnyOverlap(chunks []Chunk) bool {
	for i := 1; i < len(chunks); i++ {
		if chunks[i].MinT <= chunks[i-1].MaxT {
			return true
		}
	}
	return false
}

// overlapping returns the length of the first group of chunks that overlap. Chunks are sorted by MinT.
func overlapping(chunks []Chunk) int {
	end, n := chunks[0].MaxT, 1
	for n < len(chunks) && chunks[n].MinT <= end {
		end = max(end, chunks[n].MaxT)
		n++
	}
	return n
}

// allSame compares the timestamps too, since some encodings don't have them in their data.
func allSame(chunks []Chunk) bool {
	a := chunks[0]
	for _, b := range chunks[1:] {
		if a.Enc != b.Enc || a.Samples != b.Samples || a.MinT != b.MinT || a.MaxT != b.MaxT ||
			!a.Times.equal(b.Times) || !bytes.Equal(a.Data, b.Data) {
			return false
		}
	}
	return true
}

// Without returns the chunks without the samples in the intervals. Only chunks that an interval overlaps are encoded again.
// Of Windows chunks it removes each window that an interval touches.
// If there is nothing to remove it returns chunks itself.
func Without(chunks []Chunk, gone []Interval) ([]Chunk, error) {
	touched := func(c Chunk) bool {
		before, after := int64(0), int64(0)
		if width := c.Width(); width > 0 { // A window reaches beyond its samples.
			before, after = c.MinT-windowStart(WindowEnd(c.MinT, width), width)-1, WindowEnd(c.MaxT, width)-c.MaxT
		}
		return slices.ContainsFunc(gone, func(g Interval) bool {
			return g.MinT <= c.MaxT+after && c.MinT-before <= g.MaxT
		})
	}
	first := slices.IndexFunc(chunks, touched)
	if first < 0 {
		return chunks, nil
	}
	kept := slices.Clone(chunks[:first])
	for _, c := range chunks[first:] {
		if !touched(c) {
			kept = append(kept, c)
			continue
		}
		if slices.ContainsFunc(gone, func(g Interval) bool {
			return g.MinT <= c.MinT && c.MaxT <= g.MaxT
		}) {
			continue
		}
		var err error
		if kept, err = appendWithout(kept, c, gone); err != nil {
			return kept, err
		}
	}
	if !slices.IsSortedFunc(kept, byMinT) { // A chunk that lost its first samples may begin later than its successor now.
		slices.SortStableFunc(kept, byMinT)
	}
	return kept, nil
}

func appendWithout(dst []Chunk, c Chunk, gone []Interval) ([]Chunk, error) {
	if c.Enc == Windows {
		width := c.Width()
		ws, err := AppendWindows(nil, c)
		if err != nil {
			return dst, err
		}
		return encodeWindows(dst, withoutWindows(ws, width, gone), width), nil
	}
	var b Builder
	it := NewIterator([]Chunk{c})
	for it.Next() != chunkenc.ValNone {
		t := it.AtT()
		if slices.ContainsFunc(gone, func(g Interval) bool { return g.MinT <= t && t <= g.MaxT }) {
			continue
		}
		if err := b.Append(it.Sample()); err != nil {
			return dst, err
		}
	}
	if it.Err() != nil {
		return dst, it.Err()
	}
	return appendLike(dst, b.Close(nil), c)
}
