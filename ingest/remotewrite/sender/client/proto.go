package client

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

const bytesType = protobuf.BytesType

func appendTag(b []byte, field, wire int) []byte {
	return binary.AppendUvarint(b, uint64(field<<3|wire))
}

func appendUint(b []byte, field int, v uint64) []byte {
	return binary.AppendUvarint(appendTag(b, field, protobuf.VarintType), v)
}

func appendSint(b []byte, field int, v int64) []byte {
	return binary.AppendVarint(appendTag(b, field, protobuf.VarintType), v)
}

// appendDouble keeps all bits of v, including the payload of a NaN and the sign of a zero.
func appendDouble(b []byte, field int, v float64) []byte {
	return binary.LittleEndian.AppendUint64(appendTag(b, field, protobuf.Fixed64Type), math.Float64bits(v))
}

func appendBytes[S ~string | ~[]byte](b []byte, field int, s S) []byte {
	return append(binary.AppendUvarint(appendTag(b, field, bytesType), uint64(len(s))), s...)
}

func uvarintSize(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// fieldSize returns the encoded size of n bytes in a field with a number below 16.
func fieldSize(n int) int { return 1 + uvarintSize(n) + n }

// cutField returns the value of the first field that appendBytes has written, with a number below 16, and what follows it.
func cutField(s string) (value, rest string) {
	n, i := 0, 1
	for shift := 0; ; shift += 7 {
		c := s[i]
		i++
		if n |= int(c&0x7f) << shift; c < 0x80 {
			return s[i : i+n], s[i+n:]
		}
	}
}

// beginField starts a length-delimited field whose length is not known yet. endField takes start.
func beginField(b []byte, field int) (_ []byte, start int) {
	b = append(appendTag(b, field, bytesType), 0)
	return b, len(b)
}

// endField sets the length of the field whose value is b[start:]. It moves the value if the length needs several bytes.
func endField(b []byte, start int) []byte {
	n := len(b) - start
	if extra := uvarintSize(n) - 1; extra > 0 {
		b = append(b, make([]byte, extra)...)
		copy(b[start+extra:], b[start:start+n])
	}
	binary.PutUvarint(b[start-1:], uint64(n))
	return b
}

// appendFloat appends the fields of a Sample message. st is 0 in protocol 1.0.
func appendFloat(b []byte, s *Sample, st int64) []byte {
	b = appendUint(appendDouble(b, 1, s.V), 2, uint64(s.T))
	if st != 0 {
		b = appendUint(b, 3, uint64(st))
	}
	return b
}

// appendHistogram appends the fields of a Histogram message, which are the same in both protocols. st is 0 in 1.0.
func appendHistogram(b []byte, s *Sample, st int64) []byte {
	var hint histogram.CounterResetHint // The protocol uses the same numbers.
	var bounds []float64
	if h := s.H; h != nil {
		b = appendDouble(appendUint(b, 1, h.Count), 3, h.Sum)
		b = appendDouble(appendSint(b, 4, int64(h.Schema)), 5, h.ZeroThreshold)
		b = appendUint(b, 6, h.ZeroCount)
		b = appendDeltas(appendSpans(b, 8, h.NegativeSpans), 9, h.NegativeBuckets)
		b = appendDeltas(appendSpans(b, 11, h.PositiveSpans), 12, h.PositiveBuckets)
		hint, bounds = h.CounterResetHint, h.CustomValues
	} else {
		h := s.FH
		b = appendDouble(appendDouble(b, 2, h.Count), 3, h.Sum)
		b = appendDouble(appendSint(b, 4, int64(h.Schema)), 5, h.ZeroThreshold)
		b = appendDouble(b, 7, h.ZeroCount)
		b = appendDoubles(appendSpans(b, 8, h.NegativeSpans), 10, h.NegativeBuckets)
		b = appendDoubles(appendSpans(b, 11, h.PositiveSpans), 13, h.PositiveBuckets)
		hint, bounds = h.CounterResetHint, h.CustomValues
	}
	b = appendUint(appendUint(b, 14, uint64(hint)), 15, uint64(s.T))
	b = appendDoubles(b, 16, bounds)
	if st != 0 {
		b = appendUint(b, 17, uint64(st))
	}
	return b
}

func appendSpans(b []byte, field int, spans []histogram.Span) []byte {
	for _, s := range spans {
		var start int
		b, start = beginField(b, field)
		b = endField(appendUint(appendSint(b, 1, int64(s.Offset)), 2, uint64(s.Length)), start)
	}
	return b
}

func appendDeltas(b []byte, field int, deltas []int64) []byte {
	if len(deltas) == 0 {
		return b
	}
	b, start := beginField(b, field)
	for _, d := range deltas {
		b = binary.AppendVarint(b, d)
	}
	return endField(b, start)
}

func appendDoubles(b []byte, field int, values []float64) []byte {
	if len(values) == 0 {
		return b
	}
	b = binary.AppendUvarint(appendTag(b, field, bytesType), uint64(8*len(values)))
	for _, v := range values {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
	}
	return b
}
