package lifetest

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"time"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/series"
)

// These are the defaults that the manual documents.
const (
	maxBuckets       = 10_000
	maxExemplarRunes = 128
	futureTolerance  = 10 * time.Minute
)

// The indexes of buckets lie between these. Any float64 needs far less.
const minIndex, maxIndex = -1 << 30, 1<<30 - 1

// A duty is what a node must do with some input. The stricter one of two is the greater.
type duty int

const (
	mustAccept duty = iota
	// mayRefuse leaves the choice to the node. It must still report a refusal, and keep what it accepts.
	mayRefuse
	mustRefuse
)

// A verdict is a duty, and a word that the message of a refusal must have.
type verdict struct {
	duty   duty
	reason string
}

func timeVerdict(t int64, now time.Time) verdict {
	switch {
	case t > now.Add(futureTolerance).UnixMilli():
		return verdict{mustRefuse, "too-new"}
	case t < now.Add(-retention).UnixMilli():
		return verdict{mustRefuse, "too-old"}
	}
	return verdict{}
}

// exemplarVerdict ignores the age of an exemplar. One that is older than the last of its series is dropped without an error.
func exemplarVerdict(e exemplar, now time.Time) verdict {
	runes, names := 0, map[string]bool{}
	for _, l := range e.labels {
		if l.Name == "" || names[l.Name] || !utf8.ValidString(l.Name) || !utf8.ValidString(l.Value) {
			return verdict{mustRefuse, "exemplar"}
		}
		names[l.Name] = true
		runes += utf8.RuneCountInString(l.Name + l.Value)
	}

	switch {
	case runes > maxExemplarRunes:
		return verdict{mayRefuse, "exemplar"}
	case e.t > now.Add(futureTolerance).UnixMilli():
		return verdict{mayRefuse, "too-new"}
	}
	return verdict{}
}

// histogramDuty returns the duty for the value of a new sample.
func histogramDuty(s series.Sample) duty {
	if s.Kind() == series.Float {
		return mustAccept
	}

	normal, err := normalize(s)
	if err != nil {
		return mustRefuse
	}
	d := max(validityDuty(s, normal), sizeDuty(s, normal), indexDuty(normal))
	if math.IsNaN(*fieldsOf(s).threshold) {
		d = mustRefuse
	}

	// Only the marker of a stale histogram is stored, so the rest need not be checked.
	if s.Stale() {
		return min(d, mayRefuse)
	}
	return d
}

// validityDuty leaves it open whether Prometheus' check comes before the normalization or after it.
func validityDuty(sent, normal series.Sample) duty {
	reduced, err := reduce(sent)
	before, after := err == nil && validate(reduced) == nil, validate(normal) == nil
	switch {
	case before && after:
		return mustAccept
	case before || after:
		return mayRefuse
	}
	return mustRefuse
}

// sizeDuty leaves it open whether empty buckets and spans count toward the limit.
func sizeDuty(sent, normal series.Sample) duty {
	populated := 0
	for range populatedBuckets(normal) {
		populated++
	}

	h := floatsOf(sent)
	switch {
	case max(populated, len(h.CustomValues)) > maxBuckets:
		return mustRefuse
	case max(len(h.PositiveBuckets)+len(h.NegativeBuckets), len(h.PositiveSpans)+len(h.NegativeSpans)) > maxBuckets:
		return mayRefuse
	}
	return mustAccept
}

func indexDuty(s series.Sample) (d duty) {
	for b := range allBuckets(s) {
		switch {
		case b.index >= minIndex && b.index <= maxIndex:
		case b.count != 0:
			return mustRefuse
		default:
			d = mayRefuse
		}
	}
	return d
}

// storedDuty returns the duty for the value of a sample in a chunk. Earlier releases have stored all that Prometheus accepts.
func storedDuty(s series.Sample) duty {
	if s.Kind() == series.Float || validate(s) == nil {
		return mustAccept
	}
	return mayRefuse
}

func validate(s series.Sample) error {
	if s.H != nil {
		return s.H.Validate()
	}
	return s.FH.Validate()
}

// shallowCopy returns a histogram whose fields the caller may replace.
func shallowCopy(s series.Sample) series.Sample {
	if s.H != nil {
		s.H = new(*s.H)
	} else {
		s.FH = new(*s.FH)
	}
	return s
}

// reduce returns a histogram with the highest supported resolution if its own is higher.
func reduce(s series.Sample) (_ series.Sample, err error) {
	f := fieldsOf(s)
	switch {
	case *f.schema <= histogram.ExponentialSchemaMax || *f.schema > histogram.ExponentialSchemaMaxReserved:
		return s, nil
	case s.H != nil:
		s.H = s.H.Copy()
		err = s.H.ReduceResolution(histogram.ExponentialSchemaMax)
	default:
		s.FH = s.FH.Copy()
		err = s.FH.ReduceResolution(histogram.ExponentialSchemaMax)
	}

	// Copy leaves out the bounds that an exponential schema must not have.
	*fieldsOf(s).bounds = *f.bounds
	return s, err
}

// compact returns a histogram without its empty buckets. Prometheus' parser of scrapes does that before anything is validated, and
// can make an invalid layout valid, even by an overflow of its offsets.
func compact(s series.Sample) series.Sample {
	if s.H != nil {
		return series.Sample{H: s.H.Copy().Compact(0)}
	}
	return series.Sample{FH: s.FH.Copy().Compact(0)}
}

// normalize returns a histogram as a node must store it.
func normalize(s series.Sample) (series.Sample, error) {
	s = shallowCopy(s)
	f := fieldsOf(s)
	if *f.threshold < 0 {
		*f.threshold = 0
	}
	*f.positive, *f.negative = withoutEmptySpans(*f.positive), withoutEmptySpans(*f.negative)
	return reduce(s)
}

// withoutEmptySpans adds the offset of each empty span to that of the next one. The generator never makes that overflow.
func withoutEmptySpans(spans []histogram.Span) (out []histogram.Span) {
	offset := int32(0)
	for _, span := range spans {
		offset += span.Offset
		if span.Length > 0 {
			out, offset = append(out, histogram.Span{Offset: offset, Length: span.Length}), 0
		}
	}
	return out
}

// fields points to what integer and float histograms have in common.
type fields struct {
	hint               *histogram.CounterResetHint
	schema             *int32
	threshold, sum     *float64
	positive, negative *[]histogram.Span
	bounds             *[]float64
}

func fieldsOf(s series.Sample) fields {
	if h := s.H; h != nil {
		return fields{&h.CounterResetHint, &h.Schema, &h.ZeroThreshold, &h.Sum, &h.PositiveSpans, &h.NegativeSpans, &h.CustomValues}
	}
	h := s.FH
	return fields{&h.CounterResetHint, &h.Schema, &h.ZeroThreshold, &h.Sum, &h.PositiveSpans, &h.NegativeSpans, &h.CustomValues}
}

// floatsOf returns a histogram with float counts, which the caller must not modify.
func floatsOf(s series.Sample) *histogram.FloatHistogram {
	if s.FH != nil {
		return s.FH
	}
	return s.H.ToFloat(nil)
}

// A bucket has an integer count, or the bits of a float count. It is empty if that is 0.
type bucket struct {
	negative bool
	index    int64
	count    uint64
}

// allBuckets yields the positive buckets, and then the negative ones. Unlike Prometheus' iterators, it survives any layout.
func allBuckets(s series.Sample) iter.Seq[bucket] {
	f := fieldsOf(s)
	return func(yield func(bucket) bool) {
		for side, spans := range [][]histogram.Span{*f.positive, *f.negative} {
			negative := side == 1
			counts, index := countsOf(s, negative), int64(0)
			for _, span := range spans {
				index += int64(span.Offset)
				n := min(int(span.Length), len(counts))
				for i, count := range counts[:n] {
					if !yield(bucket{negative, index + int64(i), count}) {
						return
					}
				}
				counts, index = counts[n:], index+int64(span.Length)
			}
		}
	}
}

func populatedBuckets(s series.Sample) iter.Seq[bucket] {
	return func(yield func(bucket) bool) {
		for b := range allBuckets(s) {
			if b.count != 0 && !yield(b) {
				return
			}
		}
	}
}

// countsOf returns the counts of one side, in the form of bucket.count.
func countsOf(s series.Sample, negative bool) (counts []uint64) {
	if s.FH != nil {
		floats := s.FH.PositiveBuckets
		if negative {
			floats = s.FH.NegativeBuckets
		}
		for _, count := range floats {
			counts = append(counts, countBits(count))
		}
		return counts
	}

	deltas := s.H.PositiveBuckets
	if negative {
		deltas = s.H.NegativeBuckets
	}
	count := int64(0)
	for _, delta := range deltas {
		count += delta
		counts = append(counts, uint64(count))
	}
	return counts
}

// countBits returns the bits of a float, which are the same for both zeros.
func countBits(v float64) uint64 {
	if v == 0 {
		return 0
	}
	return math.Float64bits(v)
}

// contentOf returns a text that is equal for samples whose values no reader can tell apart. Chunks keep neither empty buckets,
// nor hints other than that of gauges, nor the rest of a stale histogram.
func contentOf(s series.Sample) string {
	var b []byte
	add := func(words ...uint64) {
		for _, word := range words {
			b = binary.LittleEndian.AppendUint64(b, word)
		}
	}

	switch {
	case s.Stale():
		return "stale"
	case s.H != nil:
		add(s.H.Count, s.H.ZeroCount)
	case s.FH != nil:
		add(countBits(s.FH.Count), countBits(s.FH.ZeroCount))
	default:
		return fmt.Sprint("float ", math.Float64bits(s.V))
	}

	f := fieldsOf(s)
	add(countBits(*f.threshold), math.Float64bits(*f.sum), uint64(len(*f.bounds)))
	for _, bound := range *f.bounds {
		add(countBits(bound))
	}
	for one := range populatedBuckets(s) {
		position := uint64(one.index) << 1
		if one.negative {
			position++
		}
		add(position, one.count)
	}
	return fmt.Sprintf("%v %d %t %s", s.Kind(), *f.schema, *f.hint == histogram.GaugeType, b)
}

// describe prints a sample for a failure, with only the beginning of long lists.
func describe(s series.Sample) string {
	text := fmt.Sprintf("at %d since %d: ", s.T, s.ST)
	switch {
	case s.H != nil:
		text += fmt.Sprintf("count %d, zero count %d, deltas %v and %v, ", s.H.Count, s.H.ZeroCount, head(s.H.PositiveBuckets), head(s.H.NegativeBuckets))
	case s.FH != nil:
		text += fmt.Sprintf("count %g, zero count %g, floats %v and %v, ", s.FH.Count, s.FH.ZeroCount, head(s.FH.PositiveBuckets), head(s.FH.NegativeBuckets))
	default:
		return text + fmt.Sprintf("%g (%#x)", s.V, math.Float64bits(s.V))
	}

	f := fieldsOf(s)
	return text + fmt.Sprintf("spans %v and %v, schema %d, threshold %g, bounds %v, hint %d, sum %g (%#x)",
		head(*f.positive), head(*f.negative), *f.schema, *f.threshold, head(*f.bounds), *f.hint, *f.sum, math.Float64bits(*f.sum))
}

func head[T any](list []T) string {
	const shown = 12
	if len(list) <= shown {
		return fmt.Sprint(list)
	}
	return fmt.Sprintf("%v of %d", list[:shown], len(list))
}
