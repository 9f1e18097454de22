package lifetest

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/series"
)

// A shape is all of a histogram but its counts.
type shape struct {
	floats             bool
	hint               histogram.CounterResetHint
	schema             int32
	threshold          float64
	positive, negative []histogram.Span
	bounds             []float64
}

// histogram returns a consistent histogram. count is called for the zero bucket first, and then for each other bucket.
func (s shape) histogram(sum float64, count func() float64) series.Sample {
	h := &histogram.FloatHistogram{
		CounterResetHint: s.hint, Schema: s.schema, ZeroThreshold: s.threshold, Sum: sum,
		PositiveSpans: slices.Clone(s.positive), NegativeSpans: slices.Clone(s.negative), CustomValues: slices.Clone(s.bounds),
	}
	if !h.UsesCustomBuckets() {
		h.ZeroCount = count()
	}
	h.Count = h.ZeroCount
	fill := func(spans []histogram.Span) (counts []float64) {
		for _, span := range spans {
			for range span.Length {
				counts = append(counts, count())
				h.Count += counts[len(counts)-1]
			}
		}
		return counts
	}
	h.PositiveBuckets, h.NegativeBuckets = fill(s.positive), fill(s.negative)

	if s.floats {
		return series.Sample{FH: h}
	}
	return series.Sample{H: withIntegers(h)}
}

// withIntegers converts the counts, and adds them up again. The total may overflow.
func withIntegers(from *histogram.FloatHistogram) *histogram.Histogram {
	integer := func(count float64) int64 {
		if count < math.MaxInt64 {
			return int64(count)
		}
		return math.MaxInt64
	}

	h := &histogram.Histogram{
		CounterResetHint: from.CounterResetHint, Schema: from.Schema, ZeroThreshold: from.ZeroThreshold, Sum: from.Sum,
		PositiveSpans: from.PositiveSpans, NegativeSpans: from.NegativeSpans, CustomValues: from.CustomValues,
		ZeroCount: uint64(integer(from.ZeroCount)),
	}
	h.Count = h.ZeroCount
	convert := func(counts []float64) (deltas []int64) {
		previous := int64(0)
		for _, count := range counts {
			n := integer(count)
			deltas, previous = append(deltas, n-previous), n
			h.Count += uint64(n)
		}
		return deltas
	}
	h.PositiveBuckets, h.NegativeBuckets = convert(from.PositiveBuckets), convert(from.NegativeBuckets)
	return h
}

// oddHistograms returns n small histograms. They keep a shape for some time, so that they share chunks and are added up.
func (g generator) oddHistograms(n int) (samples []series.Sample) {
	s, calmness := g.shape(), pick(g, 1, 3, 10, 100)
	extremeOneIn := pick(g, 2, 10, math.MaxInt, math.MaxInt)
	isCounter := g.oneIn(2)

	for i := range n {
		if g.oneIn(calmness) {
			s = g.change(s)
		}

		sum, position := float64(i)*1.5, 0
		if g.oneIn(extremeOneIn) {
			sum = g.oddFloat()
		}
		sample := s.histogram(sum, func() float64 {
			position++
			switch {
			case g.oneIn(extremeOneIn):
				return pick(g, 0, 0.1, 5e-324, 1<<53, 1<<62, 1e300, math.MaxFloat64, math.Inf(1), math.NaN())
			case isCounter:
				return float64((i + 1) * (position % 3))
			}
			return float64(g.IntN(4))
		})

		if g.oneIn(4 * calmness) {
			g.contradict(sample)
		}
		if g.oneIn(20) {
			*fieldsOf(sample).sum = staleMarker
		}
		samples = append(samples, sample)
	}
	return samples
}

func (g generator) shape() shape {
	s := shape{floats: g.oneIn(3), hint: g.hint(), schema: histogram.CustomBucketsSchema}
	if !g.oneIn(5) {
		s.schema, s.threshold = g.schema(), g.threshold()
	}
	return g.withLayout(s)
}

// change returns a shape that differs in one respect, or in all.
func (g generator) change(s shape) shape {
	isCustom := s.schema == histogram.CustomBucketsSchema
	switch choice := g.IntN(8); {
	case choice == 0:
		return g.shape()
	case choice == 1:
		s.floats = !s.floats
	case choice == 2:
		s.hint = g.hint()
	case choice == 3 && !isCustom:
		s.threshold = g.threshold()
	case choice == 4 && !isCustom:
		s.schema = g.schema()
		return g.withLayout(s)
	default:
		return g.withLayout(s)
	}
	return s
}

func (g generator) hint() histogram.CounterResetHint {
	const unknownToAll = 7
	return pick(g, histogram.UnknownCounterReset, histogram.UnknownCounterReset, histogram.GaugeType, histogram.GaugeType,
		histogram.CounterReset, histogram.NotCounterReset, unknownToAll)
}

func (g generator) schema() int32 {
	if g.oneIn(10) {
		return pick[int32](g, 9, 20, histogram.ExponentialSchemaMaxReserved)
	}
	return histogram.ExponentialSchemaMin + g.Int32N(histogram.ExponentialSchemaMax-histogram.ExponentialSchemaMin+1)
}

func (g generator) threshold() float64 {
	if g.oneIn(2) {
		return pick(g, 0, 1e-128, 0x1p-128, 0.001)
	}
	return pick(g, -1, -1, math.Inf(-1), math.NaN(), math.Inf(1), 5e-324, 0x1p-243, 0x1p-244, 0.7, 1, 1024, 2048, 1e300, math.MaxFloat64)
}

// withLayout chooses new buckets for the schema of s.
func (g generator) withLayout(s shape) shape {
	if s.schema != histogram.CustomBucketsSchema {
		s.positive, s.negative, s.bounds = g.spans(s.schema), nil, nil
		if g.oneIn(2) {
			s.negative = g.spans(s.schema)
		}
		return s
	}

	s.bounds = pick(g, nil, []float64{0}, []float64{0.1, 1, 10}, []float64{0.1, 0.5, 1, 10}, []float64{-5, -0.001, 33554.43, 33554.431},
		[]float64{math.Inf(-1), 0}, []float64{-math.MaxFloat64, 5e-324, math.MaxFloat64}, []float64{1, math.Nextafter(1, 2)})
	buckets := int32(len(s.bounds) + 1)
	offset := g.Int32N(buckets)
	s.positive = []histogram.Span{{Offset: offset, Length: g.Uint32N(uint32(buckets-offset) + 1)}}
	if g.oneIn(4) {
		s.positive = slices.Insert(s.positive, g.IntN(2), histogram.Span{})
	}
	return s
}

// spans returns the layout of one side.
func (g generator) spans(schema int32) (spans []histogram.Span) {
	// These are the buckets of the smallest float64, 2^-1074, and of infinity, which follows that of 2^1024.
	perPowerOfTwo := math.Exp2(float64(min(schema, histogram.ExponentialSchemaMax)))
	lowest, highest := int32(-1074*perPowerOfTwo), int32(1024*perPowerOfTwo)+1
	bucketAt := func(offset int32) histogram.Span { return histogram.Span{Offset: offset, Length: 1} }

	switch choice := g.IntN(16); {
	case choice == 0:
		return nil
	case choice == 1:
		return []histogram.Span{{Offset: pick[int32](g, 0, 0, -3, math.MaxInt32, math.MinInt32)}}
	case choice == 2:
		return []histogram.Span{bucketAt(pick(g, lowest, highest-1, highest))}
	case choice == 3:
		return []histogram.Span{bucketAt(lowest), bucketAt(highest - lowest - 1)}
	case schema > histogram.ExponentialSchemaMax: // No index is too far for it.
	case choice == 4:
		return []histogram.Span{bucketAt(pick(g, lowest-1, highest+1, 2*lowest, 2*highest, 1<<20, -1<<29, minIndex, maxIndex))}
	case choice == 5:
		return []histogram.Span{bucketAt(pick[int32](g, minIndex-1, maxIndex+1, minIndex-5, maxIndex+5, math.MinInt32, math.MaxInt32-1, math.MaxInt32))}
	case choice == 6:
		return pick(g,
			[]histogram.Span{bucketAt(0), bucketAt(math.MaxInt32), bucketAt(math.MaxInt32)}, // The last index wraps around to 0.
			[]histogram.Span{{Offset: minIndex - 1}, bucketAt(-minIndex)},
			[]histogram.Span{bucketAt(minIndex), bucketAt(maxIndex - minIndex - 1)},
			[]histogram.Span{bucketAt(1), {Offset: math.MaxInt32}, {Offset: math.MaxInt32}},
		)
	}

	for range 1 + g.IntN(4) {
		spans = append(spans, histogram.Span{Offset: g.Int32N(4), Length: g.Uint32N(4)})
	}
	spans[0].Offset -= g.Int32N(12)
	return spans
}

// contradict makes a histogram inconsistent, or only unusual.
func (g generator) contradict(s series.Sample) {
	f := fieldsOf(s)
	switch g.IntN(8) {
	case 0:
		*f.schema = pick[int32](g, histogram.ExponentialSchemaMin-1, histogram.ExponentialSchemaMaxReserved+1, histogram.CustomBucketsSchema, math.MinInt32)
	case 1:
		*f.positive = slices.Insert(*f.positive, 0, histogram.Span{Length: pick[uint32](g, 1, math.MaxUint32)})
	case 2:
		*f.positive = append(*f.positive, histogram.Span{Offset: -1})
	case 3:
		*f.bounds = pick(g, nil, []float64{2, 1}, []float64{1, 1}, []float64{math.NaN()}, []float64{1, 2, 3, 4, math.Inf(1)})
	case 4:
		*f.threshold = pick(g, -1, 0.5, math.NaN())
	case 5:
		*f.negative = append(*f.negative, histogram.Span{})
	case 6: // A sum of NaN allows for observations that are in no bucket.
		*f.sum = pick(g, *f.sum, math.NaN())
		if s.H != nil {
			s.H.Count = pick(g, 0, s.H.Count+1, math.MaxUint64)
		} else {
			s.FH.Count = pick(g, 0, -1, math.NaN(), math.Inf(1))
		}
	case 7:
		if s.H != nil && len(s.H.PositiveBuckets) > 0 {
			s.H.PositiveBuckets[0] = pick[int64](g, -1, math.MinInt64)
		} else if s.FH != nil && len(s.FH.PositiveBuckets) > 0 {
			s.FH.PositiveBuckets[0] = pick(g, -1, math.Inf(-1))
		}
	}
}

// wideHistograms returns histograms near the limit on buckets. Most have other buckets each time, so that neither a chunk nor a
// sum can have them all.
func (g generator) wideHistograms() (samples []series.Sample) {
	s := shape{floats: g.oneIn(4), hint: pick(g, histogram.GaugeType, histogram.GaugeType, histogram.UnknownCounterReset), schema: 8}
	isSparse, isCustom := g.oneIn(3), g.oneIn(6)
	count := pick(g, 1.0, 1, 1, 0) // A counter may drop empty buckets without a reset.
	buckets := pick(g, 3000, 9000, maxBuckets, maxBuckets)

	for i := range 7 + g.IntN(3) {
		n := buckets
		if g.oneIn(12) {
			n = pick(g, maxBuckets+1, 12_000)
		}

		switch {
		case isCustom:
			s.schema, s.bounds = histogram.CustomBucketsSchema, make([]float64, n-1)
			for j := range s.bounds {
				s.bounds[j] = float64(j) + float64(i/4)/7
			}
			s.positive = []histogram.Span{{Length: uint32(n)}}
		case isSparse:
			// Prometheus takes quadratic time to add up buckets that interleave, so only narrower histograms have those.
			const distance = 20
			shift := distance * buckets
			if buckets < maxBuckets/2 {
				shift = 2
			}
			s.positive = slices.Repeat([]histogram.Span{{Offset: distance - 1, Length: 1}}, n)
			s.positive[0].Offset = int32(i*shift - 100_000)
		default:
			s.positive = []histogram.Span{{Offset: int32(i*buckets - 40_000), Length: uint32(n)}}
		}
		samples = append(samples, s.histogram(float64(i), func() float64 { return count }))
	}
	return samples
}

// ordinaryHistogram returns sample i of a counter.
func ordinaryHistogram(i int) series.Sample {
	s := shape{schema: 3, threshold: 0.001, positive: []histogram.Span{{Offset: -2, Length: 3}, {Offset: 4, Length: 2}}}
	return s.histogram(float64(i+1)*2.5, func() float64 { return float64(i + 1) })
}
