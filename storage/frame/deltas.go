package frame

import (
	"encoding/binary"
	"math"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/series"
)

// appendDeltas appends the values and generations of a frame of version 3 relative to the bases, which it updates, and
// returns the digest of those it used.
func (c *columns) appendDeltas(b []byte, f *Frame, base *bases[tracksPage]) ([]byte, digest) {
	if len(f.Refs) == 0 {
		return b, 0
	}
	w := delta.Writer{Words: c.words[:0]}
	d := c.encodeDeltas(&w, f, base)
	c.words = w.Words
	b = append(append(b, c.gens...), 0)
	b = binary.AppendUvarint(b, uint64(len(c.runs)))
	b = append(b, c.runs...)
	b = binary.AppendUvarint(b, uint64(len(w.Words)+int(w.Used+7)/8))
	return w.AppendTo(b), d
}

func (c *columns) encodeDeltas(w *delta.Writer, f *Frame, base *bases[tracksPage]) (d digest) {
	c.gens, c.runs = c.gens[:0], c.runs[:0]
	page, number := (*tracksPage)(nil), ^uint32(0)
	gen, genAt, run := uint32(0), 0, uint64(0)
	for at, i := range c.order {
		if at%readAhead == 0 {
			c.warmInOrder(base, f, c.order[at:])
		}
		ref, v := f.Refs[i], f.Values[i]
		index := ref.Index()
		if index/basePage != number {
			page, number = base.page(index, &c.lone), index/basePage
		}
		t := &page[index%basePage]
		d = d.add(t.last, t.about())
		if g := ref.Generation(); t.gen != g || g == 0 {
			expected := t.gen
			if expected == 0 {
				expected = gen
			}
			if g != expected {
				c.gens = binary.AppendUvarint(c.gens, uint64(at-genAt)+1)
				c.gens = binary.AppendUvarint(c.gens, uint64(g))
				genAt = at + 1
			}
			t.gen = g
		}
		gen = ref.Generation()
		now, flag := math.Float64bits(v), uint(0)
		if m := t.mode; m.Quiet() {
			if now == t.last {
				run++
				continue
			}
			c.runs = binary.AppendUvarint(c.runs, run)
			run = 0
		} else if !m.Busy() {
			if now == t.last {
				w.Put(0, 1)
				t.mode = m.Same()
				continue
			}
			flag = 1
		}
		if x, n, next := t.mode.Code(t.last, v); n > 0 {
			w.Put(x<<flag|uint64(flag), n+flag)
			t.mode = next
		} else {
			w.Put(uint64(flag), flag)
			t.mode = t.mode.Put(w, t.last, v)
		}
		t.last = now
		if page == &c.lone {
			*t = track{}
		}
	}
	return d
}

// deltas reads the columns that appendDeltas wrote, for decodeDeltas, and returns the generations.
func (c *columns) deltas(r *reader, f *Frame) (gens reader) {
	if len(f.Refs) == 0 || r.Err() != nil {
		return reader{}
	}
	gens = c.generations(r)
	c.runs = append(c.runs[:0], r.Text()...)
	c.words = append(append(c.words[:0], r.Text()...), make([]byte, delta.Padding)...)
	return gens
}

// decodeDeltas returns false if the bits don't match the bases.
func (c *columns) decodeDeltas(f *Frame, gens reader, base *bases[tracksPage]) (d digest, ok bool) {
	odd := int(gens.Uvarint()) - 1 // The next sample with an unexpected generation.
	runs := reader{fields.Of(c.runs, ErrCorrupt)}
	quiet := runs.run()
	bits := delta.NewReader(c.words)
	page, number := (*tracksPage)(nil), ^uint32(0)
	gen := uint32(0)
	refs, values := f.Refs, f.Values[:len(f.Refs)]
	for at, ref := range refs {
		if at%readAhead == 0 {
			c.warm(base, refs[at:])
		}
		index := uint32(ref)
		if index/basePage != number {
			page, number = base.page(index, &c.lone), index/basePage
		}
		t := &page[index%basePage]
		d = d.add(t.last, t.about())
		if t.gen == 0 || at == odd {
			if at == odd {
				gen = uint32(gens.Uvarint())
				odd = at + int(gens.Uvarint())
			}
			t.gen = gen
		} else {
			gen = t.gen
		}
		refs[at] = series.MakeRef(index, gen)
		m, changed := t.mode, true
		if m.Quiet() {
			if quiet--; quiet >= 0 {
				changed = false
			} else {
				quiet = runs.run()
			}
		} else if bits.Over() {
			return d, false
		} else if !m.Busy() && bits.Few(1) == 0 {
			t.mode, changed = m.Same(), false
		}
		if changed {
			if bits.Over() {
				return d, false
			}
			if t.last, t.mode, ok = m.Take(&bits, t.last); !ok {
				return d, false
			}
		}
		values[at] = math.Float64frombits(t.last)
		if page == &c.lone {
			*t = track{}
		}
	}
	return d, true
}

// run reads after how many unchanged samples of quiet series one changes.
func (r *reader) run() int {
	if len(r.Rest) == 0 {
		return math.MaxInt
	}
	return int(r.Uvarint() & math.MaxInt32)
}
