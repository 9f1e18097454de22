package chunk

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Cut divides a chunk into consecutive time ranges, and appends the pieces to dst. end returns the last millisecond of the
// range that contains t. A window belongs to the range that has its first sample. A chunk within one range is not encoded again.
func Cut(dst []Chunk, c Chunk, end func(t int64) int64) ([]Chunk, error) {
	switch {
	case c.MaxT <= end(c.MinT):
		return append(dst, c), nil
	case c.Enc == Windows:
		return cutWindows(dst, c, end)
	case c.plain() && !c.PackedStarts():
		return cutFloats(dst, c, end)
	}
	var b Builder
	var err error
	it := NewIterator([]Chunk{c})
	for until := end(c.MinT); it.Next() != chunkenc.ValNone; {
		if it.AtT() > until {
			if dst, err = appendLike(dst, b.Close(nil), c); err != nil {
				return dst, err
			}
			until = end(it.AtT())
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

func cutWindows(dst []Chunk, c Chunk, end func(t int64) int64) ([]Chunk, error) {
	ws, err := AppendWindows(nil, c)
	if err != nil {
		return dst, err
	}
	for width := c.Width(); len(ws) > 0; {
		n, until := 1, end(ws[0].FirstT)
		for n < len(ws) && ws[n].FirstT <= until {
			n++
		}
		dst, ws = encodeWindows(dst, ws[:n], width), ws[n:]
	}
	return dst, nil
}

func cutFloats(dst []Chunk, c Chunk, end func(t int64) int64) ([]Chunk, error) {
	ts, vs, err := Decode(nil, nil, c)
	if err != nil {
		return dst, err
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	for len(ts) > 0 {
		n, until := 1, end(ts[0])
		for n < len(ts) && ts[n] <= until {
			n++
		}
		dst, ts, vs = e.appendFloatChunks(dst, ts[:n], vs[:n]), ts[n:], vs[n:]
	}
	return dst, nil
}

// appendLike appends chunks that were built from samples of source. If that is Thinned, Summed or has packed start
// timestamps, so have they, with the same width.
func appendLike(dst, chunks []Chunk, source Chunk) ([]Chunk, error) {
	if source.PackedStarts() {
		packed, err := PackStarts(chunks)
		return append(dst, packed...), err
	}
	if source.Enc != Thinned {
		return append(dst, chunks...), nil
	}
	from := len(dst)
	dst, err := appendThinned(dst, chunks)
	for i := from; i < len(dst); i++ {
		if dst[i].Enc == Thinned {
			if dst[i].WindowMinutes = source.WindowMinutes; source.Summed() {
				dst[i].Data[0] |= packedSums
			}
		}
	}
	return dst, err
}

// narrowest is the width of the narrowest windows that storage writes.
const narrowest = 5 * minuteMillis

// Resolution returns the width of the chunk's windows in milliseconds, and 0 if it has raw samples. Histograms of an unknown
// width count as the narrowest.
func (c Chunk) Resolution() int64 {
	if c.Enc == Thinned {
		return cmp.Or(int64(c.WindowMinutes)*minuteMillis, narrowest)
	}
	return c.Width()
}

// Coarsest returns the largest Resolution of the chunks.
func Coarsest(chunks []Chunk) (width int64) {
	for i := range chunks {
		if chunks[i].Downsampled() {
			width = max(width, chunks[i].Resolution())
		}
	}
	return width
}

// Widen extends a time range to the borders of the windows at its ends. A width of 0 leaves it as it is.
func (i Interval) Widen(width int64) Interval {
	if width == 0 {
		return i
	}
	return Interval{MinT: windowStart(WindowEnd(i.MinT, width), width) + 1, MaxT: WindowEnd(i.MaxT, width)}
}

// Separate cuts overlapping chunks of different resolutions wherever the resolution changes. Settle and Downsample reduce
// overlapping chunks to the coarsest resolution among them. After Separate, that only affects samples that really lie in a
// wider window. Chunks must be sorted by MinT. If there is nothing to cut it returns chunks itself.
func Separate(chunks []Chunk) ([]Chunk, error) {
	if !slices.ContainsFunc(chunks, Chunk.Downsampled) {
		return chunks, nil
	}
	chunks = byFrom(chunks)
	var out []Chunk
	done := 0 // chunks[:done] are in out.
	for from, n := 0, 0; from < len(chunks); from += n {
		n, _, _ = together(chunks[from:])
		group := chunks[from : from+n]
		width := Coarsest(group)
		if !slices.ContainsFunc(group, func(c Chunk) bool { return c.Resolution() != width }) {
			continue
		}
		ends, err := resolutionEnds(group)
		if err != nil {
			return nil, err
		}
		end := func(t int64) int64 {
			i, _ := slices.BinarySearch(ends, t)
			return ends[i]
		}
		out, done = append(out, chunks[done:from]...), from+n
		for _, c := range group {
			if out, err = Cut(out, c, end); err != nil {
				return nil, err
			}
		}
	}
	if done == 0 {
		return chunks, nil
	}
	slices.SortStableFunc(out, byMinT)
	return byFrom(append(out, chunks[done:]...)), nil
}

// resolutionEnds returns the times after which the coarsest resolution of the chunks changes, followed by math.MaxInt64.
func resolutionEnds(chunks []Chunk) (ends []int64, err error) {
	type occupied struct {
		Interval
		width int64
	}
	var all []occupied
	var times []int64
	for _, c := range chunks {
		if times, err = AllTimestamps(times[:0], c); err != nil {
			return nil, err
		}
		width := c.Resolution()
		for _, t := range times {
			all = append(all, occupied{Interval{t, t}.Widen(width), width})
		}
	}
	slices.SortFunc(all, func(a, b occupied) int { return cmp.Or(cmp.Compare(a.MinT, b.MinT), cmp.Compare(b.width, a.width)) })
	var last occupied
	for i, o := range all {
		switch {
		case i > 0 && o.MinT <= last.MaxT:
			last.MaxT = max(last.MaxT, o.MaxT)
			continue
		case i > 0 && o.width != last.width:
			ends = append(ends, last.MaxT)
		}
		last = o
	}
	return append(ends, math.MaxInt64), nil
}

// downsampleMixed is Downsample for chunks of which some have wider windows already. These keep their width.
func (f *downsampler) downsampleMixed(chunks []Chunk, width int64) (out []Chunk, err error) {
	if chunks, err = Separate(chunks); err != nil {
		return nil, err
	}
	for len(chunks) > 0 {
		n, run := sameWidth(chunks, width)
		if out, err = f.downsampleChunks(out, chunks[:n], run); err != nil {
			return nil, err
		}
		chunks = chunks[n:]
	}
	return out, nil
}

// sameWidth returns how many of the first chunks, which Separate has returned, get windows of the same width, and that width.
func sameWidth(chunks []Chunk, least int64) (n int, width int64) {
	for n < len(chunks) {
		group, _, _ := together(chunks[n:])
		w := max(least, Coarsest(chunks[n:n+group]))
		if n > 0 && w != width {
			break
		}
		n, width = n+group, w
	}
	return n, width
}
