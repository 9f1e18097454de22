package exposition

import (
	"bytes"
	"math/bits"
	"sync"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/ingest"
)

// Scanner finds the values of a text, and the hash of everything else, which is called its pattern. That is many times
// faster than reading the text. So a caller that has read one text need not read another one with the same pattern:
//
//	# HELP a …⏎# TYPE a gauge⏎a{b="1"} 5⏎a{b="2"} 7⏎
//	└─────────── a piece ────────────┘ └ a piece ┘ └ the last piece
//
// A Scanner validates nothing. Its values are those of the samples if a Reader returns the same ones for that first text.
type Scanner struct {
	Hasher *ingest.Hasher
	Parser textparse.ParserOptions
	// MaxValues is the most values that a text may have.
	MaxValues int
}

// maxNumberBytes is enough for the largest float without an exponent.
const maxNumberBytes = 400

// ScanText appends the values of a text in Prometheus' format to dst. ok is false if it has no pattern.
func (s Scanner) ScanText(body []byte, dst []float64) (pattern uint64, values []float64, ok bool) {
	if s.changesSeries() {
		return 0, dst, false
	}

	limit, piece := len(dst)+s.MaxValues, 0
	for at := 0; at < len(body); at++ {
		n := bytes.IndexByte(body[at:], '\n')
		if n < 0 {
			return 0, dst, false
		}
		from := at
		at += n
		if n == 0 || body[from] == '#' {
			continue
		}

		valueAt := from + bytes.LastIndexByte(body[from:at], ' ') + 1
		if at-valueAt > maxNumberBytes {
			return 0, dst, false
		}
		v, end, ok := number(body, valueAt)
		if !ok || end != at || len(dst) == limit {
			return 0, dst, false
		}
		pattern = s.mixPiece(pattern, body[piece:valueAt])
		dst, piece = appendDoubling(dst, v), at+1
	}
	return s.mixPiece(pattern, body[piece:]), dst, true
}

// maxScannedMetricBytes limits the memory for the buckets of one metric. Thousands of them fit.
const maxScannedMetricBytes = 64 << 10

var protoScanners = sync.Pool{New: func() any { return &protoReader{rules: new(Rules), maxMetricBytes: maxScannedMetricBytes} }}

// ScanProtobuf is ScanText for delimited messages. Native histograms and timestamps have no pattern.
func (s Scanner) ScanProtobuf(body []byte, dst []float64) (pattern uint64, values []float64, ok bool) {
	if s.changesSeries() {
		return 0, dst, false
	}
	r := protoScanners.Get().(*protoReader)
	defer protoScanners.Put(r)
	r.hasher = s.Hasher
	r.rules.Parser.IgnoreNativeHistograms = s.Parser.IgnoreNativeHistograms

	before := len(dst)
	ok = r.read(body, func() bool {
		pattern = mix(pattern, r.headKey().sum())
		return len(r.family.name) > 0
	}, func() bool {
		m := &r.metric
		if m.native || m.time != 0 || len(dst)-before+len(m.floats) > s.MaxValues {
			return false
		}
		pattern = mix(pattern, m.protoKey().sum())
		for i := range m.floats {
			dst = appendDoubling(dst, m.floats[i].value)
		}
		return true
	})
	return pattern, dst, ok
}

// changesSeries reports whether the parser makes other series of a text than those of its lines.
func (s Scanner) changesSeries() bool {
	return s.Parser.EnableTypeAndUnitLabels || s.Parser.ConvertClassicHistogramsToNHCB
}

func (s Scanner) mixPiece(pattern uint64, piece []byte) uint64 {
	k := s.Hasher.Sum(piece)
	return mix(pattern, k.Hi+bits.RotateLeft64(k.Lo, 32))
}

// appendDoubling is append, but leaves less garbage behind for a long slice.
func appendDoubling(values []float64, v float64) []float64 {
	if len(values) == cap(values) {
		values = append(make([]float64, 0, max(2*len(values), 64)), values...)
	}
	return append(values, v)
}

// mix combines the hash of a piece with that of the pieces before it. No client can choose the piece's hash.
func mix(sum, piece uint64) uint64 {
	hi, lo := bits.Mul64(sum^piece, 0x9e3779b97f4a7c15)
	return hi ^ lo
}

// sum returns a hash of the key, which is itself a hash with secret seeds.
func (k protoKey) sum() uint64 { return mix(k.key.Hi, k.key.Lo) + uint64(k.samples) }
