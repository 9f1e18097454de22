package frame

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxSamples limits the float samples of a frame. It is far above what requests have.
const MaxSamples = 1 << 23

// Flags of the float samples.
const (
	flagSorted     = 1 << 0 // sorted by index
	flagStarts     = 1 << 1 // there are start timestamps
	flagWide       = 1 << 2 // gaps take two bytes
	flagGapRuns    = 1 << 3 // gaps are runs of equal ones; only in version 3
	flagTimeSteps  = 1 << 4 // times are steps; only in version 3
	flagFloatsMask = 1<<3 - 1
)

// A class says how a changed value is written. Its low three bits are the number of bytes minus one.
const (
	classUnits = 0 << 3 // the difference in units
	classScale = 1 << 3 // the same, in units of a new scale, which is in raw
	classFloat = 2 << 3 // the first bytes of the float; the rest is zero
	classXOR   = 3 << 3 // the last bytes of the float XOR the previous value; the rest is zero
)

// columns is reusable memory for encoding and decoding the float samples of a frame.
type columns struct {
	order, spare []uint32
	ascending    []uint32 // 0, 1, ...

	wide       []uint64 // gaps
	gaps, high []byte
	rare       []byte // exceptions that don't fit there
	changed    []byte // a bit for each sample: whether its value differs from the previous one
	classes    []byte // of the changed samples
	low, mid   []byte // the lowest and second bytes of differences
	rest       []byte // the others
	raw        []byte // floats
	gens       []byte
	varints    []byte
	none       basesPage

	// Of version 3.
	steps []byte  // times
	diffs []int64 // between them
	runs  []byte  // unchanged samples of quiet series before each that changes
	words []byte  // values
	lone  tracksPage

	warmed uint32 // Keeps the compiler from removing the reads of warm.
}

// survey has what one pass over the samples in their order tells.
type survey struct {
	descents int    // of indexes
	most     uint32 // the highest index
	gapRuns  int    // runs of equal gaps
	timeRuns int    // runs of equal timestamps
}

// survey looks at the samples, at least one.
func (c *columns) survey(f *Frame) survey {
	refs, times := f.Refs, f.Times[:len(f.Refs)]
	last, lastT := refs[c.order[0]].Index(), times[c.order[0]]
	s, before := survey{most: last, timeRuns: 1}, int64(math.MinInt64)
	for _, i := range c.order[1:] {
		n, t := refs[i].Index(), times[i]
		gap := int64(n) - int64(last)
		if gap != before {
			s.gapRuns++
		}
		if t != lastT {
			s.timeRuns++
		}
		s.descents -= int(gap >> 63)
		last, lastT, before, s.most = n, t, gap, max(s.most, n)
	}
	return s
}

// sort fills order with the positions of the samples sorted by index, if they are unsorted: gaps are then small in any case.
// The sort is stable.
func (c *columns) sort(f *Frame) survey {
	refs := f.Refs
	for len(c.ascending) < len(refs) {
		c.ascending = append(c.ascending, uint32(len(c.ascending)))
	}
	c.order = append(c.order[:0], c.ascending[:len(refs)]...)
	s := c.survey(f)
	if s.descents*16 <= len(refs) {
		return s
	}
	c.spare = slices.Grow(c.spare[:0], len(refs))[:len(refs)]
	for shift := 0; shift < bits.Len32(s.most); shift += 8 {
		var at [256]uint32
		for _, ref := range refs {
			at[uint8(ref.Index()>>shift)]++
		}
		sum := uint32(0)
		for digit, n := range at {
			at[digit] = sum
			sum += n
		}
		for _, i := range c.order {
			digit := uint8(refs[i].Index() >> shift)
			c.spare[at[digit]] = i
			at[digit]++
		}
		c.order, c.spare = c.spare, c.order
	}
	return c.survey(f)
}

// appendShape appends the part of the float samples that needs no state.
func (c *columns) appendShape(b []byte, f *Frame, version byte) []byte {
	n := len(f.Refs)
	b = binary.AppendUvarint(b, uint64(n))
	if n == 0 {
		return b
	}
	flags := byte(0)
	s := c.sort(f)
	sorted := s.descents == 0
	if sorted {
		flags |= flagSorted
	}
	if len(f.Starts) > 0 {
		flags |= flagStarts
	}
	steps := version == versionDeltas && !c.fewRuns(s.timeRuns) && c.timeSteps(f.Refs, f.Times)
	if steps {
		flags |= flagTimeSteps
	}
	first := uint64(f.Refs[c.order[0]].Index())
	if version == versionDeltas && s.gapRuns*8 <= n {
		b = binary.AppendUvarint(append(b, flags|flagGapRuns), first)
		b = c.appendGapRuns(b, f.Refs, sorted)
	} else {
		if c.appendGaps(f.Refs, sorted) {
			flags |= flagWide
		}
		b = binary.AppendUvarint(append(b, flags), first)
		b = appendColumn(b, c.gaps)
		if flags&flagWide != 0 {
			b = appendColumn(b, c.high)
		}
		b = append(b, c.rare...)
	}
	if steps {
		b = append(b, c.steps...)
	} else {
		b = c.appendTimes(b, f.Times, s.timeRuns)
	}
	if len(f.Starts) > 0 {
		b = c.appendTimes(b, f.Starts, c.runsOf(f.Starts))
	}
	return b
}

// gap returns the difference between successive indexes.
func gap(last, n uint32, sorted bool) uint64 {
	if sorted {
		return uint64(n - last)
	}
	return zigzag(int64(n) - int64(last))
}

func (c *columns) appendGapRuns(b []byte, refs []series.Ref, sorted bool) []byte {
	order := c.order
	for at := 1; at < len(order); {
		last := refs[order[at-1]].Index()
		from, step := at, refs[order[at]].Index()-last
		for at < len(order) && refs[order[at]].Index()-last == step {
			last += step
			at++
		}
		b = binary.AppendUvarint(b, uint64(at-from))
		b = binary.AppendUvarint(b, gap(last-step, last, sorted))
	}
	return b
}

// appendGaps fills the columns with the differences between successive indexes. Most gaps fit in a byte. If many don't, all
// gaps take two bytes; otherwise the few exceptions are written separately.
func (c *columns) appendGaps(refs []series.Ref, sorted bool) (wide bool) {
	c.gaps, c.high, c.rare = c.gaps[:0], c.high[:0], c.rare[:0]
	far := 0
	last := refs[c.order[0]].Index()
	for _, i := range c.order[1:] {
		n := refs[i].Index()
		gap := gap(last, n, sorted)
		last = n
		if gap >= escape {
			far++
		}
		c.wide = append(c.wide, gap)
	}
	if wide = far*16 > len(refs); wide {
		for _, gap := range c.wide {
			c.gaps = append(c.gaps, byte(gap))
			c.high = c.escape(c.high, gap>>8)
		}
	} else {
		for _, gap := range c.wide {
			c.gaps = c.escape(c.gaps, gap)
		}
	}
	c.wide = c.wide[:0]
	return wide
}

// escape is the byte that marks an exception, and is subtracted from it.
const escape = 255

func (c *columns) escape(column []byte, n uint64) []byte {
	if n >= escape {
		c.rare = binary.AppendUvarint(c.rare, n-escape)
	}
	return append(column, byte(min(n, escape)))
}

func zigzag(d int64) uint64   { return uint64(d)<<1 ^ uint64(d>>63) }
func unzigzag(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

// runsOf returns the number of runs of equal timestamps.
func (c *columns) runsOf(times []int64) (runs int) {
	last := times[c.order[0]] - 1
	for _, i := range c.order {
		if times[i] != last {
			runs, last = runs+1, times[i]
		}
	}
	return runs
}

// fewRuns reports whether a column with that many runs of equal timestamps is best written as such.
func (c *columns) fewRuns(runs int) bool { return runs*4 <= len(c.order) || len(c.order) < 4 }

// appendTimes appends a column of timestamps: as runs of equal ones or, if runs are short, as differences.
func (c *columns) appendTimes(b []byte, times []int64, runs int) []byte {
	last := int64(0)
	if c.fewRuns(runs) {
		b = binary.AppendUvarint(b, uint64(runs))
		for rest := c.order; len(rest) > 0; {
			t, n := times[rest[0]], 1
			for n < len(rest) && times[rest[n]] == t {
				n++
			}
			b = binary.AppendUvarint(b, uint64(n))
			b = binary.AppendVarint(b, t-last)
			last, rest = t, rest[n:]
		}
		return b
	}
	c.varints = c.varints[:0]
	for _, i := range c.order {
		c.varints = binary.AppendVarint(c.varints, times[i]-last)
		last = times[i]
	}
	b = append(b, 0)
	b = binary.AppendUvarint(b, uint64(len(c.varints)))
	return appendColumn(b, c.varints)
}

// appendValues appends the values and generations relative to the bases, which it updates, and returns the digest of those
// it used.
func (c *columns) appendValues(b []byte, f *Frame, base *bases[basesPage]) ([]byte, digest) {
	n := len(f.Refs)
	if n == 0 {
		return b, 0
	}
	d := c.encodeValues(f, base)
	b = append(b, c.gens...)
	b = append(b, 0)
	b = appendColumn(b, c.changed)
	b = appendColumn(b, c.classes)
	b = appendColumn(b, c.low)
	b = appendColumn(b, c.mid)
	b = appendColumn(b, c.rest)
	b = appendColumn(b, c.raw)
	return b, d
}

func (c *columns) encodeValues(f *Frame, base *bases[basesPage]) (d digest) {
	n := len(f.Refs)
	c.gens = c.gens[:0]
	changed := sized(c.changed, (n+7)/8)
	clear(changed)
	kinds, low, mid := sized(c.classes, n), sized(c.low, n), sized(c.mid, n)
	rest, raw := sized(c.rest, 5*n+8), sized(c.raw, 9*n+8)
	var nClasses, nLow, nMid, nRest, nRaw int
	page, number := (*basesPage)(nil), ^uint32(0)
	gen, genAt := uint32(0), 0
	for at, i := range c.order {
		ref, v := f.Refs[i], f.Values[i]
		index := ref.Index()
		if index/basePage != number {
			page, number = base.page(index, &c.none), index/basePage
		}
		slot := index % basePage
		was, known := page.value[slot], page.about[slot]
		d = d.add(was, uint64(known))
		if g := ref.Generation(); known>>scaleBits != g || g == 0 {
			if g != generation(known, gen) {
				c.gens = binary.AppendUvarint(c.gens, uint64(at-genAt)+1)
				c.gens = binary.AppendUvarint(c.gens, uint64(g))
				genAt = at + 1
			}
			known = about(g, delta.Scale(known&scaleMask))
			page.about[slot] = known
		}
		gen = ref.Generation()
		if now := math.Float64bits(v); now != was {
			changed[at/8] |= 1 << (at & 7)
			s := delta.Scale(known & scaleMask)
			class := byte(classUnits)
			u, ok := difference(s, v, math.Float64frombits(was))
			if !ok {
				if finer := s.Learn(v); finer != s {
					class, known = classScale, known&^scaleMask|uint32(finer)
					u, ok = difference(finer, v, math.Float64frombits(was))
					raw[nRaw] = byte(finer)
					nRaw++
				}
			}
			if ok {
				size := sizeOf(u)
				kinds[nClasses] = class | byte(size-1)
				low[nLow] = byte(u)
				nLow++
				if size > 1 {
					mid[nMid] = byte(u >> 8)
					nMid++
				}
				if size > 2 {
					binary.LittleEndian.PutUint64(rest[nRest:], u>>16)
					nRest += size - 2
				}
			} else {
				class, word, size := shorter(now, was)
				kinds[nClasses] = class | byte(size-1)
				binary.LittleEndian.PutUint64(raw[nRaw:], word)
				nRaw += size
			}
			nClasses++
			page.value[slot], page.about[slot] = now, known
		}
		if page == &c.none {
			page.value[slot], page.about[slot] = 0, 0
		}
	}
	c.changed, c.classes, c.low, c.mid = changed, kinds[:nClasses], low[:nLow], mid[:nMid]
	c.rest, c.raw = rest[:nRest], raw[:nRaw]
	return d
}

// shorter writes a float in the shorter of two ways, into the lowest bytes of word.
func shorter(now, was uint64) (class byte, word uint64, size int) {
	size = sizeOf(now ^ was)
	if whole := 8 - bits.TrailingZeros64(now|1<<63)/8; whole < size {
		return classFloat, now >> (64 - 8*whole), whole
	}
	return classXOR, now ^ was, size
}

// sizeOf returns the number of bytes of a difference, at least one.
func sizeOf(u uint64) int { return (bits.Len64(u|1) + 7) / 8 }

// origin returns the number of units from which differences to a value are counted.
func origin(s delta.Scale, was float64) int64 {
	m, _ := s.Units(was)
	return m
}

// difference returns v minus the base in units, as zigzag; ok is false if v can't be written that way.
func difference(s delta.Scale, v, was float64) (u uint64, ok bool) {
	n, ok := s.Exact(v)
	if !ok {
		return 0, false
	}
	return zigzag(n - origin(s, was)), true
}
