package chunk

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
)

// intHistogramDecoder decodes the encodings Histogram and HistogramST, in which the head keeps nearly all native histograms. It takes
// less than half the time of the library's iterator, which the tests compare it with.
//
//	chunk  = header 3 bytes | layout | first | next...
//	first  = time | count | zero count | sum 64 bits | bucket... | [start]
//	next   = time | count | zero count | sum as in XOR | bucket..., unless it is stale | [start]
//
// The other numbers are varbits. A bucket is stored less the bucket below it. After the first sample, each number is the change of
// its step since the last sample.
type intHistogramDecoder struct {
	bits bitReader

	t, count, zeros    linear
	sum                uint64
	sumWidth, trailing uint8
	buckets, steps     []int64
}

// linear is a number that is stored as the changes of its step.
type linear struct{ value, step int64 }

func (l *linear) advance(change uint64) {
	l.step += int64(change)
	l.value += l.step
}

// decode appends the samples of a chunk to empty columns.
func (d *intHistogramDecoder) decode(to *HistogramColumns, c Chunk) error {
	if _, err := libraryChunk(c); err != nil { // This also bounds the layout.
		return err
	}
	d.bits = bitReader{b: c.Data[libraryHeaderBytes:]}
	defer func() { d.bits.b = nil }() // It may keep a whole block in memory.
	l := d.bits.layout()

	for i := range c.Samples {
		if i == 0 {
			d.readFirst(l)
		} else {
			d.readNext(l)
		}
		if c.Enc == HistogramST {
			d.skipStart(c.Data[2], i)
		}

		t, sum := d.t.value, math.Float64frombits(d.sum)
		switch {
		case d.bits.failed:
			return corruptf("cut short after %d histograms", i)
		case t < c.MinT || t > c.MaxT || i > 0 && t <= to.Times[i-1]:
			return corruptf("time %d outside of %d to %d", t, c.MinT, c.MaxT)
		case !value.IsStaleNaN(sum):
			to.extendRun(c, l, len(to.ints))
			to.ints = append(append(to.ints, d.zeros.value), d.buckets...)
		}
		to.Times, to.Counts, to.Sums = append(to.Times, t), append(to.Counts, float64(uint64(d.count.value))), append(to.Sums, sum)
	}

	if c.Samples > 0 && d.t.value != c.MaxT {
		return corruptf("does not end at %d", c.MaxT)
	}
	return nil
}

// layout reads what checkLayout has checked.
func (r *bitReader) layout() *layout {
	const (
		wholeThreshold = 255 // The float follows. Other bytes are 0, or stand for a power of two.
		thresholdBias  = 243
		boundsPerUnit  = 1000
	)
	l := &layout{}
	switch threshold := r.read(8); threshold {
	case 0:
	case wholeThreshold:
		l.zeroThreshold = math.Float64frombits(r.read(64))
	default:
		l.zeroThreshold = math.Ldexp(0.5, int(threshold)-thresholdBias)
	}
	l.schema = int32(r.varbit(true))
	l.positive, l.positives = r.spans()
	l.negative, l.negatives = r.spans()
	if !histogram.IsCustomBucketsSchema(l.schema) {
		return l
	}

	// A bound is a number of thousandths plus one, or a zero and the float.
	for n := r.varbit(false); n > 0 && !r.failed; n-- {
		if bound := r.varbit(false); bound > 0 {
			l.custom = append(l.custom, float64(bound-1)/boundsPerUnit)
		} else {
			l.custom = append(l.custom, math.Float64frombits(r.read(64)))
		}
	}
	return l
}

func (r *bitReader) spans() (spans []histogram.Span, buckets int) {
	for range r.varbit(false) {
		length := r.varbit(false)
		spans = append(spans, histogram.Span{Length: uint32(length), Offset: int32(r.varbit(true))})
		buckets += int(length)
	}
	return spans, buckets
}

func (d *intHistogramDecoder) readFirst(l *layout) {
	r := &d.bits
	d.t = linear{value: int64(r.varbit(true))}
	d.count = linear{value: int64(r.varbit(false))}
	d.zeros = linear{value: int64(r.varbit(false))}
	d.sum, d.sumWidth, d.trailing = r.read(64), 64, 0

	// The buckets are a step from zero, which does not count towards the next one.
	n := l.positives + l.negatives
	d.buckets, d.steps = grown(d.buckets[:0], n), grown(d.steps[:0], n)
	clear(d.buckets)
	clear(d.steps)
	d.readBuckets(l)
	clear(d.steps)
}

func (d *intHistogramDecoder) readNext(l *layout) {
	r := &d.bits
	d.t.advance(r.varbit(true))
	d.count.advance(r.varbit(true))
	d.zeros.advance(r.varbit(true))
	d.readSum()
	if d.sum != value.StaleNaN {
		d.readBuckets(l)
	}
}

// readSum reads the bits in which the sum differs from the last one.
func (d *intHistogramDecoder) readSum() {
	r := &d.bits
	if changed := r.read(1) == 1; !changed {
		return
	}
	if newWindow := r.read(1) == 1; newWindow {
		leading := uint8(r.read(5))
		d.sumWidth = (uint8(r.read(6))-1)%64 + 1 // 0 stands for 64.
		d.trailing = 64 - leading - d.sumWidth
	}
	d.sum ^= r.read(d.sumWidth) << d.trailing
}

func (d *intHistogramDecoder) readBuckets(l *layout) {
	d.bits.advanceBuckets(d.buckets[:l.positives], d.steps[:l.positives])
	d.bits.advanceBuckets(d.buckets[l.positives:], d.steps[l.positives:])
}

// skipStart skips the start timestamp of sample i. The header says whether the first sample has one, and from which later sample on
// all have one.
func (d *intHistogramDecoder) skipStart(header byte, i int) {
	const highBit = 0x80
	firstIsKnown, changesAt := header&highBit != 0, int(header&^highBit)
	switch {
	case i == 0 && firstIsKnown:
		for more := true; more; { // a varint
			more = d.bits.read(8)&highBit != 0
		}
	case changesAt > 0 && i >= changesAt:
		d.bits.varbit(true)
	}
}
