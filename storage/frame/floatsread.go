package frame

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/series"
)

// shape reads what appendShape wrote, except for the generations of references.
func (c *columns) shape(r *reader, f *Frame, version byte) {
	n := r.Uvarint()
	if n > MaxSamples || r.Err() != nil {
		r.Invalid()
		n = 0
	}
	f.Refs, f.Times, f.Values = f.Refs[:0], f.Times[:0], f.Values[:0]
	if n == 0 {
		return
	}
	flags := r.Byte()
	mask := byte(flagFloatsMask)
	if version == versionDeltas {
		mask |= flagGapRuns | flagTimeSteps
	}
	if flags&^mask != 0 {
		r.Invalid()
		return
	}
	runs := flags&flagGapRuns != 0
	first := uint32(r.Uvarint())
	c.gaps, c.high = c.gaps[:0], c.high[:0]
	if !runs {
		c.gaps = r.column(c.gaps, int(n)-1)
		if flags&flagWide != 0 {
			c.high = r.column(c.high, int(n)-1)
		}
	}
	if r.Err() != nil {
		return
	}
	f.Refs, f.Times, f.Values = sized(f.Refs, int(n)), sized(f.Times, int(n)), sized(f.Values, int(n))
	if runs {
		gapRuns(r, f.Refs, first, flags&flagSorted != 0)
	} else {
		c.references(r, f.Refs, first, flags&flagSorted != 0)
	}
	if flags&flagTimeSteps != 0 {
		c.readSteps(r, f.Times)
	} else {
		c.times(r, f.Times)
	}
	if flags&flagStarts != 0 {
		f.Starts = sized(f.Starts, int(n))
		c.times(r, f.Starts)
	}
}

func gapRuns(r *reader, refs []series.Ref, last uint32, sorted bool) {
	refs[0] = series.Ref(last)
	for refs = refs[1:]; len(refs) > 0; {
		n, gap := r.Uvarint(), r.Uvarint()
		if n == 0 || n > uint64(len(refs)) {
			r.Invalid()
			return
		}
		if !sorted {
			gap = uint64(unzigzag(gap))
		}
		for i := range refs[:n] {
			last += uint32(gap)
			refs[i] = series.Ref(last)
		}
		refs = refs[n:]
	}
}

func (c *columns) references(r *reader, refs []series.Ref, last uint32, sorted bool) {
	refs[0] = series.Ref(last)
	for i := range c.gaps {
		gap := uint64(c.gaps[i])
		if len(c.high) > 0 {
			gap |= r.escaped(c.high[i]) << 8
		} else {
			gap = r.escaped(c.gaps[i])
		}
		if sorted {
			last += uint32(gap)
		} else {
			last += uint32(unzigzag(gap))
		}
		refs[i+1] = series.Ref(last)
	}
}

func (r *reader) escaped(b byte) uint64 {
	if b < escape {
		return uint64(b)
	}
	return escape + r.Uvarint()
}

func (c *columns) times(r *reader, times []int64) {
	runs, t := r.Uvarint(), int64(0)
	if runs > 0 {
		for ; runs > 0 && r.Err() == nil; runs-- {
			n := r.Uvarint()
			t += r.Varint()
			if n > uint64(len(times)) {
				r.Invalid()
				return
			}
			for i := range times[:n] {
				times[i] = t
			}
			times = times[n:]
		}
		if len(times) > 0 {
			r.Invalid()
		}
		return
	}
	n := r.Uvarint()
	if n > uint64(len(times))*binary.MaxVarintLen64 {
		r.Invalid()
		return
	}
	c.varints = r.column(c.varints, int(n))
	if r.Err() != nil {
		return
	}
	own := reader{fields.Of(c.varints, ErrCorrupt)}
	for i := range times {
		t += own.Varint()
		times[i] = t
	}
	if own.Err() != nil || len(own.Rest) > 0 {
		r.Invalid()
	}
}

// values reads the columns that appendValues wrote, for decodeValues, and returns the generations.
func (c *columns) values(r *reader, f *Frame) (gens reader) {
	n := len(f.Refs)
	if n == 0 || r.Err() != nil {
		return reader{}
	}
	gens = c.generations(r)
	c.changed = r.column(c.changed, (n+7)/8)
	if r.Err() != nil {
		return reader{}
	}
	if n&7 != 0 && c.changed[n/8]>>(n&7) != 0 {
		r.Invalid()
		return reader{}
	}
	changes := 0
	for _, b := range c.changed {
		changes += bits.OnesCount8(b)
	}
	c.classes = r.column(c.classes, changes)
	var low, mid, rest, raw int
	for _, class := range c.classes {
		size := int(class&7) + 1
		switch class &^ 7 {
		case classScale:
			raw++
			fallthrough
		case classUnits:
			low++
			mid += min(size-1, 1)
			rest += max(size-2, 0)
		case classFloat, classXOR:
			raw += size
		default:
			r.Invalid()
		}
	}
	if r.Err() != nil {
		return reader{}
	}
	c.low, c.mid, c.rest, c.raw = r.column(c.low, low), r.column(c.mid, mid), r.column(c.rest, rest), r.column(c.raw, raw)
	if r.Err() != nil {
		return reader{}
	}
	c.rest, c.raw = append(c.rest, make([]byte, 8)...), append(c.raw, make([]byte, 8)...) // Words are read beyond the end.
	return gens
}

// generations returns a reader of the generations that differ from the expected ones.
func (c *columns) generations(r *reader) reader {
	from := r.Rest
	for r.Uvarint() != 0 && r.Err() == nil {
		_ = r.Uvarint()
	}
	return reader{fields.Of(from[:len(from)-len(r.Rest)], ErrCorrupt)}
}

func (c *columns) decodeValues(f *Frame, gens reader, base *bases[basesPage]) (d digest) {
	kinds, low, mid, rest, raw := c.classes, c.low, c.mid, c.rest, c.raw
	odd := int(gens.Uvarint()) - 1 // The next sample with an unexpected generation.
	page, number := (*basesPage)(nil), ^uint32(0)
	gen := uint32(0)
	refs, values := f.Refs, f.Values[:len(f.Refs)]
	for at, ref := range refs {
		index := uint32(ref)
		if index/basePage != number {
			page, number = base.page(index, &c.none), index/basePage
		}
		slot := index % basePage
		was, known := page.value[slot], page.about[slot]
		d = d.add(was, uint64(known))
		if g := known >> scaleBits; g == 0 || at == odd {
			if at == odd {
				gen = uint32(gens.Uvarint())
				odd = at + int(gens.Uvarint())
			}
			known = about(gen, delta.Scale(known&scaleMask))
			page.about[slot] = known
		} else {
			gen = g
		}
		refs[at] = series.MakeRef(index, gen)
		if c.changed[at/8]>>(at&7)&1 != 0 {
			class := kinds[0]
			kinds = kinds[1:]
			s := delta.Scale(known & scaleMask)
			size := uint(class&7) + 1
			switch class &^ 7 {
			case classScale:
				s = delta.Scale(raw[0] & scaleMask)
				raw = raw[1:]
				known = known&^scaleMask | uint32(s)
				fallthrough
			case classUnits:
				u := uint64(low[0])
				low = low[1:]
				if size > 1 {
					u |= uint64(mid[0]) << 8
					mid = mid[1:]
				}
				if size > 2 {
					u |= cutWord(&rest, size-2) << 16
				}
				was = math.Float64bits(s.Value(origin(s, math.Float64frombits(was)) + unzigzag(u)))
			case classFloat:
				was = cutWord(&raw, size) << (64 - 8*size)
			case classXOR:
				was ^= cutWord(&raw, size)
			}
			page.value[slot], page.about[slot] = was, known
		}
		values[at] = math.Float64frombits(was)
		if page == &c.none {
			page.value[slot], page.about[slot] = 0, 0
		}
	}
	return d
}

// cutWord removes the lowest bytes of a word from the front of b, which must be longer than a word.
func cutWord(b *[]byte, size uint) uint64 {
	word := binary.LittleEndian.Uint64(*b) << (64 - 8*size) >> (64 - 8*size)
	*b = (*b)[size:]
	return word
}
