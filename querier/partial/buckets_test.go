package partial

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"
)

// sparseHistogram returns a histogram with some of the buckets around the index 0, in spans that may touch each other.
func sparseHistogram(rng *rand.Rand, zeroThreshold float64) *histogram.FloatHistogram {
	h := &histogram.FloatHistogram{Schema: 1, ZeroThreshold: zeroThreshold, ZeroCount: rng.Float64(), Count: rng.Float64(), Sum: rng.NormFloat64()}
	side := func() (spans []histogram.Span, buckets []float64) {
		for i := range rng.IntN(4) {
			span := histogram.Span{Offset: rng.Int32N(3), Length: 1 + rng.Uint32N(3)}
			if i == 0 {
				span.Offset -= 6
			}
			spans = append(spans, span)
			for range span.Length {
				buckets = append(buckets, rng.ExpFloat64())
			}
		}
		return spans, buckets
	}
	h.PositiveSpans, h.PositiveBuckets = side()
	h.NegativeSpans, h.NegativeBuckets = side()
	return h
}

func TestAddInPlaceEqualsKahanAdd(t *testing.T) {
	const series = 40
	for name, tc := range map[string]struct {
		zeroThreshold float64
		minInPlace    int
	}{
		"above the zero bucket":  {0.001, series / 3},
		"within the zero bucket": {0.25, 0},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(50) {
				rng := rand.New(rand.NewPCG(seed, 1))
				first := sparseHistogram(rng, tc.zeroThreshold)
				got, want, inPlace := total{sum: first.Copy()}, total{sum: first}, 0
				add := func(to *total, h *histogram.FloatHistogram) {
					var err error
					to.comp, _, _, err = to.sum.KahanAdd(h, to.comp)
					require.NoError(t, err)
				}

				for range series {
					h := sparseHistogram(rng, tc.zeroThreshold)
					add(&want, h)
					if got.addInPlace(h) {
						inPlace++
					} else {
						add(&got, h)
					}
					require.Equal(t, want, got)
				}
				require.GreaterOrEqual(t, inPlace, tc.minInPlace)
			}
		})
	}
}

func TestSumReportsTheMemoryOfNewBuckets(t *testing.T) {
	const buckets, bucketBytes = 100, 8
	c := (&Aggregate{Op: Sum, Steps: 1}).New()
	addAt := func(index int32) {
		h := &histogram.FloatHistogram{PositiveSpans: []histogram.Span{{Offset: index, Length: buckets}}, PositiveBuckets: make([]float64, buckets)}
		c.Add(nil, Values{Floats: []float64{Absent}, Histograms: []*histogram.FloatHistogram{h}})
	}

	addAt(0)
	first := c.HistogramBytes()
	addAt(0)
	require.Equal(t, first, c.HistogramBytes())

	// Only the buckets that occur take memory, however far apart they are. Each has a rounding error.
	addAt(1000)
	const spanBytes = 8
	require.Equal(t, first+2*(buckets*bucketBytes+spanBytes), c.HistogramBytes())
}
