package chunk

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sync"
)

// windowColumns has windows in columns, as a Windows chunk has them. Values are integers of one scale.
type windowColumns struct {
	width int64
	scale uint8
	// held are the timestamps that are kept: the first and the last sample of each window, once if it has only one, and a
	// stale marker after them. marks are the positions of the markers.
	held   []int64
	marks  []int32
	places []int32 // See bounds.

	// Of each window with samples.
	counts            []int64
	first, last       []int64
	least, most, sums []int64
	changes, resets   []int64
	drops             []int64 // Of all windows together.
	dropped           bool    // The drops are known.
	spacing           int64   // The mean distance of samples.
	closest           float64 // The least mean distance in a window with several; infinite if there is none. For reading.
	rest              []int64 // What a column differs by from the expected one.
}

func (f *windowColumns) reset(width int64) {
	*f = windowColumns{
		width: width, held: f.held[:0], marks: f.marks[:0], places: f.places[:0], counts: f.counts[:0], first: f.first[:0], last: f.last[:0],
		least: f.least[:0], most: f.most[:0], sums: f.sums[:0], changes: f.changes[:0], resets: f.resets[:0],
		drops: f.drops[:0], dropped: true, rest: f.rest[:0],
	}
}

// downsampler turns samples into windows. It is reused for its memory.
type downsampler struct {
	windowColumns
	encoder *encoder
	in      samples
	marks   []int64 // Timestamps of stale markers.
	from    []int32 // where each window begins in the samples, and the end
	buf     []byte
	clocks  map[clockKey]*clock

	floats  []float64
	windows []Window

	// wide has the chunks of wider windows, where widen can make them.
	wider int64
	wide  []Chunk
	whole windowColumns
}

var downsamplers = sync.Pool{New: func() any { return &downsampler{encoder: &encoder{}} }}

// leastSamples is the mean number of samples in a window from which on windows take less space.
const leastSamples = 4

// DownsampleTwice downsamples chunks to windows of a width as Downsample does, and these to wider ones. Windows that are
// wider than width already keep their width, and so does what lies in them. Chunks that need no change are not encoded again.
func DownsampleTwice(chunks []Chunk, width, wider int64) (narrow, wide []Chunk, err error) {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	return f.downsampleTwice(chunks, width, wider)
}

func (f *downsampler) downsampleTwice(chunks []Chunk, width, wider int64) (narrow, wide []Chunk, err error) {
	if finalWindows(chunks, width) {
		wide, err = f.widenChunks(chunks, width, wider)
		return slices.Clone(chunks), wide, err
	}
	if Coarsest(chunks) > width {
		if narrow, err = f.downsampleMixed(chunks, width); err == nil {
			wide, err = f.downsampleChunks(nil, narrow, wider)
		}
		return narrow, wide, err
	}
	f.wider, f.wide = wider, nil
	narrow, err = f.downsampleChunks(nil, chunks, width)
	wide = f.wide
	f.wider, f.wide = 0, nil
	if err == nil && (wide == nil || len(narrow) != 1 || narrow[0].Enc != Windows) {
		wide, err = f.widenChunks(narrow, width, wider)
	}
	return narrow, wide, err
}

// finalWindows reports whether downsampling has nothing to do: the chunks have separate windows of that width, and are too long to
// be worth joining. A full chunk keeps at least maxWindows samples, and the chunk of a single day has fewer.
func finalWindows(chunks []Chunk, width int64) bool {
	short := func(c Chunk) bool { return c.Samples < maxWindows }
	return separateWindows(chunks, width) && !slices.ContainsFunc(chunks[:len(chunks)-1], short)
}

// separateWindows reports whether there are chunks, all with windows of a width, of which each begins after the previous one.
func separateWindows(chunks []Chunk, width int64) bool {
	if !validWidth(width) {
		return false
	}
	for i, c := range chunks {
		if c.Width() != width || i > 0 && c.MinT <= WindowEnd(chunks[i-1].MaxT, width) {
			return false
		}
	}
	return len(chunks) > 0
}

func validWidth(width int64) bool {
	return width > 0 && width%minuteMillis == 0 && width <= maxWindowMinutes*minuteMillis
}

// Downsample appends to dst chunks that keep a Window in place of the floats in it. Windows are width milliseconds wide, and narrower
// ones are joined. Of native histograms it keeps the first and the last of each window, and both sides of a counter reset. It
// keeps Unpacked chunks, and floats that are so few that windows would not be smaller. Chunks must be as Compact
// returns them: chunks that were downsampled may overlap others, and are joined with them.
func Downsample(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	return f.downsampleChunks(dst, chunks, width)
}

func (f *downsampler) downsampleChunks(dst, chunks []Chunk, width int64) ([]Chunk, error) {
	if !validWidth(width) {
		return dst, fmt.Errorf("fold to windows of %d ms", width)
	}
	windows := map[int64][]Window{} // by width
	defer func() { clear(f.windows) }()
	from := len(dst)
	var samples, histograms []Chunk
	for _, c := range chunks {
		var err error
		switch {
		case c.Enc == Windows:
			w := c.Width()
			if w > width {
				return dst, fmt.Errorf("fold windows of %d ms to windows of %d ms", w, width)
			}
			if len(windows) == 0 { // Mostly all have one width.
				windows[w] = f.windows[:0]
			}
			if windows[w], err = AppendWindows(windows[w], c); len(windows) == 1 {
				f.windows = windows[w]
			}
		case c.plain():
			if n := len(samples); n > 0 && c.MinT <= samples[n-1].MaxT {
				return dst, corruptf("chunk begins at %d, before the end of another at %d", c.MinT, samples[n-1].MaxT)
			}
			samples = append(samples, c)
		default:
			if _, ok := c.kind(); ok {
				histograms = append(histograms, c)
			} else {
				dst = append(dst, c)
			}
		}
		if err != nil {
			return dst, err
		}
	}
	dst, err := thin(dst, histograms, width)
	if err != nil {
		return dst, err
	}
	out, few, err := f.downsampleFloats(samples, width)
	if err == nil && slices.ContainsFunc(samples, Chunk.PackedStarts) {
		err = f.addStarts(samples, out)
	}
	if err != nil {
		return dst, err
	}
	switch {
	case len(windows) > 0:
		f.wide = nil
		late, err := windowsIn(nil, out)
		if err != nil {
			return dst, err
		}
		if len(late) > 0 || windows[width] == nil {
			windows[width] = append(windows[width], late...)
		}
		var all []Window
		for _, w := range slices.Sorted(maps.Keys(windows)) {
			of := joinWindows(windows[w], w)
			if w < width { // Windows that overlap are compared as a whole.
				of = joinWindows(of, width)
			}
			if len(all) == 0 {
				all = of
			} else {
				all = append(all, of...)
			}
		}
		if len(windows) > 1 {
			all = joinWindows(all, width)
		}
		out = encodeWindows(nil, all, width)
	case few: // The same for all replicas, however the samples lie in chunks.
		out, f.wide = samples, nil
	}
	dst = append(dst, out...)
	slices.SortStableFunc(dst[from:], byMinT)
	return dst, nil
}

// addStarts gives the windows of chunks of floats, and the wider ones, their start timestamps.
func (f *downsampler) addStarts(chunks, windows []Chunk) error {
	s, err := decodeStarted(chunks)
	if err != nil {
		return err
	}
	return cmp.Or(f.encoder.windowsWithStarts(windows, &s), f.encoder.windowsWithStarts(f.wide, &s))
}

// downsampleFloats returns the windows of chunks of floats, and whether there are so few samples that windows take no less space.
func (f *downsampler) downsampleFloats(chunks []Chunk, width int64) (out []Chunk, few bool, err error) {
	if len(chunks) == 0 {
		return nil, false, nil
	}
	c, err := f.clockOf(chunks, width)
	if err != nil {
		return nil, false, err
	}
	f.in.reset()
	if c == nil {
		for _, one := range chunks {
			if err := f.in.add(one); err != nil {
				return nil, false, err
			}
		}
		number := len(f.in.ts)
		out = f.downsample(nil, width)
		return out, number < leastSamples*(len(f.from)-1), nil
	}
	few = c.samples < leastSamples*(len(c.from)-1)
	x, scale, constant := constantInt(chunks, c.samples)
	if constant && c.narrow.Samples > 0 {
		return f.again(c, x, scale, few)
	}
	for _, one := range chunks {
		if err := f.in.addValues(one); err != nil {
			return nil, false, err
		}
	}
	if f.in.firstMark() < len(f.in.vs) {
		for _, one := range chunks {
			if err := f.in.addTimes(one); err != nil {
				return nil, false, err
			}
		}
		out = f.downsample(nil, width)
		return out, c.samples < leastSamples*(len(f.from)-1), nil
	}
	f.reset(width)
	f.from, f.held, f.spacing = append(f.from[:0], c.from...), append(f.held, c.held...), c.spacing
	f.measure(0, len(f.from)-1)
	if out = f.close(nil, &f.windowColumns); f.wider > 0 && f.windowColumns.widen(&f.whole, f.wider) {
		f.wide = f.close(nil, &f.whole)
	}
	if constant && (f.wider == 0 || len(f.wide) == 1) {
		if c.narrow = out[0]; f.wider > 0 {
			c.wide = f.wide[0]
		}
	}
	return out, few, nil
}

// again returns the windows of a constant series, which are those of the one before but for the value.
func (f *downsampler) again(c *clock, x int64, scale uint8, few bool) (out []Chunk, _ bool, err error) {
	one, err := c.narrow.withValue(x, scale)
	if err == nil && f.wider > 0 {
		var wide Chunk
		wide, err = c.wide.withValue(x, scale)
		f.wide = []Chunk{wide}
	}
	return []Chunk{one}, few, err
}

// downsample appends the samples in ts and vs as Windows chunks.
func (f *downsampler) downsample(dst []Chunk, width int64) []Chunk {
	if len(f.in.ts) == 0 {
		return dst
	}
	f.takeMarks()
	f.place(width)
	f.settleMarks(width)
	from, marks := 0, f.marks
	for from < len(f.from)-1 || len(marks) > 0 {
		to := min(from+maxWindows, len(f.from)-1)
		upTo := len(marks)
		if to < len(f.from)-1 {
			next := f.in.ts[f.from[to]]
			upTo = 0
			for upTo < len(marks) && marks[upTo] < next {
				upTo++
			}
		}
		upTo = min(upTo, maxWindows)
		f.reset(width)
		f.measure(from, to)
		f.hold(from, to, marks[:upTo])
		dst = f.close(dst, &f.windowColumns)
		if f.wider > 0 && from == 0 && to == len(f.from)-1 && f.windowColumns.widen(&f.whole, f.wider) {
			f.wide = f.close(f.wide, &f.whole)
		}
		from, marks = to, marks[upTo:]
	}
	return dst
}

// takeMarks moves stale markers from the samples to marks.
func (f *downsampler) takeMarks() {
	f.marks = f.marks[:0]
	if f.in.exact {
		return
	}
	first := f.in.firstMark()
	kept := first
	for i, v := range f.in.vs[first:] {
		if isMark(v) {
			f.marks = append(f.marks, f.in.ts[first+i])
			continue
		}
		f.in.ts[kept], f.in.vs[kept] = f.in.ts[first+i], v
		kept++
	}
	f.in.ts, f.in.vs = f.in.ts[:kept], f.in.vs[:kept]
}

// settleMarks leaves only markers that end their window: the last one of those without a sample after it.
func (f *downsampler) settleMarks(width int64) {
	kept, next := f.marks[:0], 0
	for i, t := range f.marks {
		end := WindowEnd(t, width)
		for next < len(f.in.ts) && f.in.ts[next] < t {
			next++
		}
		if i+1 < len(f.marks) && f.marks[i+1] <= end || next < len(f.in.ts) && f.in.ts[next] <= end {
			continue
		}
		kept = append(kept, t)
	}
	f.marks = kept
}

// place finds the windows of the samples.
func (f *downsampler) place(width int64) {
	f.from = f.from[:0]
	end := int64(math.MinInt64)
	for i, t := range f.in.ts {
		if t > end {
			f.from = append(f.from, int32(i))
			end = WindowEnd(t, width)
		}
	}
	f.from = append(f.from, int32(len(f.in.ts)))
}

// measure fills the columns of the windows from one to another.
func (f *downsampler) measure(from, to int) {
	if from == to {
		return
	}
	a, b := f.from[from], f.from[to]
	var xs []int64
	if f.in.exact {
		xs, f.scale = f.in.xs[a:b], f.in.scale
	} else {
		xs, f.scale = f.encoder.integers(f.in.vs[a:b])
	}
	most := 0
	for i := from; i < to; i++ {
		most = max(most, int(f.from[i+1]-f.from[i]))
	}
	if f.scale != bitsScale && !summableInts(xs, most) {
		f.in.unscale()
		f.encoder.by[0].bits(f.in.vs[a:b])
		f.scale = bitsScale
	}
	for i := from; i < to; i++ {
		lo, hi := f.from[i]-a, f.from[i+1]-a
		if f.scale == bitsScale {
			f.addFloats(f.in.vs[a:b][lo:hi])
		} else {
			f.addInts(xs[lo:hi])
		}
	}
	if len(f.drops) > maxDrops(to-from, f.width) {
		f.dropped, f.drops = false, f.drops[:0]
	}
}

// summableInts reports whether any n of the integers have a sum within 63 bits.
func summableInts(xs []int64, n int) bool {
	all := uint64(0)
	for _, x := range xs {
		all |= magnitude(x)
	}
	return bits.Len64(all)+bits.Len(uint(n)) < 62
}

// integers scales values to integers. If these are no decimal numbers of one scale, they are the bits of the floats.
func (e *encoder) integers(vs []float64) ([]int64, uint8) {
	s := &e.by[0]
	good := s.divide(vs)
	if good && len(s.odd) == 0 {
		return s.ints, s.scale
	}
	if exp, ok := timesExponent(vs, s.odd); ok {
		if s.times(vs, exp); len(s.odd) == 0 {
			return s.ints, s.scale
		}
	}
	s.bits(vs)
	return s.ints, s.scale
}

func (f *downsampler) addInts(xs []int64) {
	first, last := xs[0], xs[len(xs)-1]
	before, sum, signs, changes, resets := first, int64(0), int64(0), uint64(0), int64(0)
	for _, x := range xs {
		step := x - before
		sum, signs, changes, before = sum+x, signs|step, changes+uint64(step|-step)>>63, x
	}
	lo, hi := first, last
	if signs < 0 { // As for gauges; else nothing falls.
		before, hi = first, first
		for _, x := range xs {
			if x < before {
				resets++
				lo = min(lo, x)
				f.drops = append(f.drops, before)
			}
			hi, before = max(hi, x), x
		}
	}
	f.add(first, last, lo, hi, sum, int64(len(xs)), int64(changes), resets)
}

func (f *windowColumns) add(first, last, least, most, sum, count, changes, resets int64) {
	f.counts, f.changes, f.resets = append(f.counts, count), append(f.changes, changes), append(f.resets, resets)
	f.first, f.last = append(f.first, first), append(f.last, last)
	f.least, f.most, f.sums = append(f.least, least), append(f.most, most), append(f.sums, sum)
}

func intOf(v float64) int64 { return int64(math.Float64bits(v)) }

func (f *downsampler) addFloats(vs []float64) {
	w := WindowOf(f.floats[:0], vs)
	for _, v := range w.Drops {
		f.drops = append(f.drops, intOf(v))
	}
	f.floats = w.Drops
	f.add(intOf(w.First), intOf(w.Last), intOf(w.Least), intOf(w.Most), intOf(w.Sum), int64(w.Count), int64(w.Changes), int64(w.Resets))
}

// hold collects the timestamps that are kept, with those of markers.
func (f *downsampler) hold(from, to int, marks []int64) {
	span, gaps := int64(0), int64(0)
	for i := from; i < to; i++ {
		lo, hi := f.from[i], f.from[i+1]-1
		f.held = append(f.held, f.in.ts[lo])
		if hi > lo {
			f.held = append(f.held, f.in.ts[hi])
			span, gaps = span+f.in.ts[hi]-f.in.ts[lo], gaps+int64(hi-lo)
		}
	}
	if gaps > 0 {
		f.spacing = (span + gaps/2) / gaps
	}
	if len(marks) == 0 {
		return
	}
	samples := f.held
	f.held = make([]int64, 0, len(samples)+len(marks))
	for _, t := range marks {
		n := 0
		for n < len(samples) && samples[n] < t {
			n++
		}
		f.held, samples = append(f.held, samples[:n]...), samples[n:]
		f.windowColumns.marks = append(f.windowColumns.marks, int32(len(f.held)))
		f.held = append(f.held, t)
	}
	f.held = append(f.held, samples...)
}

// close appends the windows as a chunk.
func (f *downsampler) close(dst []Chunk, as *windowColumns) []Chunk {
	if len(as.held) == 0 {
		return dst
	}
	f.buf = f.encoder.appendWindows(f.buf[:0], as)
	return append(dst, Chunk{
		Enc: Windows, Samples: len(as.held), MinT: as.held[0], MaxT: as.held[len(as.held)-1],
		Data: append(make([]byte, 0, len(f.buf)), f.buf...),
	})
}

// encodeWindows appends windows, sorted by time, as chunks.
func encodeWindows(dst []Chunk, ws []Window, width int64) []Chunk {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	for len(ws) > 0 {
		n := min(len(ws), maxWindows)
		f.reset(width)
		f.takeWindows(ws[:n])
		dst = f.close(dst, &f.windowColumns)
		if slices.ContainsFunc(ws[:n], func(w Window) bool { return w.FirstST != 0 || w.LastST != 0 }) {
			dst[len(dst)-1] = f.encoder.withStarts(dst[len(dst)-1], f.held, startsOf(ws[:n]))
		}
		ws = ws[n:]
	}
	return dst
}

// startsOf returns the start timestamps of the samples that windows keep. A stale marker repeats the previous one.
func startsOf(ws []Window) (starts []int64) {
	last := int64(0)
	for i := range ws {
		switch w := &ws[i]; w.Count {
		case 0:
			starts = append(starts, last)
		case 1:
			starts, last = append(starts, w.LastST), w.LastST
		default:
			starts, last = append(starts, w.FirstST, w.LastST), w.LastST
		}
	}
	return starts
}

// maxDrops is how many values before resets are kept in n windows: one in 5 minutes, on average. Gauges fall more often, and of
// them nobody needs these values.
func maxDrops(n int, width int64) int { return n * int(max(width/(5*minuteMillis), 1)) }

// takeWindows is measure and hold for windows that were decoded.
func (f *downsampler) takeWindows(ws []Window) {
	vs, samples, n, drops, numbers := f.floats[:0], 0, 0, 0, true
	for i := range ws {
		if w := &ws[i]; w.Count > 0 {
			numbers = numbers && !math.IsNaN(w.Sum) // The other values may be numbers even so.
			vs = append(append(vs, w.First, w.Last, w.Least, w.Most), w.Drops...)
			f.dropped = f.dropped && w.HasDrops()
			samples, n, drops = max(samples, int(w.Count)), n+1, drops+len(w.Drops)
		}
	}
	f.floats = vs
	var xs []int64
	if len(vs) > 0 {
		f.dropped = f.dropped && drops <= maxDrops(n, f.width)
		if xs, f.scale = f.encoder.integers(vs); f.scale != bitsScale && (!numbers || !summableInts(xs, samples)) {
			f.encoder.by[0].bits(vs)
			xs, f.scale = f.encoder.by[0].ints, bitsScale
		}
	}
	span, gaps := int64(0), int64(0)
	for i := range ws {
		w := &ws[i]
		if f.held = append(f.held, w.FirstT); w.Count == 0 {
			f.windowColumns.marks = append(f.windowColumns.marks, int32(len(f.held)-1))
			continue
		}
		if w.Count > 1 {
			f.held = append(f.held, w.LastT)
			span, gaps = span+w.LastT-w.FirstT, gaps+int64(w.Count-1)
		}
		sum := intOf(w.Sum)
		if f.scale != bitsScale {
			sum = scaledSum(w.Sum, f.scale)
		}
		f.add(xs[0], xs[1], xs[2], xs[3], sum, int64(w.Count), int64(w.Changes), int64(w.Resets))
		if f.dropped {
			f.drops = append(f.drops, xs[4:4+len(w.Drops)]...)
		}
		xs = xs[4+len(w.Drops):]
	}
	if gaps > 0 {
		f.spacing = (span + gaps/2) / gaps
	}
}

// scaledSum returns the integer of a sum that unscaled has returned.
func scaledSum(v float64, scale uint8) int64 {
	if scale > timesScale {
		return int64(math.Round(v * tens[scale-timesScale]))
	}
	return int64(math.Round(v * tens[scale]))
}
