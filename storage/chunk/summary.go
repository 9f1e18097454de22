package chunk

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Summary has what a function of a range needs of consecutive floats, without stale markers. It is built in the order of time, from
// samples and from other summaries, and does not depend on how the samples were divided between those.
type Summary struct {
	kind series.SummaryKind
	// window has the fields of the kind. Its Sum lacks the rounding error, which is in lost.
	window Window
	lost   float64
	// minExponent and maxExponent bound the biased exponents of the finite values in the sum, other than zero.
	minExponent, maxExponent uint16

	// Scratch space for decoding.
	times  []int64
	values []float64
	picks  Picks
}

const (
	// exponentOfInf is the biased exponent of infinities and NaN.
	exponentOfInf = 2047
	exponentBias  = 1023
	// maxSummedExponent leaves room for the sum of 2^32 values.
	maxSummedExponent = exponentOfInf - 34
)

// Reset empties the summary, and keeps its memory.
func (s *Summary) Reset(kind series.SummaryKind) {
	s.kind, s.window, s.lost = kind, Window{Drops: s.window.Drops[:0]}, 0
	s.minExponent, s.maxExponent = exponentOfInf, 0
}

// Count returns the number of samples.
func (s *Summary) Count() int { return int(s.window.Count) }

// Drops returns the number of counter resets whose previous values it has.
func (s *Summary) Drops() int { return len(s.window.Drops) }

// Window returns the summary as a window, of which only the fields of its kind are set. It is valid until the summary changes.
func (s *Summary) Window() Window {
	w := s.window
	switch {
	case s.kind != series.SummarizeSum:
	case math.IsInf(w.Sum, 0):
		w.Least, w.Most = w.Sum, w.Sum // These tell an infinite value from an overflow.
	default:
		w.Sum += s.lost
	}
	return w
}

// MayOverflow reports whether the sum has values so large that it may depend on their order.
func (s *Summary) MayOverflow() bool { return s.maxExponent > maxSummedExponent }

// HasReliableSum reports whether the sum equals that of one compensated summation of all samples, apart from its last bits. That
// fails only if the values span many orders of magnitude, and the large ones cancel each other out.
func (s *Summary) HasReliableSum() bool {
	const mantissaBits, margin = 53, 60
	if s.MayOverflow() {
		return false
	}

	// The rounding errors add up to at most n*n last bits of the largest value. While that sum fits into a float, nothing is lost.
	errorBits := 2 * bits.Len32(uint32(s.window.Count))
	isExact := errorBits+int(s.maxExponent)-int(s.minExponent) < mantissaBits
	isNegligible := math.Abs(s.window.Sum+s.lost) < math.Ldexp(1, errorBits+int(s.maxExponent)-exponentBias-margin)
	return isExact || !isNegligible
}

// AddSamples adds values, none of which is a stale marker, with the times of the first and the last.
func (s *Summary) AddSamples(firstT, lastT int64, values []float64) {
	if len(values) == 0 {
		return
	}
	w := &s.window
	previous := s.begin(firstT, values[0])

	switch s.kind {
	case series.SummarizeCounter:
		for _, v := range values {
			if v < previous {
				w.Drops = append(w.Drops, previous)
			}
			previous = v
		}
	case series.SummarizeChanges:
		for _, v := range values {
			s.countChange(previous, v)
			previous = v
		}
	case series.SummarizeSum:
		s.addToSum(values)
	case series.SummarizeExtremes:
		for _, v := range values {
			s.widen(v, v)
		}
	}
	w.LastT, w.Last = lastT, values[len(values)-1]
	w.Count += int32(len(values))
}

// begin prepares for further samples, and returns the value with which the first of them is compared.
func (s *Summary) begin(t int64, v float64) (previous float64) {
	w := &s.window
	if w.Count > 0 {
		return w.Last
	}
	w.FirstT, w.First, w.Least, w.Most = t, v, math.NaN(), math.NaN()
	return v
}

func (s *Summary) countChange(previous, v float64) {
	if Changed(previous, v) {
		s.window.Changes++
	}
	if v < previous {
		s.window.Resets++
	}
}

// widen extends the extremes. NaN counts only if there is nothing else.
func (s *Summary) widen(least, most float64) {
	w := &s.window
	if least < w.Least || math.IsNaN(w.Least) {
		w.Least = least
	}
	if most > w.Most || math.IsNaN(w.Most) {
		w.Most = most
	}
}

// twoSum returns a rounded sum and its rounding error.
func twoSum(a, b float64) (sum, lost float64) {
	sum = a + b
	part := sum - a
	return sum, (a - (sum - part)) + (b - part)
}

func (s *Summary) addToSum(values []float64) {
	const exponentShift = 53 // in the bits without the sign
	sum, lost := s.window.Sum, s.lost
	least, most := uint64(math.MaxUint64), uint64(0)
	for _, v := range values {
		var rest float64
		sum, rest = twoSum(sum, v)
		lost += rest

		// Subtracting one turns zero into the largest magnitude, so that it does not count as the least.
		magnitude := math.Float64bits(v) << 1
		least, most = min(least, magnitude-1), max(most, magnitude)
	}

	if most>>exponentShift == exponentOfInf {
		most = 0
		for _, v := range values {
			if magnitude := math.Float64bits(v) << 1; magnitude>>exponentShift < exponentOfInf {
				most = max(most, magnitude)
			}
		}
	}
	s.window.Sum, s.lost = sum, lost
	s.minExponent, s.maxExponent = min(s.minExponent, uint16(least>>exponentShift)), max(s.maxExponent, uint16(most>>exponentShift))
}

// AddChunk adds all samples of a chunk of floats that is not downsampled. It decodes only what the kind needs.
func (s *Summary) AddChunk(c Chunk) (err error) {
	if c.Enc == Decimal {
		return s.addDecimal(c)
	}
	if s.times, s.values, err = Decode(s.times[:0], s.values[:0], c); err == nil {
		s.addUnmarked()
	}
	return err
}

// addUnmarked adds the decoded samples, except for stale markers.
func (s *Summary) addUnmarked() {
	kept := 0
	for i, v := range s.values {
		if !isMark(v) {
			s.times[kept], s.values[kept] = s.times[i], v
			kept++
		}
	}
	if kept > 0 {
		s.AddSamples(s.times[0], s.times[kept-1], s.values[:kept])
	}
}

// addDecimal decodes the timestamps of a chunk only if it has a stale marker.
func (s *Summary) addDecimal(c Chunk) (err error) {
	if err := c.checkDecimal(); err != nil {
		return err
	}
	s.values = slices.Grow(s.values[:0], c.Samples)[:c.Samples]
	hasNoMarkers := c.HasNumbersOnly()

	if hasNoMarkers && s.kind <= series.SummarizeCounter {
		rising := false
		if s.kind != series.SummarizeCount {
			if rising, err = s.pickEnds(c); err != nil {
				return err
			}
		}
		if rising || s.kind != series.SummarizeCounter {
			s.AddSamples(c.MinT, c.MaxT, []float64{s.values[0], s.values[c.Samples-1]})
			s.window.Count += int32(c.Samples - 2)
			return nil
		}
	}

	if _, err := Values(s.values, c, nil, 0); err != nil {
		return err
	}
	if hasNoMarkers || !slices.ContainsFunc(s.values, isMark) {
		s.AddSamples(c.MinT, c.MaxT, s.values)
		return nil
	}
	if s.times, err = Timestamps(s.times[:0], c); err == nil {
		s.addUnmarked()
	}
	return err
}

// pickEnds decodes the first and the last value of a chunk, and reports whether its values never fall.
func (s *Summary) pickEnds(c Chunk) (rising bool, err error) {
	words := c.Samples/64 + 2
	s.picks = slices.Grow(s.picks[:0], words)[:words]
	clear(s.picks)
	s.picks.Set(0)
	s.picks.Set(c.Samples - 1)
	return Values(s.values, c, s.picks, 0)
}

// The data of a Summarized chunk is empty if it has no samples. Otherwise it depends on the kind, which its reader knows:
//
//	data     = first time i64 | last time i64 | body          all little-endian
//	count    =
//	ends     = first f64 | last f64
//	counter  = ends | drop f64...
//	changes  = ends | changes u32 | resets u32
//	sum      = sum f64 | lost f64 | least exponent u16 | greatest exponent u16
//	extremes = least f64 | greatest f64
const (
	summaryTimesBytes = 16
	summaryPairBytes  = 16
)

// AppendData appends the data of a Summarized chunk with Count samples.
func (s *Summary) AppendData(dst []byte) []byte {
	w, le := &s.window, binary.LittleEndian
	if w.Count == 0 {
		return dst
	}
	dst = le.AppendUint64(le.AppendUint64(dst, uint64(w.FirstT)), uint64(w.LastT))

	switch s.kind {
	case series.SummarizeEnds, series.SummarizeCounter:
		dst = appendFloatBits(appendFloatBits(dst, w.First, w.Last), w.Drops...)
	case series.SummarizeChanges:
		dst = appendFloatBits(dst, w.First, w.Last)
		dst = le.AppendUint32(le.AppendUint32(dst, uint32(w.Changes)), uint32(w.Resets))
	case series.SummarizeSum:
		dst = appendFloatBits(dst, w.Sum, s.lost)
		dst = le.AppendUint16(le.AppendUint16(dst, s.minExponent), s.maxExponent)
	case series.SummarizeExtremes:
		dst = appendFloatBits(dst, w.Least, w.Most)
	}
	return dst
}

func appendFloatBits(dst []byte, values ...float64) []byte {
	for _, v := range values {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
	}
	return dst
}

func floatFromBits(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

// AddSummarized adds a summary of the same kind, from its number of samples and its data. Only this process can have made it.
func (s *Summary) AddSummarized(samples int, data []byte) {
	if samples == 0 {
		return
	}
	w, le := &s.window, binary.LittleEndian
	var a, b float64
	rest := data[summaryTimesBytes:]
	if s.kind != series.SummarizeCount {
		a, b, rest = floatFromBits(rest), floatFromBits(rest[8:]), rest[summaryPairBytes:]
	}
	previous := s.begin(int64(le.Uint64(data)), a)

	switch s.kind {
	case series.SummarizeCounter:
		if a < previous {
			w.Drops = append(w.Drops, previous)
		}
		for ; len(rest) > 0; rest = rest[8:] {
			w.Drops = append(w.Drops, floatFromBits(rest))
		}
	case series.SummarizeChanges:
		s.countChange(previous, a)
		w.Changes += int32(le.Uint32(rest))
		w.Resets += int32(le.Uint32(rest[4:]))
	case series.SummarizeSum:
		sum, lost := twoSum(w.Sum, a)
		w.Sum, s.lost = sum, s.lost+lost+b
		s.minExponent, s.maxExponent = min(s.minExponent, le.Uint16(rest)), max(s.maxExponent, le.Uint16(rest[2:]))
	case series.SummarizeExtremes:
		s.widen(a, b)
	}
	w.LastT, w.Last = int64(le.Uint64(data[8:])), b
	w.Count += int32(samples)
}
