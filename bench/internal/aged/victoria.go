package aged

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/series"
)

// Constants of the native format of VictoriaMetrics.
const (
	nativeBlockSamples = 8192
	nativeSeparator    = 1
	nativeStale        = math.MaxInt64 - 1
	// These encodings of a column have one difference for all values, and one for each value.
	nativeConstantDelta, nativeDeltas = 2, 6
	nativePrecisionBits               = 64
)

// Native returns the samples of a day as a body for /api/v1/import/native of VictoriaMetrics.
// The body has a time range, and then the labels and the samples of each block, both preceded by their lengths.
func (h History) Native(period series.Span) []byte {
	// The times are zigzag encoded.
	body := binary.BigEndian.AppendUint64(nil, uint64(period.Mint)<<1)
	body = binary.BigEndian.AppendUint64(body, uint64(period.Maxt)<<1)

	for _, s := range h.sources(period) {
		h.samples(s, period, nativeBlockSamples, func(times []int64, values []float64) {
			for _, field := range [][]byte{nativeLabels(s.Labels), h.nativeBlock(s.kind, times, values)} {
				body = binary.BigEndian.AppendUint32(body, uint32(len(field)))
				body = append(body, field...)
			}
		})
	}
	return body
}

func nativeLabels(ls series.Labels) []byte {
	b := append(bytes.Clone(ls.Get("__name__")), nativeSeparator)
	for name, text := range ls.All() {
		if string(name) != "__name__" {
			b = append(append(b, name...), nativeSeparator)
			b = append(append(b, text...), nativeSeparator)
		}
	}
	return b
}

func (h History) nativeBlock(k kind, times []int64, values []float64) []byte {
	// Values are integers with a common decimal exponent.
	exponent, scale := int64(0), 1.0
	if k == counter {
		exponent, scale = -3, 1000
	}
	integer := func(v float64) int64 {
		if value.IsStaleNaN(v) {
			return nativeStale
		}
		return int64(math.Round(v * scale))
	}

	b := binary.AppendVarint(nil, times[0])
	b = binary.AppendVarint(b, times[len(times)-1])
	b = binary.AppendVarint(b, integer(values[0]))
	b = binary.AppendUvarint(b, uint64(len(times)))
	b = binary.AppendVarint(b, exponent)
	b = append(b, nativeConstantDelta, nativeDeltas, nativePrecisionBits)

	deltas := make([]byte, 0, 3*len(values))
	for i := 1; i < len(values); i++ {
		deltas = binary.AppendVarint(deltas, integer(values[i])-integer(values[i-1]))
	}
	for _, column := range [][]byte{binary.AppendVarint(nil, h.Interval.Milliseconds()), deltas} {
		b = binary.AppendUvarint(b, uint64(len(column)))
		b = append(b, column...)
	}
	return b
}
