package exposition

import (
	"encoding/binary"
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/series"
)

// readHistogram reads a Histogram message: the native part, unless native histograms are ignored, and the classic
// samples, unless only native ones are kept.
func (p *protoReader) readHistogram(b []byte) bool {
	m, h := &p.metric, &p.metric.histogram
	h.reset()
	m.floats = append(m.floats, protoFloat{}, protoFloat{})
	infinite, buckets := false, 0
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return false
		}
		switch field.Num {
		case 3:
			bucket, ok := protoBucket(&field)
			if !ok {
				return false
			}
			if infinite { // The bucket +Inf must be the last.
				return false
			}
			buckets++
			p.bound(bucket)
			infinite = math.IsInf(bucket.bound, 1)
		case 15:
			if field.Wire != protobuf.BytesType || !p.readStart(field.B) {
				return false
			}
		default:
			if !h.field(&field) {
				return false
			}
		}
		i = end
	}
	count := h.countFloat
	if count == 0 {
		count = float64(h.count)
	}
	m.floats[0].value, m.floats[1].value = count, h.sum
	m.native = !p.rules.Parser.IgnoreNativeHistograms && h.native()
	if m.native && !h.consistent() {
		return false
	}
	if m.native {
		p.bounds = append(p.bounds, 1)
		if len(h.exemplars) == 0 {
			for i := range m.floats {
				if e := m.floats[i].exemplar; e != nil {
					h.exemplars = append(h.exemplars, e)
				}
			}
		}
		if buckets == 0 || !p.rules.Parser.KeepClassicOnClassicAndNativeHistograms {
			m.floats = m.floats[:0]
			p.bounds = append(p.bounds[:0], 2)
			return true
		}
	}
	if !infinite {
		p.bound(protoFloat{value: count, bound: math.Inf(1)})
	}
	return true
}

func protoBucket(of *protobuf.Field) (v protoFloat, ok bool) {
	if of.Wire != protobuf.BytesType {
		return v, false
	}
	count := uint64(0)
	for i := 0; i < len(of.B); {
		field, end, err := protobuf.Next(of.B, i)
		if err != nil {
			return v, false
		}
		switch {
		case field.Num == 1 && field.Wire == protobuf.VarintType:
			count = field.V
		case field.Num == 2 && field.Wire == protobuf.Fixed64Type:
			v.bound = field.Float()
		case field.Num == 3 && field.Wire == protobuf.BytesType && v.exemplar == nil:
			v.exemplar = field.B
		case field.Num == 4 && field.Wire == protobuf.Fixed64Type:
			v.value = field.Float()
		case field.Num <= 4:
			return v, false
		}
		i = end
	}
	if v.value == 0 {
		v.value = float64(count)
	}
	return v, true
}

func (h *protoNative) reset() {
	clear(h.exemplars)
	*h = protoNative{
		spans:     [2][]histogram.Span{h.spans[0][:0], h.spans[1][:0]},
		deltas:    [2][]int64{h.deltas[0][:0], h.deltas[1][:0]},
		counts:    [2][]float64{h.counts[0][:0], h.counts[1][:0]},
		exemplars: h.exemplars[:0],
	}
}

// field reads a field of a Histogram message, except for buckets and the start time.
func (h *protoNative) field(f *protobuf.Field) bool {
	number := func(to *float64) bool {
		*to = f.Float()
		return f.Wire == protobuf.Fixed64Type
	}
	switch f.Num {
	case 1:
		h.count = f.V
		return f.Wire == protobuf.VarintType
	case 2:
		return number(&h.sum)
	case 4:
		return number(&h.countFloat)
	case 5:
		h.schema = protobuf.Zigzag32(f.V)
		return f.Wire == protobuf.VarintType
	case 6:
		return number(&h.threshold)
	case 7:
		h.zero = f.V
		return f.Wire == protobuf.VarintType
	case 8:
		return number(&h.zeroFloat)
	case 9, 12:
		span, ok := protoSpan(f)
		h.spans[(f.Num-9)/3] = append(h.spans[(f.Num-9)/3], span)
		return ok
	case 10, 13:
		return protoList(&h.deltas[(f.Num-10)/3], f, protobuf.VarintType, protobuf.Zigzag)
	case 11, 14:
		return protoList(&h.counts[(f.Num-11)/3], f, protobuf.Fixed64Type, math.Float64frombits)
	case 16:
		h.exemplars = append(h.exemplars, f.B)
		return f.Wire == protobuf.BytesType
	}
	return true
}

func protoSpan(of *protobuf.Field) (s histogram.Span, ok bool) {
	for i := 0; i < len(of.B); {
		field, end, err := protobuf.Next(of.B, i)
		if err != nil || field.Num <= 2 && field.Wire != protobuf.VarintType {
			return s, false
		}
		switch field.Num {
		case 1:
			s.Offset = protobuf.Zigzag32(field.V)
		case 2:
			s.Length = uint32(field.V)
		}
		i = end
	}
	return s, of.Wire == protobuf.BytesType
}

// protoList appends a single element or a packed list.
func protoList[T any](to *[]T, f *protobuf.Field, wire int, of func(uint64) T) bool {
	switch {
	case f.Wire == wire:
		*to = append(*to, of(f.V))
		return true
	case f.Wire != protobuf.BytesType:
		return false
	case wire == protobuf.Fixed64Type:
		if len(f.B)%8 != 0 {
			return false
		}
		for b := f.B; len(b) > 0; b = b[8:] {
			*to = append(*to, of(binary.LittleEndian.Uint64(b)))
		}
		return true
	}
	for i := 0; i < len(f.B); {
		v, end, err := protobuf.Varint(f.B, i)
		if err != nil {
			return false
		}
		*to = append(*to, of(v))
		i = end
	}
	return true
}

// native reports whether the message has a native histogram.
func (h *protoNative) native() bool {
	return len(h.spans[0])+len(h.spans[1]) > 0 || h.threshold > 0 || h.zero > 0 || h.zeroFloat > 0
}

func (h *protoNative) float() bool {
	return h.countFloat > 0 || h.zeroFloat > 0 || len(h.counts[0])+len(h.counts[1]) > 0
}

// consistent reports whether the spans have as many buckets as the message.
func (h *protoNative) consistent() bool {
	for side, spans := range h.spans {
		n, buckets := 0, len(h.deltas[side])
		if h.float() {
			buckets = len(h.counts[side])
		}
		for _, s := range spans {
			n += int(s.Length)
		}
		if n != buckets {
			return false
		}
	}
	return true
}

// make returns the histogram with integer or float counts, without empty buckets. The other result is nil.
func (h *protoNative) make(gauge bool) (*histogram.Histogram, *histogram.FloatHistogram) {
	hint := histogram.UnknownCounterReset
	if gauge {
		hint = histogram.GaugeType
	}

	var s series.Sample
	if h.float() {
		s.FH = &histogram.FloatHistogram{
			CounterResetHint: hint, Schema: h.schema, ZeroThreshold: h.threshold, ZeroCount: h.zeroFloat, Count: h.countFloat, Sum: h.sum,
			NegativeSpans: h.spans[0], PositiveSpans: h.spans[1], NegativeBuckets: h.counts[0], PositiveBuckets: h.counts[1],
		}
	} else {
		s.H = &histogram.Histogram{
			CounterResetHint: hint, Schema: h.schema, ZeroThreshold: h.threshold, ZeroCount: h.zero, Count: h.count, Sum: h.sum,
			NegativeSpans: h.spans[0], PositiveSpans: h.spans[1], NegativeBuckets: h.deltas[0], PositiveBuckets: h.deltas[1],
		}
	}
	s.Compact() // This also gives it slices of its own.
	return s.H, s.FH
}
