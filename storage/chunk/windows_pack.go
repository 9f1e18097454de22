package chunk

import (
	"encoding/binary"
	"math"
	"slices"
)

// minuteMillis is the unit of a window's width.
const minuteMillis = 60_000

// maxWindowMinutes is a day.
const maxWindowMinutes = 24 * 60

// The columns that a Windows chunk has beside the first and last values. What is missing is as expected.
const (
	withMarks   = 1 << iota // stale markers
	withCounts              // else as many samples as fit the spacing
	withResets              // else none
	withDrops               // with withResets
	withChanges             // else none
	withLeast               // else the smaller one of first and last
	withMost
	withSums // else count * (first + last) / 2
)

// appendWindows appends the data of a Windows chunk.
func (e *encoder) appendWindows(dst []byte, f *windowColumns) []byte {
	at := len(dst)
	dst, form := e.appendTimes(append(dst, 0), f.held)
	dst[at] = form
	dst = binary.AppendUvarint(dst, uint64(f.width/minuteMillis))
	flagsAt, flags := len(dst), byte(0)
	dst = append(dst, 0)
	if len(f.marks) > 0 {
		flags |= withMarks
		dst = binary.AppendUvarint(dst, uint64(len(f.marks)))
		next := int32(0)
		for _, i := range f.marks {
			dst = binary.AppendUvarint(dst, uint64(i-next))
			next = i + 1
		}
	}
	n := len(f.counts)
	if n == 0 {
		dst[flagsAt] = flags
		return dst
	}
	rest := e.appendNoise
	if f.scale == bitsScale { // Their differences are no noise.
		rest = e.appendInts
	}
	dst = e.appendInts(append(dst, f.scale), f.last)
	dst = binary.AppendVarint(dst, f.first[0]-f.last[0])
	if n > 1 {
		f.rest = grown(f.rest[:0], n-1)
		for i := range f.rest {
			f.rest[i] = f.first[i+1] - f.last[i]
		}
		dst = rest(dst, f.rest)
	}
	dst = binary.AppendUvarint(dst, uint64(f.spacing))
	f.rest = grown(f.rest[:0], n)
	column := func(flag byte, x func(i int) int64) {
		all := int64(0)
		for i := range f.rest {
			f.rest[i] = x(i)
			all |= f.rest[i]
		}
		if all != 0 {
			flags |= flag
			dst = rest(dst, f.rest)
		}
	}
	w := spans{held: f.held, marks: f.marks, width: f.width}
	column(withCounts, func(i int) int64 {
		first, last := w.next()
		return f.counts[i] - f.expected(first, last)
	})
	column(withResets, func(i int) int64 { return f.resets[i] })
	if flags&withResets != 0 && f.dropped {
		flags |= withDrops
		dst = e.appendInts(dst, f.drops)
	}
	changes := int64(0)
	for _, x := range f.changes {
		changes |= x
	}
	if changes != 0 {
		flags |= withChanges
		for i := range f.rest {
			f.rest[i] = f.counts[i] - 1 - f.changes[i]
		}
		dst = rest(dst, f.rest)
	}
	column(withLeast, func(i int) int64 { return f.lower(i) - f.least[i] })
	column(withMost, func(i int) int64 { return f.most[i] - f.upper(i) })
	column(withSums, func(i int) int64 { return f.sums[i] - f.level(i) })
	dst[flagsAt] = flags
	return dst
}

// expected returns how many samples a window should have from its first to its last one, by their positions in held.
func (f *windowColumns) expected(first, last int) int64 {
	if first == last {
		return 1
	}
	if f.spacing <= 0 {
		return 2
	}
	return max((f.held[last]-f.held[first]+f.spacing/2)/f.spacing, 1) + 1
}

// lower and upper return the smaller and the larger one of a window's first and last value.
func (f *windowColumns) lower(i int) int64 {
	if f.scale == bitsScale {
		return intOf(least(floatOf(f.first[i]), floatOf(f.last[i])))
	}
	return min(f.first[i], f.last[i])
}

func (f *windowColumns) upper(i int) int64 {
	if f.scale == bitsScale {
		return intOf(most(floatOf(f.first[i]), floatOf(f.last[i])))
	}
	return max(f.first[i], f.last[i])
}

// level returns what the sum of a window is if its samples lie on a line.
func (f *windowColumns) level(i int) int64 {
	if f.scale == bitsScale {
		return intOf(floatOf(f.last[i]) * float64(f.counts[i]))
	}
	return f.counts[i] * (f.first[i] + f.last[i]) >> 1
}

func floatOf(x int64) float64 { return math.Float64frombits(uint64(x)) }

// spans iterates over the windows with samples in the timestamps of a Windows chunk.
type spans struct {
	held  []int64
	marks []int32
	width int64
	at    int
	// end is that of the last window, and midnight the end of its day.
	end, midnight int64
}

// next returns the positions of a window's first and last sample in held; first is len(held) after the last window.
func (s *spans) next() (first, last int) {
	for len(s.marks) > 0 && s.at == int(s.marks[0]) {
		s.at++
		s.marks = s.marks[1:]
	}
	first = s.at
	if first >= len(s.held) {
		return first, first
	}
	s.at++
	if s.at < len(s.held) && (len(s.marks) == 0 || s.at != int(s.marks[0])) && s.held[s.at] <= s.endOf(s.held[first]) {
		s.at++
	}
	return first, s.at - 1
}

// endOf is windowEnd. Mostly the window follows the last one.
func (s *spans) endOf(t int64) int64 {
	if next := s.end + s.width; t > s.end && t <= next && next < s.midnight {
		s.end = next
		return next
	}
	s.end, s.midnight = WindowEnd(t, s.width), t-t%dayMillis+dayMillis
	return s.end
}

// locate finds the windows with samples. This is spans.next in one loop.
func (f *windowColumns) locate() {
	places, n, width := grown(f.places[:0], len(f.held)), 0, f.width
	end, midnight := int64(math.MinInt64), int64(math.MinInt64)
	for at, marks := 0, f.marks; at < len(f.held); at++ {
		held := f.held // up to the next stale marker
		if len(marks) > 0 {
			held, marks = held[:marks[0]], marks[1:]
		}

		for ; at+1 < len(held); n++ {
			t := held[at]
			if next := end + width; t > end && t <= next && next < midnight {
				end = next
			} else {
				end, midnight = WindowEnd(t, width), t-t%dayMillis+dayMillis
			}
			if held[at+1] <= end {
				places[n] = int32(at<<1 | 1)
				at += 2
			} else {
				places[n] = int32(at << 1)
				at++
			}
		}
		if at < len(held) {
			places[n] = int32(at << 1)
			at, n = at+1, n+1
		}
	}
	f.places = places[:n]
}

// bounds returns the positions of a window's first and last sample in held.
func (f *windowColumns) bounds(i int) (first, last int) {
	p := int(f.places[i])
	return p >> 1, p>>1 + p&1
}

// Width returns the width of the windows of a Windows chunk in milliseconds, 0 for other and corrupt chunks.
func (c Chunk) Width() int64 {
	if c.Enc != Windows {
		return 0
	}
	_, _, b, err := c.split()
	if err != nil {
		return 0
	}
	width, ok := cutUvarint(&b)
	if !ok || width > maxWindowMinutes {
		return 0
	}
	return int64(width) * minuteMillis
}

// LacksDrops reports whether c has windows with counter resets, but not the values before them.
func (c Chunk) LacksDrops() bool {
	if c.Enc != Windows {
		return false
	}
	_, _, b, err := c.split()
	if err != nil {
		return false
	}
	_, ok := cutUvarint(&b)
	return ok && len(b) > 0 && b[0]&(withResets|withDrops) == withResets
}

// need is which columns of windows a reader needs. Each has those before it, too.
type need uint8

const (
	needLasts    need = iota // the last value of each window
	needValues               // those at the timestamps
	needEnds                 // the number of samples, resets and drops
	needExtremes             // the least and the greatest value
	needAll
)

// unfold reads the columns of c that are needed.
func (f *windowColumns) unfold(c Chunk, need need) error {
	f.reset(0)
	n, span := c.Samples, c.MaxT-c.MinT
	if n <= 0 || n > MaxDecimalSamples || span < int64(n-1) || n == 1 && span > 0 {
		return corruptf("%d samples from %d to %d", n, c.MinT, c.MaxT)
	}
	held, b, err := c.appendTimes(f.held)
	if err != nil {
		return err
	}
	f.held = held
	width, ok := cutUvarint(&b)
	if !ok || width == 0 || width > maxWindowMinutes || len(b) == 0 {
		return corruptf("windows of %d minutes", width)
	}
	f.width = int64(width) * minuteMillis
	flags := b[0]
	b = b[1:]
	if flags&withMarks != 0 {
		if b, err = f.cutMarks(b); err != nil {
			return err
		}
	}
	f.locate()
	num := len(f.places)
	if num == 0 {
		if flags&^withMarks != 0 || len(b) > 0 {
			return corruptf("%d bytes too many", len(b))
		}
		return nil
	}
	if b, err = f.cutValues(b, num, need); err != nil || need <= needValues {
		return err
	}
	return f.cutRest(b, flags, num, need)
}

func (f *windowColumns) cutMarks(b []byte) ([]byte, error) {
	marks, ok := cutUvarint(&b)
	if !ok || marks == 0 || marks > uint64(len(f.held)) {
		return b, corruptf("%d stale markers", marks)
	}
	next := uint64(0)
	for range marks {
		gap, ok := cutUvarint(&b)
		if next += gap; !ok || gap >= uint64(len(f.held)) || next >= uint64(len(f.held)) {
			return b, corruptf("a stale marker after %d", gap)
		}
		f.marks = append(f.marks, int32(next))
		next++
	}
	return b, nil
}

// cutValues reads the first and last values.
func (f *windowColumns) cutValues(b []byte, n int, need need) ([]byte, error) {
	if len(b) == 0 || !validScale(b[0]) {
		return b, corruptf("windows cut short")
	}
	f.scale = b[0]
	f.last = grown(f.last, n)
	b, err := decodeInts(f.last, b[1:])
	if err != nil || need == needLasts {
		return b, err
	}

	f.first = grown(f.first, n)
	step, ok := cutVarint(&b)
	if !ok {
		return b, corruptf("windows cut short")
	}
	f.first[0] = f.last[0] + step
	if n == 1 {
		return b, nil
	}
	if b, err = decodeInts(f.first[1:], b); err != nil {
		return b, err
	}
	for i := range f.first[1:] {
		f.first[i+1] += f.last[i]
	}
	return b, nil
}

// cutRest reads the other columns.
func (f *windowColumns) cutRest(b []byte, flags byte, n int, need need) error {
	spacing, ok := cutUvarint(&b)
	if !ok || spacing > uint64(f.width) {
		return corruptf("samples %d ms apart", spacing)
	}
	f.spacing = int64(spacing)
	var err error
	column := func(dst []int64, flag byte) []int64 {
		dst = grown(dst, n)
		if flags&flag == 0 {
			clear(dst)
		} else if err == nil {
			b, err = decodeInts(dst, b)
		}
		return dst
	}
	f.counts = column(f.counts, withCounts)
	span, expected := int64(0), int64(1)
	f.closest = math.Inf(1)
	for i, p := range f.places {
		d := f.held[p>>1+p&1] - f.held[p>>1]
		odd := f.counts[i]
		if d == span && odd == 0 { // Mostly it is like the window before.
			f.counts[i] = expected
			continue
		}
		first, last := f.bounds(i)
		span, expected = d, f.expected(first, last)
		n := expected + odd
		if least := int64(last - first + 1); err == nil && (n < least || least == 1 && n > 1 || n > f.width) {
			return corruptf("%d samples in a window", n)
		}
		if f.counts[i] = n; n > 1 {
			f.closest = min(f.closest, float64(d)/float64(n-1))
		}
	}
	f.resets = column(f.resets, withResets)
	resets := int64(0)
	for i, x := range f.resets {
		if err == nil && (x < 0 || x >= f.counts[i]) {
			return corruptf("%d resets of %d samples", x, f.counts[i])
		}
		resets += x
	}
	if f.dropped = resets == 0 || flags&withDrops != 0; err == nil && flags&withDrops != 0 {
		if resets == 0 || resets > int64(maxDrops(n, f.width)) {
			return corruptf("values before %d resets", resets)
		}
		f.drops = grown(f.drops, int(resets))
		b, err = decodeInts(f.drops, b)
	}
	if need == needEnds {
		return err
	}

	f.changes, f.least, f.most = column(f.changes, withChanges), column(f.least, withLeast), column(f.most, withMost)
	f.restoreExtremes()
	if need == needExtremes {
		return err
	}

	f.sums = column(f.sums, withSums)
	if err != nil {
		return err
	}
	if len(b) > 0 {
		return corruptf("%d bytes too many", len(b))
	}
	for i := range n {
		if flags&withChanges != 0 {
			f.changes[i] = f.counts[i] - 1 - f.changes[i]
		}
		f.sums[i] += f.level(i)
		if f.changes[i] < f.resets[i] || f.changes[i] >= f.counts[i] {
			return corruptf("%d changes of %d samples", f.changes[i], f.counts[i])
		}
	}
	return nil
}

// restoreExtremes converts the stored distances from the ends of each window to its extremes.
func (f *windowColumns) restoreExtremes() {
	n := len(f.first)
	lasts, leasts, mosts := f.last[:n], f.least[:n], f.most[:n]
	if f.scale == bitsScale {
		for i := range n {
			leasts[i], mosts[i] = f.lower(i)-leasts[i], f.upper(i)+mosts[i]
		}
		return
	}
	for i, first := range f.first {
		leasts[i], mosts[i] = min(first, lasts[i])-leasts[i], max(first, lasts[i])+mosts[i]
	}
}

// AppendWindows appends the windows of a Windows chunk to dst, by time.
func AppendWindows(dst []Window, c Chunk) ([]Window, error) {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	if c.Enc != Windows {
		return dst, corruptf("encoding %v in place of windows", c.Enc)
	}
	if err := f.unfold(c, needAll); err != nil {
		return dst, err
	}
	starts, err := c.decodeStarts(f.rest[:0], f.held)
	if err != nil {
		return dst, err
	}
	f.rest = starts
	drops := make([]float64, len(f.drops))
	unscale(drops, f.drops, f.scale)
	num, marks := len(f.counts), f.windowColumns.marks
	n := num + len(marks)
	dst = slices.Grow(dst, n)[:len(dst)+n]
	out := dst[len(dst)-n:]
	f.floats = grown(f.floats[:0], 5*num)
	column := func(i int, xs []int64) []float64 {
		vs := f.floats[i*num:][:num]
		unscale(vs, xs, f.scale)
		return vs
	}
	firsts, lasts, leasts, mosts, sums := column(0, f.first), column(1, f.last), column(2, f.least), column(3, f.most), column(4, f.sums)
	at := 0
	for i, count := range f.counts {
		first, last := f.bounds(i)
		for len(marks) > 0 && int(marks[0]) < first {
			out[at] = markWindow(f.held[marks[0]])
			marks = marks[1:]
			at++
		}
		w := &out[at]
		at++
		w.FirstT, w.LastT, w.First, w.Last = f.held[first], f.held[last], firsts[i], lasts[i]
		if w.FirstST, w.LastST = 0, 0; len(starts) > 0 {
			w.FirstST, w.LastST = starts[first], starts[last]
		}
		w.Least, w.Most, w.Sum = leasts[i], mosts[i], sums[i]
		w.Count, w.Changes, w.Resets, w.Drops = int32(count), int32(f.changes[i]), int32(f.resets[i]), nil
		if n := int(f.resets[i]); f.dropped && n > 0 {
			w.Drops, drops = drops[:n:n], drops[n:]
		}
	}
	for _, i := range marks {
		out[at] = markWindow(f.held[i])
		at++
	}
	return dst, nil
}

func markWindow(t int64) Window { return Window{FirstT: t, LastT: t} }

// decodeWindows appends the samples that a Windows chunk keeps: the first and the last of each window.
func decodeWindows(ts []int64, vs []float64, c Chunk) ([]int64, []float64, error) {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	if err := f.unfold(c, needValues); err != nil {
		return ts, vs, err
	}
	vs = grown(vs, len(f.held))
	out := vs[len(vs)-len(f.held):]
	for _, i := range f.windowColumns.marks {
		out[i] = staleMark
	}
	for i := range f.first {
		first, last := f.bounds(i)
		out[first] = unscaled(f.first[i], f.scale)
		out[last] = unscaled(f.last[i], f.scale)
	}
	return append(ts, f.held...), vs, nil
}
