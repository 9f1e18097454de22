package eval

import (
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// columns are the samples of one series, by time. The values of Decimal chunks are read last, by fill, once it is known
// which of them are needed. If all timestamps follow the rhythm, they are computed only when spell is called.
type columns struct {
	times  []int64
	values []float64
	rhythm rhythm
	spans  []span // If empty, nothing is known of how the values rise.
	merger chunk.Iterator
}

// span is the range of one chunk's samples.
type span struct {
	chunk    *chunk.Chunk // Its values are not yet read; nil if they are.
	from, to int
	rising   bool // No value is NaN or less than the one before.
}

// rhythm is the interval between timestamps, as chunks record it. Knowing it saves decoding them.
type rhythm struct {
	distance   int64 // the interval; 0 is unknown or irregular
	first, end int64
	samples    int
	broken     bool
}

func (r *rhythm) see(c *chunk.Chunk) {
	distance, ok := c.Regular()
	ok = ok && c.Enc != chunk.Windows // Only some of their samples are read.
	if c.Enc == chunk.Raw && r.distance != 0 {
		// The head's chunks do not record it. It is assumed if their ends fit, and checked in openRaw.
		distance, ok = r.distance, c.MaxT-c.MinT == r.distance*int64(c.Samples-1)
	}
	if r.broken = r.broken || !ok || r.distance != 0 && (distance != r.distance || c.MinT-r.end != distance); r.broken {
		distance = 0
	}
	if r.samples == 0 {
		r.first = c.MinT
	}
	r.distance, r.end, r.samples = distance, c.MaxT, r.samples+c.Samples
}

// want says which samples of a series to read.
type want struct {
	mint, maxt int64
	stale      bool // Stale markers are kept.
	histograms bool // Histograms can be read.

	// ends are those of the windows in the span of the current series, and reach is their length.
	ends  []int64
	reach int64
}

// touches reports whether a window overlaps the chunk.
func (w *want) touches(c *chunk.Chunk) bool { return w.touchesTimes(c.MinT, c.MaxT) }

func (w *want) touchesTimes(mint, maxt int64) bool {
	i, _ := slices.BinarySearch(w.ends, mint)
	return i < len(w.ends) && w.ends[i]-w.reach < maxt
}

// skips reports whether the chunk is outside of the times.
func (w *want) skips(c *chunk.Chunk) bool {
	if c.Enc == chunk.Thinned {
		mint, maxt := estimate.Extent(c)
		return maxt < w.mint || mint > w.maxt
	}
	return c.MaxT < w.mint || c.MinT > w.maxt
}

// rawFloats reports whether the chunk's samples can be read into columns.
func rawFloats(c *chunk.Chunk) bool { return c.Enc.Float() && c.Enc != chunk.Windows }

// load reads the chunks that overlap the times. All of them must be rawFloats or, for an instant selector, windows.
// Samples outside of the times may be loaded as well.
func (c *columns) load(chunks []chunk.Chunk, w *want) error {
	c.times, c.values, c.spans = c.times[:0], c.values[:0], c.spans[:0]
	c.rhythm = rhythm{}
	for i := range chunks {
		ch := &chunks[i]
		if w.skips(ch) {
			continue
		}
		if c.rhythm.samples > 0 && ch.MinT <= c.rhythm.end {
			return c.join(chunks, w)
		}
		c.rhythm.see(ch)
	}
	c.values = resized(c.values, c.rhythm.samples)[:0]
	if c.rhythm.distance == 0 {
		c.times = resized(c.times, c.rhythm.samples)[:0]
	}
	for i := range chunks {
		// A chunk between two windows is left out, unless that would break the rhythm, with which it costs next to nothing.
		if w.skips(&chunks[i]) || c.rhythm.distance == 0 && !w.touches(&chunks[i]) {
			continue
		}
		if err := c.open(&chunks[i], w); err != nil {
			return err
		}
	}
	if w.stale {
		return nil
	}
	first, err := c.findStale()
	if err != nil || first == len(c.values) {
		return err
	}
	if first == len(c.values)-1 { // The series has ended, and no other sample has to move.
		c.times, c.values = c.times[:min(first, len(c.times))], c.values[:first]
		c.spans[len(c.spans)-1].to = first
		return nil
	}

	// Dropping a marker moves the samples after it, so no value can be read later.
	if err := c.fill(nil, false); err != nil {
		return err
	}
	c.dropStale()
	return nil
}

// findStale is firstStale for all samples. It reads the values of only those chunks that can have one.
func (c *columns) findStale() (first int, err error) {
	for i := range c.spans {
		s := &c.spans[i]
		if s.chunk != nil && s.chunk.HasNumbersOnly() {
			continue
		}
		values := c.values[s.from:s.to]
		if s.chunk != nil {
			if s.rising, err = chunk.Values(values, *s.chunk, nil, 0); err != nil {
				return 0, err
			}
			s.chunk = nil
		}
		if at := firstStale(values); at < len(values) {
			return s.from + at, nil
		}
	}
	return len(c.values), nil
}

// firstStale returns the position of the first stale marker, or the number of values if there is none.
func firstStale(v []float64) int {
	first := 0
	for ; first+4 <= len(v); first += 4 { // The sum of four values is NaN if one of them is.
		if sum := (v[first] + v[first+1]) + (v[first+2] + v[first+3]); sum != sum {
			break
		}
	}
	for first < len(v) && !partial.IsAbsent(v[first]) {
		first++
	}
	return first
}

// open reads a chunk, except values that can be read separately from the times.
func (c *columns) open(ch *chunk.Chunk, w *want) (err error) {
	s := span{from: len(c.values)}
	switch ch.Enc {
	case chunk.Decimal:
		s.chunk = ch
		c.values = c.values[:s.from+ch.Samples]
		if c.rhythm.distance == 0 {
			c.times, err = chunk.Timestamps(c.times, *ch)
		}
	case chunk.Windows:
		c.times, c.values, err = chunk.AppendLatest(c.times, c.values, *ch, w.ends)
	case chunk.Raw:
		err = c.openRaw(ch)
	default:
		c.times, c.values, err = chunk.Decode(c.times, c.values, *ch)
	}
	s.to = len(c.values)
	c.spans = append(c.spans, s)
	return err
}

// openRaw reads a chunk of the head. If one of its timestamps is off the rhythm, the series no longer has one.
func (c *columns) openRaw(ch *chunk.Chunk) (err error) {
	from := len(c.values)
	c.times, c.values, err = chunk.Decode(c.times, c.values, *ch)
	if err != nil || c.rhythm.distance == 0 {
		return err
	}

	isRegular := len(c.times) == 1 || evenDistance(c.times) == c.rhythm.distance
	c.times = c.times[:0]
	if isRegular {
		return nil
	}

	c.values = c.values[:from]
	c.spell()
	c.rhythm = rhythm{}
	c.times, c.values, err = chunk.Decode(c.times, c.values, *ch)
	return err
}

// at returns a sample's time.
func (c *columns) at(i int) int64 {
	if i < len(c.times) {
		return c.times[i]
	}
	return c.rhythm.first + int64(i)*c.rhythm.distance
}

// spell fills in the times that follow from the rhythm.
func (c *columns) spell() {
	n := len(c.values)
	if len(c.times) == n {
		return
	}
	c.times = slices.Grow(c.times[:0], n)[:n]
	t := c.rhythm.first
	for i := range c.times {
		c.times[i] = t
		t += c.rhythm.distance
	}
}

// fill reads the remaining values: the picked ones, or all of a chunk in which a counter may have been reset.
func (c *columns) fill(picks chunk.Picks, counter bool) (err error) {
	for i := range c.spans {
		s := &c.spans[i]
		if s.chunk == nil {
			continue
		}
		values := c.values[s.from:s.to]
		if s.rising, err = chunk.Values(values, *s.chunk, picks, s.from); err == nil && counter && !s.rising && picks != nil {
			s.rising, err = chunk.Values(values, *s.chunk, nil, 0)
		}
		if err != nil {
			return err
		}
		s.chunk = nil
	}
	return nil
}

// join merges chunks that overlap.
func (c *columns) join(chunks []chunk.Chunk, w *want) error {
	c.times, c.values, c.rhythm, c.spans = c.times[:0], c.values[:0], rhythm{}, c.spans[:0]
	c.merger.Reset(chunks)
	for typ := c.merger.Seek(w.mint); typ == chunkenc.ValFloat; typ = c.merger.Next() {
		t, v := c.merger.At()
		if t > w.maxt {
			break
		}
		c.times, c.values = append(c.times, t), append(c.values, v)
	}
	if !w.stale {
		c.dropStale()
	}
	return c.merger.Err()
}

// dropStale leaves out stale markers.
func (c *columns) dropStale() {
	first := firstStale(c.values)
	if first < len(c.values) {
		c.spell()
	}
	kept := first
	for i := first; i < len(c.values); i++ {
		if !partial.IsAbsent(c.values[i]) {
			c.times[kept], c.values[kept] = c.times[i], c.values[i]
			kept++
		}
	}
	if kept < len(c.values) {
		c.times, c.values, c.rhythm, c.spans = c.times[:kept], c.values[:kept], rhythm{}, c.spans[:0]
	}
}
