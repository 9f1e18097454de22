package series_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

type spans = []histogram.Span

// counted returns a valid histogram with the counts of its positive buckets.
func counted(layout spans, counts ...int64) *histogram.Histogram {
	h := &histogram.Histogram{PositiveSpans: layout}
	below := int64(0)
	for _, n := range counts {
		h.PositiveBuckets = append(h.PositiveBuckets, n-below)
		h.Count += uint64(n)
		below = n
	}
	return h
}

func with(h *histogram.Histogram, change func(*histogram.Histogram)) *histogram.Histogram {
	change(h)
	return h
}

func threshold(width float64) *histogram.Histogram {
	return with(counted(spans{{Length: 1}}, 1), func(h *histogram.Histogram) { h.ZeroThreshold = width })
}

func withSchema(schema int32, h *histogram.Histogram) *histogram.Histogram {
	return with(h, func(h *histogram.Histogram) { h.Schema = schema })
}

func withBounds(h *histogram.Histogram, bounds ...float64) *histogram.Histogram {
	return with(withSchema(histogram.CustomBucketsSchema, h), func(h *histogram.Histogram) { h.CustomValues = bounds })
}

// requireLayout compares histograms including their empty buckets and spans.
func requireLayout(t *testing.T, want *histogram.FloatHistogram, got series.Sample) {
	t.Helper()
	if got.H != nil {
		got.FH = got.H.ToFloat(nil)
	}
	require.True(t, want.Equals(got.FH), "want %v, got %v", want, got.FH)
	require.True(t, slices.Equal(want.PositiveSpans, got.FH.PositiveSpans), "%v", got.FH.PositiveSpans)
}

func bothKinds(h *histogram.Histogram) []series.Sample {
	return []series.Sample{{H: h.Copy()}, {FH: h.ToFloat(nil)}}
}

func TestNormalize(t *testing.T) {
	const maxBuckets = 3
	for name, c := range map[string]struct {
		given, want *histogram.Histogram
		err         string
	}{
		"ordinary":                {given: counted(spans{{Offset: -2, Length: 3}}, 1, 0, 2), want: counted(spans{{Offset: -2, Length: 3}}, 1, 0, 2)},
		"only an empty span":      {given: counted(spans{{}}), want: counted(nil)},
		"empty spans between":     {given: counted(spans{{Offset: 2}, {Offset: 3, Length: 1}, {Offset: 4}, {Offset: 1, Length: 1}}, 7, 8), want: counted(spans{{Offset: 5, Length: 1}, {Offset: 5, Length: 1}}, 7, 8)},
		"a distant empty span":    {given: counted(spans{{Length: 1}, {Offset: math.MaxInt32 - 1}}, 1), want: counted(spans{{Length: 1}}, 1)},
		"negative threshold":      {given: threshold(-1), want: threshold(0)},
		"threshold of -Inf":       {given: threshold(math.Inf(-1)), want: threshold(0)},
		"threshold of +Inf":       {given: threshold(math.Inf(1)), want: threshold(math.Inf(1))},
		"threshold of NaN":        {given: threshold(math.NaN()), err: "the zero threshold is NaN"},
		"the first index":         {given: counted(spans{{Offset: series.MinBucketIndex, Length: 1}}, 1), want: counted(spans{{Offset: series.MinBucketIndex, Length: 1}}, 1)},
		"the last index":          {given: counted(spans{{Offset: series.MaxBucketIndex, Length: 1}}, 1), want: counted(spans{{Offset: series.MaxBucketIndex, Length: 1}}, 1)},
		"before the first index":  {given: counted(spans{{Offset: series.MinBucketIndex - 1, Length: 1}}, 1), err: "the bucket index -1073741825 is not between"},
		"after the last index":    {given: counted(spans{{Offset: series.MaxBucketIndex, Length: 2}}, 1, 1), err: "the bucket index 1073741824 is not between"},
		"too many buckets":        {given: counted(spans{{Length: 4}}, 1, 1, 1, 1), err: "4 buckets or bounds, the limit is 3"},
		"too many bounds":         {given: withBounds(counted(nil), 1, 2, 3, 4), err: "4 buckets or bounds, the limit is 3"},
		"too many empty buckets":  {given: counted(spans{{Length: 4}}, 1, 0, 0, 2), want: counted(spans{{Length: 1}, {Offset: 2, Length: 1}}, 1, 2)},
		"too high a resolution":   {given: withSchema(9, counted(spans{{Offset: 1, Length: 4}}, 1, 2, 3, 4)), want: withSchema(8, counted(spans{{Offset: 1, Length: 2}}, 3, 7))},
		"too high, and no bucket": {given: withSchema(9, counted(spans{{Length: 1}})), err: "don't match its buckets"},
		"a missing bucket":        {given: counted(spans{{Length: 2}}, 1), err: "spans need 2 buckets"},
		"an unknown schema":       {given: withSchema(53, counted(nil)), err: "schema"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, s := range bothKinds(c.given) {
				for range 2 { // A source and the Writer may both call it.
					err := s.Normalize(maxBuckets)
					if c.err != "" {
						require.ErrorContains(t, err, c.err)
						continue
					}
					require.NoError(t, err)
					requireLayout(t, c.want.ToFloat(nil), s)
				}
			}
		})
	}
}

func TestMakeQueryable(t *testing.T) {
	const far = series.MaxBucketIndex + 5
	edges := spans{{Offset: series.MinBucketIndex, Length: 1}, {Offset: math.MaxInt32 - 1, Length: 1}}
	for name, c := range map[string]struct{ given, want *histogram.Histogram }{
		"ordinary":             {counted(spans{{Length: 2}, {Length: 1}}, 1, 0, 2), counted(spans{{Length: 2}, {Length: 1}}, 1, 0, 2)},
		"an empty span":        {counted(spans{{Offset: 1}, {Offset: 1, Length: 2}}, 0, 2), counted(spans{{Offset: 2, Length: 2}}, 0, 2)},
		"threshold of NaN":     {threshold(math.NaN()), threshold(0)},
		"negative threshold":   {threshold(-1), threshold(0)},
		"distant buckets":      {counted(spans{{Offset: -far, Length: 2}, {Offset: far}, {Offset: far, Length: 2}}, 1, 2, 3, 4), counted(edges, 3, 7)},
		"an overflowed offset": {counted(spans{{Offset: -far, Length: 1}, {Offset: 2*far - 1<<32, Length: 1}}, 1, 2), counted(edges, 1, 2)},
		"a bound of +Inf":      {withBounds(counted(spans{{Length: 3}}, 1, 2, 3), 1, math.Inf(1)), withBounds(counted(spans{{Length: 2}}, 1, 5), 1)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, s := range bothKinds(c.given) {
				s.MakeQueryable()
				requireLayout(t, c.want.ToFloat(nil), s)
				require.NoError(t, s.Normalize(0))
			}

			// Iterators share the slices.
			shared, before := *c.given, c.given.Copy()
			series.Sample{H: &shared}.MakeQueryable()
			require.True(t, slices.Equal(before.PositiveSpans, c.given.PositiveSpans) && slices.Equal(before.PositiveBuckets, c.given.PositiveBuckets))
		})
	}
}

// Prometheus panics when it iterates over such a histogram.
func TestMakeQueryableDropsZeroBucketBesideCustomOnes(t *testing.T) {
	ints := withBounds(counted(spans{{Length: 2}}, 1, 2), 1)
	floats := ints.ToFloat(nil)
	ints.ZeroCount, floats.ZeroCount = 3, 3

	for _, s := range []series.Sample{{H: ints}, {FH: floats}} {
		s.MakeQueryable()
		require.NoError(t, s.Normalize(0))
	}
}

func TestCompactAsPrometheus(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var layout spans
		var counts []int64
		for range r.IntN(5) {
			layout = append(layout, histogram.Span{Offset: r.Int32N(3), Length: r.Uint32N(4)})
			for range layout[len(layout)-1].Length {
				counts = append(counts, r.Int64N(3))
			}
		}
		h := counted(layout, counts...)
		for _, s := range bothKinds(h) {
			s.Compact()
			requireLayout(t, h.ToFloat(nil).Compact(0), s)
		}
	}
}

// Both run for each histogram that is written or read.
func TestOrdinaryHistogramNeedsNoMemory(t *testing.T) {
	for _, s := range bothKinds(counted(spans{{Offset: -2, Length: 2}, {Offset: 4, Length: 1}}, 1, 0, 2)) {
		require.Zero(t, testing.AllocsPerRun(10, func() {
			s.MakeQueryable()
			if err := s.Normalize(3); err != nil {
				t.Error(err)
			}
		}))
	}
}
