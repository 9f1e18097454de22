package partial

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const version = 1

// These are the most steps, the most series of a group with TopK and BottomK, the most series with Quantile, and the
// most groups that are encoded.
const (
	MaxSteps   = 1 << 20
	MaxMembers = 1 << 24
	MaxRows    = 1 << 24
	MaxGroups  = 1 << 24
)

// The flags of a column above its notes.
const (
	flagMerged     = 1 << 5
	flagRefused    = 1 << 6
	flagHistograms = 1 << 7
)

// Append appends the set's encoding. Decode returns a set with exactly the same results.
func (s *Set) Append(dst []byte) []byte {
	for part := range s.Pieces(math.MaxInt) {
		dst = append(dst, part...)
	}
	return dst
}

// Pieces returns encodings of one or more sets that together are s, with their numbers of groups. Each has about the
// given size, or one group if that is larger. A piece is valid until the next.
func (s *Set) Pieces(size int) iter.Seq2[[]byte, int] {
	return func(yield func(piece []byte, groups int) bool) {
		e := encoder{steps: s.Steps}
		head := append([]byte(nil), version, byte(s.Op))
		head = binary.AppendUvarint(head, uint64(s.Steps))
		if s.Op.TakesParam() {
			head = e.pack(head, s.Params)
		}
		var groups, piece []byte
		for n, i := 0, 0; i == 0 || i < len(s.Groups); n = 0 {
			for groups = groups[:0]; i < len(s.Groups) && (n == 0 || len(groups) < size); i++ {
				groups = appendBytes(groups, s.Groups[i].Labels)
				groups = binary.LittleEndian.AppendUint64(groups, uint64(s.Groups[i].First))
				groups = e.column(groups, s.Groups[i].Column)
				n++
			}
			piece = binary.AppendUvarint(append(piece[:0], head...), uint64(n))
			piece = append(piece, groups...)
			if !yield(piece, n) || i == len(s.Groups) {
				return
			}
		}
	}
}

func appendBytes[B ~[]byte](dst []byte, b B) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// encoder has buffers that are reused.
type encoder struct {
	steps    int
	zeros    []float64 // one for each step
	floats   []float64
	lens     []float64
	ordinals []int64 // 0, 1, 2 and so on.
	packed   []byte
}

// looksDecimal reports whether some sampled values have at most three decimals. Looking for a scale that does not
// exist, as with most rates, would take a microsecond for each value.
func looksDecimal(vs []float64) bool {
	for _, v := range []float64{vs[0], vs[len(vs)/3], vs[len(vs)*2/3], vs[len(vs)-1]} {
		if v *= 1000; v != math.Trunc(v) {
			return false
		}
	}
	return true
}

// pack appends a column, in chunks of the largest size.
func (e *encoder) pack(dst []byte, vs []float64) []byte {
	for i := len(e.ordinals); i < min(len(vs), chunk.MaxDecimalSamples); i++ {
		e.ordinals = append(e.ordinals, int64(i))
	}
	for part := range slices.Chunk(vs, chunk.MaxDecimalSamples) {
		var c chunk.Chunk
		if looksDecimal(part) {
			c, e.packed = chunk.EncodeFloats(e.packed[:0], e.ordinals[:len(part)], part)
		} else {
			var a chunk.XORAppender
			for i, v := range part {
				a.Append(int64(i), v)
			}
			c, e.packed = a.Snapshot(e.packed[:0])
		}
		dst = append(dst, byte(c.Enc))
		dst = appendBytes(dst, c.Data)
	}
	return dst
}

func (e *encoder) column(dst []byte, c *Column) []byte {
	flags := int(c.notes) | bit(c.merged, flagMerged) | bit(c.refused, flagRefused) | bit(c.histograms != nil, flagHistograms)
	dst = append(dst, byte(flags))
	switch c.Op {
	case TopK, BottomK:
		return e.tops(dst, c)
	case Quantile:
		dst = binary.AppendUvarint(dst, uint64(len(c.rows)))
		for _, row := range c.rows {
			dst = e.present(dst, row)
		}
		return dst
	case CountValues:
		dst = binary.AppendUvarint(dst, uint64(len(c.counted.values)))
		dst = e.pack(dst, c.counted.values)
		for _, row := range c.counted.rows {
			dst = e.present(dst, c.spanning(row))
		}
		return dst
	}
	dst = e.present(dst, c.spanning(c.values))
	if c.counts != nil {
		dst = e.everyStep(dst, c.spanning(c.counts))
	}
	if c.comp != nil {
		dst = e.masked(dst, c.values, c.comp)
	}
	if c.histograms != nil {
		dst = e.histograms(dst, c)
	}
	return dst
}

func bit(is bool, b int) int {
	if is {
		return b
	}
	return 0
}

// everyStep appends a number for each step, which is zero outside of the span.
func (e *encoder) everyStep(dst []byte, v Values) []byte {
	if len(v.Floats) == e.steps {
		return e.pack(dst, v.Floats)
	}
	if e.zeros == nil {
		e.zeros = make([]float64, e.steps)
	}
	own := e.zeros[v.From:][:len(v.Floats)]
	copy(own, v.Floats)
	defer clear(own)
	return e.pack(dst, e.zeros)
}

// present appends which steps have a value, as lengths of runs beginning with an absent one, and then the values of
// these steps.
func (e *encoder) present(dst []byte, v Values) []byte {
	absent, from := true, 0

	// The step after the span ends a run of present ones.
	for step, end := v.From, min(v.Span().To+1, e.steps); step < end; step++ {
		if IsAbsent(v.At(step)) != absent {
			dst = binary.AppendUvarint(dst, uint64(step-from))
			absent, from = !absent, step
		}
	}
	dst = binary.AppendUvarint(dst, uint64(e.steps-from))
	return e.masked(dst, v.Floats, v.Floats)
}

// masked appends the values of the steps that have one in the mask.
func (e *encoder) masked(dst []byte, mask, values []float64) []byte {
	e.floats = e.floats[:0]
	for i, v := range mask {
		if !IsAbsent(v) {
			e.floats = append(e.floats, values[i])
		}
	}
	return e.pack(dst, e.floats)
}

// tops appends the series that are still among the first k, the entries of all steps as three columns, and the best
// values left out.
func (e *encoder) tops(dst []byte, c *Column) []byte {
	c.buildHeaps()
	members, number := c.living()
	dst = binary.AppendUvarint(dst, uint64(len(members)))
	for _, ls := range members {
		dst = appendBytes(dst, ls)
	}
	e.lens, e.floats = e.lens[:0], e.floats[:0]
	var owners []float64
	left := make([]float64, len(c.tops))
	for i, t := range c.tops {
		e.lens = append(e.lens, float64(len(t.entries)))
		left[i] = t.left
		for _, x := range t.entries {
			owners = append(owners, float64(number[x.member]))
			e.floats = append(e.floats, x.value)
		}
	}
	dst = e.everyStep(dst, c.spanning(e.lens))
	dst = e.pack(dst, owners)
	dst = e.pack(dst, e.floats)
	return e.present(dst, c.spanning(left))
}

// living returns the members that still have an entry, and the new number of each.
func (c *Column) living() ([]series.Labels, []int32) {
	number := make([]int32, len(c.members))
	for _, t := range c.tops {
		for _, e := range t.entries {
			number[e.member] = 1
		}
	}
	var members []series.Labels
	for i, lives := range number {
		if lives == 1 {
			number[i] = int32(len(members))
			members = append(members, c.members[i])
		}
	}
	return members, number
}

// The bits of a step with histograms. The counter-reset hints of sum and comp are above them.
const (
	bitSeen = 1 << iota
	bitSum
	bitComp
	bitReset
	bitNotReset

	sumHint  = 5
	compHint = 7
	stateEnd = 1 << 9
)

// histograms appends the state of each step and then the histograms, sums first.
func (e *encoder) histograms(dst []byte, c *Column) []byte {
	states := make([]float64, len(c.histograms))
	var sums, comps []*histogram.FloatHistogram
	for i := range c.histograms {
		t := &c.histograms[i]
		state := bit(t.seen, bitSeen) | bit(t.sum != nil, bitSum) | bit(t.comp != nil, bitComp) |
			bit(t.reset, bitReset) | bit(t.notReset, bitNotReset)
		if t.sum != nil {
			state |= int(t.sum.CounterResetHint) << sumHint
			sums = append(sums, t.sum)
		}
		if t.comp != nil {
			state |= int(t.comp.CounterResetHint) << compHint
			comps = append(comps, t.comp)
		}
		states[i] = float64(state)
	}
	dst = e.everyStep(dst, c.spanning(states))
	return e.layouts(e.layouts(dst, sums), comps)
}

// layouts appends histograms in runs that have one layout. Each of their numbers is a column over
// the run.
func (e *encoder) layouts(dst []byte, hs []*histogram.FloatHistogram) []byte {
	for len(hs) > 0 {
		n := 1
		for n < len(hs) && sameLayout(hs[0], hs[n]) {
			n++
		}
		dst = binary.AppendUvarint(dst, uint64(n))
		dst = e.layout(dst, hs[0])
		for i := range numbers(hs[0]) {
			e.floats = e.floats[:0]
			for _, h := range hs[:n] {
				e.floats = append(e.floats, *number(h, i))
			}
			dst = e.pack(dst, e.floats)
		}
		hs = hs[n:]
	}
	return dst
}

// numbers returns how many numbers a histogram has beside its layout.
func numbers(h *histogram.FloatHistogram) int {
	return 3 + len(h.PositiveBuckets) + len(h.NegativeBuckets)
}

// number returns one of them.
func number(h *histogram.FloatHistogram, i int) *float64 {
	switch i {
	case 0:
		return &h.Count
	case 1:
		return &h.Sum
	case 2:
		return &h.ZeroCount
	}
	if i -= 3; i < len(h.PositiveBuckets) {
		return &h.PositiveBuckets[i]
	}
	return &h.NegativeBuckets[i-len(h.PositiveBuckets)]
}

func sameLayout(a, b *histogram.FloatHistogram) bool {
	return a.Schema == b.Schema && math.Float64bits(a.ZeroThreshold) == math.Float64bits(b.ZeroThreshold) &&
		slices.Equal(a.PositiveSpans, b.PositiveSpans) && slices.Equal(a.NegativeSpans, b.NegativeSpans) &&
		slices.Equal(a.CustomValues, b.CustomValues)
}

func (e *encoder) layout(dst []byte, h *histogram.FloatHistogram) []byte {
	dst = binary.AppendVarint(dst, int64(h.Schema))
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(h.ZeroThreshold))
	for _, spans := range [][]histogram.Span{h.PositiveSpans, h.NegativeSpans} {
		dst = binary.AppendUvarint(dst, uint64(len(spans)))
		for _, s := range spans {
			dst = binary.AppendVarint(dst, int64(s.Offset))
			dst = binary.AppendUvarint(dst, uint64(s.Length))
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(h.CustomValues)))
	return e.pack(dst, h.CustomValues)
}
