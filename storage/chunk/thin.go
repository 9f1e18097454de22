package chunk

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// thin appends chunks with some of the native histograms in the given ones: the first and the last of each window, and both
// sides of a counter reset. So the increase over whole windows stays what it was.
// Deltas, of which some must be Summed already, are added up instead.
func thin(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	if slices.ContainsFunc(chunks, Chunk.Summed) {
		return appendSums(dst, chunks, width)
	}
	if len(chunks) == 0 || !AnyOverlap(chunks) && !slices.ContainsFunc(chunks, func(c Chunk) bool { return c.Enc != Thinned }) {
		return append(dst, chunks...), nil
	}
	return thinAgain(dst, chunks, width)
}

// Sampled reports whether c has some of a series' histograms, as opposed to all of them or their sums.
func (c Chunk) Sampled() bool { return c.Enc == Thinned && !c.Summed() }

// WidenHistograms thins Sampled chunks further, to windows of a width, which Downsample does not. It leaves those of wider windows
// alone, and does not set WindowMinutes. Chunks must be sorted by MinT.
func WidenHistograms(chunks []Chunk, width int64) (out []Chunk, err error) {
	isNarrow := func(c Chunk) bool { return c.Sampled() && c.Resolution() <= width }
	if width <= narrowest || !slices.ContainsFunc(chunks, isNarrow) {
		return chunks, nil
	}

	out = slices.DeleteFunc(slices.Clone(chunks), isNarrow)
	var narrow []Chunk
	for i, c := range chunks {
		if isNarrow(c) {
			narrow = append(narrow, c)
		}

		// A new chunk must not span other histograms.
		isOther := !isNarrow(c) && !c.Enc.Float()
		if len(narrow) > 0 && (isOther || i == len(chunks)-1) {
			if out, err = appendWidened(out, narrow, width); err != nil {
				return nil, err
			}
			narrow = narrow[:0]
		}
	}
	slices.SortStableFunc(out, byMinT)
	return out, nil
}

// appendWidened decodes the histograms only if a window has more than two.
func appendWidened(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	times, err := sortedTimes(chunks)
	if err != nil {
		return dst, err
	}
	for i := 2; i < len(times); i++ {
		if times[i] <= WindowEnd(times[i-2], width) {
			return thinAgain(dst, chunks, width)
		}
	}
	return append(dst, chunks...), nil
}

// thinAgain is thin, even for chunks that are all Thinned already.
func thinAgain(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	var b Builder
	var before series.Sample // the last histogram; holds: it was not appended yet
	holds, end := false, int64(math.MinInt64)
	it := NewIterator(chunks)
	for it.Next() != chunkenc.ValNone {
		s := it.Sample()
		next := WindowEnd(s.T, width)
		kept := next != end || s.Stale() || isReset(before, s)
		if holds && kept {
			if err := b.Append(before); err != nil {
				return dst, err
			}
		}
		if kept {
			if err := b.Append(s); err != nil {
				return dst, err
			}
		}
		holds, end = !kept, next
		if !s.Stale() {
			before = s
		}
	}
	if it.Err() != nil {
		return dst, it.Err()
	}
	if holds {
		if err := b.Append(before); err != nil {
			return dst, err
		}
	}
	widest := Chunk{Enc: Thinned}
	for _, c := range chunks {
		widest.WindowMinutes = max(widest.WindowMinutes, c.WindowMinutes)
	}
	thinned, err := appendLike(nil, b.Close(nil), widest)
	if err != nil {
		return dst, err
	}
	fresh := !slices.ContainsFunc(chunks, func(c Chunk) bool { return c.Enc == Thinned })
	if fresh && 3*CountSamples(thinned) > 2*CountSamples(chunks) || slices.ContainsFunc(thinned, func(c Chunk) bool { return c.Enc != Thinned }) {
		return append(dst, chunks...), nil
	}
	return append(dst, thinned...), nil
}

// appendThinned appends chunks of histograms as Thinned ones. Only a single histogram that is too large to be packed stays as it is.
func appendThinned(dst, chunks []Chunk) ([]Chunk, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	for len(chunks) > 0 {
		n, err := e.gather(chunks[:alike(chunks)])
		if err != nil {
			return dst, err
		}
		if n == 0 {
			if dst, err = appendThinnedHalves(dst, chunks[0]); err != nil {
				return dst, err
			}
			chunks = chunks[1:]
			continue
		}
		e.buf = e.appendHistograms(e.buf[:0])
		dst = append(dst, Chunk{
			Enc: Thinned, Samples: len(e.histograms.ts), MinT: chunks[0].MinT, MaxT: chunks[n-1].MaxT, Data: slices.Clone(e.buf),
		})
		chunks = chunks[n:]
	}
	return dst, nil
}

// appendThinnedHalves is appendThinned for a chunk with too many buckets to be packed as a whole. Left as it is, it would pass for raw
// samples.
func appendThinnedHalves(dst []Chunk, c Chunk) ([]Chunk, error) {
	if c.Samples == 1 {
		return append(dst, c), nil
	}
	middle := c.MinT + (c.MaxT-c.MinT)/2
	halves, err := Cut(nil, c, func(t int64) int64 {
		if t <= middle {
			return middle
		}
		return c.MaxT
	})
	if err != nil {
		return dst, err
	}
	return appendThinned(dst, halves)
}

// isReset reports whether a counter was reset between two adjacent histograms.
func isReset(before, s series.Sample) bool {
	a, b := floatsOf(before), floatsOf(s)
	if a == nil || b == nil || b.CounterResetHint == histogram.GaugeType {
		return false
	}
	return b.DetectReset(a)
}

// floatsOf returns a stored histogram in the form that queries get, or nil for a float. It does not modify the sample.
func floatsOf(s series.Sample) (h *histogram.FloatHistogram) {
	switch {
	case s.H != nil:
		h = s.H.ToFloat(nil)
	case s.FH != nil:
		h = new(*s.FH)
	default:
		return nil
	}
	series.Sample{FH: h}.MakeQueryable()
	return h
}
