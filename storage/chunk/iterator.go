package chunk

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// Iterator iterates over the samples of a series in time order, one for each timestamp: where chunks overlap, it returns the
// sample that series.Resolve chooses. It implements chunkenc.Iterator.
//
// Chunks are opened when their time comes. While only one is open, a step is a step in that chunk. Several open chunks are
// in a heap, ordered by time. Those at the lowest time are removed together: one of them provides the sample, and all
// advance before the next step.
//
// A counter histogram has the hint "not reset" only if the previous sample came from the same chunk and was adjacent there.
// Otherwise a reset is possible, and the hint is "unknown".
type Iterator struct {
	chunks []Chunk // Not opened yet, sorted by MinT.
	heap   []*cursor
	same   []*cursor // At the current timestamp; not in the heap.
	cur    *cursor   // Gives the current sample; nil before the first and after the last.
	alone  bool      // cur is the only open cursor, and no other chunk begins before it ends.
	// consecutive: the previous sample was adjacent in cur. If alone is set, cur itself knows.
	consecutive bool
	done        bool
	err         error

	taken   bool
	reach   int64 // The largest MaxT of the opened chunks.
	tangled int64 // The end of the last time range in which two of them overlap.

	free   []*cursor
	sorted []Chunk // Scratch for unsorted input.
}

// NewIterator returns an iterator over chunks. It keeps the slice.
func NewIterator(chunks []Chunk) *Iterator {
	it := &Iterator{}
	it.Reset(chunks)
	return it
}

// Reset restarts the iterator with other chunks, reusing its memory.
func (it *Iterator) Reset(chunks []Chunk) {
	it.free = append(append(it.free, it.heap...), it.same...)
	*it = Iterator{
		chunks: chunks, heap: it.heap[:0], same: it.same[:0], free: it.free, sorted: it.sorted,
		reach: math.MinInt64, tangled: math.MinInt64,
	}
	if !slices.IsSortedFunc(chunks, byMinT) {
		it.sorted = append(it.sorted[:0], chunks...)
		slices.SortStableFunc(it.sorted, byMinT)
		it.chunks = it.sorted
	}
}

func byMinT(a, b Chunk) int { return cmp.Compare(a.MinT, b.MinT) }

// Next moves to the next sample.
func (it *Iterator) Next() chunkenc.ValueType {
	if c := it.cur; it.alone {
		if c.i+1 < len(c.times) { // Floats are by far the most common.
			c.i++
			c.t = c.times[c.i]
			return chunkenc.ValFloat
		}
		if c.next(); c.typ != chunkenc.ValNone {
			return c.typ
		}
	} else {
		for _, c := range it.same {
			c.next()
		}
	}
	return it.step()
}

// Seek moves to the first sample at or after t. It does not move if the current sample is one already.
func (it *Iterator) Seek(t int64) chunkenc.ValueType {
	if it.done {
		return chunkenc.ValNone
	}
	if it.cur != nil && it.cur.t >= t {
		return it.cur.typ
	}
	for len(it.chunks) > 0 && it.chunks[0].MaxT < t {
		it.take()
	}
	if it.alone {
		if it.cur.seek(t); it.cur.typ != chunkenc.ValNone {
			return it.cur.typ
		}
		return it.stepFrom(t)
	}
	it.same = append(it.same, it.heap...)
	it.heap = it.heap[:0]
	for _, c := range it.same {
		c.seek(t)
	}
	it.cur = nil // The next sample does not follow the current one.
	return it.stepFrom(t)
}

func (it *Iterator) step() chunkenc.ValueType { return it.stepFrom(math.MinInt64) }

// stepFrom moves to the first sample of the open chunks and of those whose time has come. Samples before mint are skipped in
// newly opened chunks. The cursors in same have already advanced.
func (it *Iterator) stepFrom(mint int64) chunkenc.ValueType {
	if it.done {
		return chunkenc.ValNone
	}
	before := it.cur
	for _, c := range it.same {
		it.put(c)
	}
	it.same, it.cur, it.alone = it.same[:0], nil, false
	for len(it.chunks) > 0 && it.err == nil &&
		(len(it.heap) == 0 || it.chunks[0].MinT <= it.heap[0].t) {
		if chunk := it.take(); chunk.MaxT >= mint {
			c := it.cursor()
			c.open(chunk, mint)
			it.put(c)
		}
	}
	if len(it.heap) == 0 || it.err != nil {
		it.done = true
		return chunkenc.ValNone
	}
	it.same = append(it.same, it.pop())
	it.cur = it.same[0]
	if len(it.heap) == 0 && (len(it.chunks) == 0 || it.chunks[0].MinT > it.cur.chunk.MaxT) {
		it.alone = it.fresh(before)
	}
	for len(it.heap) > 0 && it.heap[0].t == it.cur.t {
		c := it.pop()
		it.same = append(it.same, c)
		if better(c, it.cur) {
			it.cur = c
		}
	}
	it.consecutive = it.cur == before
	return it.cur.typ
}

// take returns the next chunk to be opened.
func (it *Iterator) take() Chunk {
	c := it.chunks[0]
	it.chunks = it.chunks[1:]
	if it.taken && c.MinT <= it.reach {
		it.tangled = max(it.tangled, min(it.reach, c.MaxT))
	}
	it.reach, it.taken = max(it.reach, c.MaxT), true
	return c
}

// fresh reports whether the counter reset hints of the current cursor are valid from here on. They are at its first sample,
// which has the hint "unknown", if it continues from the previous sample, and, after a Seek, in a chunk that no other
// overlaps, since the skipped sample is its neighbour.
func (it *Iterator) fresh(before *cursor) bool {
	c := it.cur
	return c == before || c.chunk.Enc.Float() || c.first() || c.chunk.MinT > it.tangled
}

func (it *Iterator) cursor() *cursor {
	if n := len(it.free); n > 0 {
		c := it.free[n-1]
		it.free = it.free[:n-1]
		return c
	}
	return &cursor{}
}

// put returns an advanced cursor to the heap, or to the pool if it is at its end.
func (it *Iterator) put(c *cursor) {
	if c.typ == chunkenc.ValNone {
		if it.err == nil {
			it.err = c.err
		}
		c.chunk = Chunk{} // It may keep a whole block in memory.
		it.free = append(it.free, c)
		return
	}
	h := append(it.heap, c)
	for i := len(h) - 1; i > 0; {
		up := (i - 1) / 2
		if h[up].t <= h[i].t {
			break
		}
		h[up], h[i] = h[i], h[up]
		i = up
	}
	it.heap = h
}

func (it *Iterator) pop() *cursor {
	h := it.heap
	top, last := h[0], len(h)-1
	h[0] = h[last]
	h = h[:last]
	for i := 0; ; {
		down := 2*i + 1
		if down >= last {
			break
		}
		if down+1 < last && h[down+1].t < h[down].t {
			down++
		}
		if h[i].t <= h[down].t {
			break
		}
		h[i], h[down] = h[down], h[i]
		i = down
	}
	it.heap = h
	return top
}

// better reports whether a's sample wins over b's at the same timestamp.
func better(a, b *cursor) bool {
	if a.typ == chunkenc.ValFloat && b.typ == chunkenc.ValFloat &&
		len(a.starts) == 0 && len(b.starts) == 0 {
		return series.Better(a.values[a.i], b.values[b.i])
	}
	return series.CompareValues(a.sample(), b.sample()) > 0
}

// sample returns the current sample. The counter reset hint of a histogram is the one stored in the chunk.
func (c *cursor) sample() series.Sample {
	s := series.Sample{T: c.t, ST: c.st()}
	switch c.typ {
	case chunkenc.ValHistogram:
		_, s.H = c.others.AtHistogram(nil)
	case chunkenc.ValFloatHistogram:
		_, s.FH = c.others.AtFloatHistogram(nil)
	default:
		s.V = c.values[c.i]
	}
	return asAppended(s)
}

// Sample returns the current sample as it is stored, for whoever passes it on. The caller owns its histogram.
func (it *Iterator) Sample() series.Sample {
	s := series.Sample{T: it.cur.t, ST: it.cur.st()}
	switch it.cur.typ {
	case chunkenc.ValHistogram:
		_, s.H = it.cur.others.AtHistogram(&histogram.Histogram{})
		it.adjustHint(&s.H.CounterResetHint)
	case chunkenc.ValFloatHistogram:
		_, s.FH = it.cur.others.AtFloatHistogram(&histogram.FloatHistogram{})
		it.adjustHint(&s.FH.CounterResetHint)
	default:
		s.V = it.cur.values[it.cur.i]
	}
	return asAppended(s)
}

// At returns the current float sample.
func (it *Iterator) At() (int64, float64) { return it.cur.t, it.cur.values[it.cur.i] }

// AtT returns the current timestamp.
func (it *Iterator) AtT() int64 { return it.cur.t }

// AtST returns the current start timestamp, 0 if unknown.
func (it *Iterator) AtST() int64 { return it.cur.st() }

// AtHistogram returns the current histogram for a query: see series.Sample.MakeQueryable.
func (it *Iterator) AtHistogram(h *histogram.Histogram) (int64, *histogram.Histogram) {
	t, h := it.cur.others.AtHistogram(h)
	it.adjustHint(&h.CounterResetHint)
	series.Sample{H: h}.MakeQueryable()
	return t, h
}

// AtFloatHistogram is AtHistogram for either kind, as floats.
func (it *Iterator) AtFloatHistogram(h *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	t, h := it.cur.others.AtFloatHistogram(h)
	it.adjustHint(&h.CounterResetHint)
	series.Sample{FH: h}.MakeQueryable()
	return t, h
}

// adjustHint makes the hint of the current histogram unknown if it does not refer to the previous sample.
func (it *Iterator) adjustHint(hint *histogram.CounterResetHint) {
	if !it.alone && !it.consecutive && *hint != histogram.GaugeType {
		*hint = histogram.UnknownCounterReset
	}
}

// Err returns the error that ended the iteration early. Call it after the end.
func (it *Iterator) Err() error { return it.err }
