package chunk

import (
	"math"
	"slices"
	"sort"
)

// Clip returns the chunks with only the samples from mint to maxt, sorted by MinT. A window is never cut: it belongs to the
// range that has its first sample, so adjacent ranges together have each window once. Only chunks that cross a bound are
// encoded again, and chunks is returned itself if there are none.
func Clip(chunks []Chunk, mint, maxt int64) ([]Chunk, error) {
	inside := func(c Chunk) bool { return mint <= c.MinT && c.MaxT <= maxt }
	if !slices.ContainsFunc(chunks, func(c Chunk) bool { return !inside(c) }) {
		return chunks, nil
	}
	var kept []Chunk
	for _, c := range chunks {
		var err error
		switch {
		case inside(c):
			kept = append(kept, c)
		case c.MinT <= maxt && mint <= c.MaxT:
			kept, err = appendClipped(kept, c, mint, maxt)
		}
		if err != nil {
			return nil, err
		}
	}
	if !slices.IsSortedFunc(kept, byMinT) {
		slices.SortStableFunc(kept, byMinT)
	}
	return kept, nil
}

func appendClipped(dst []Chunk, c Chunk, mint, maxt int64) ([]Chunk, error) {
	if c.plain() && !c.PackedStarts() {
		return appendClippedFloats(dst, c, mint, maxt)
	}
	if c.Enc == Windows {
		ws, err := AppendWindows(nil, c)
		if err != nil {
			return dst, err
		}
		ws = slices.DeleteFunc(ws, func(w Window) bool { return w.FirstT < mint || w.FirstT > maxt })
		return encodeWindows(dst, ws, c.Width()), nil
	}
	var outside []Interval
	if mint > math.MinInt64 {
		outside = append(outside, Interval{math.MinInt64, mint - 1})
	}
	if maxt < math.MaxInt64 {
		outside = append(outside, Interval{maxt + 1, math.MaxInt64})
	}
	return appendWithout(dst, c, outside)
}

func appendClippedFloats(dst []Chunk, c Chunk, mint, maxt int64) ([]Chunk, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	ts, vs, err := Decode(e.ts[:0], e.vs[:0], c)
	if err != nil {
		return dst, err
	}
	e.ts, e.vs = ts, vs
	from := sort.Search(len(ts), func(i int) bool { return ts[i] >= mint })
	end := sort.Search(len(ts), func(i int) bool { return ts[i] > maxt })
	return e.appendFloatChunks(dst, ts[from:max(from, end)], vs[from:max(from, end)]), nil
}

// appendFloatChunks appends samples as chunks that own their data.
func (e *encoder) appendFloatChunks(dst []Chunk, ts []int64, vs []float64) []Chunk {
	for len(ts) > 0 {
		n := min(len(ts), MaxDecimalSamples)
		var c Chunk
		c, e.buf = e.encode(e.buf[:0], ts[:n], vs[:n])
		c.Data = slices.Clone(c.Data)
		dst, ts, vs = append(dst, c), ts[n:], vs[n:]
	}
	return dst
}
