package eval

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"
)

// randomCounts returns two samples of a counter with spans of up to 150 buckets, of which a share have grown.
func randomCounts(rng *rand.Rand, grownShare float64) (first, last *histogram.FloatHistogram) {
	first = &histogram.FloatHistogram{Schema: 8}
	offset := rng.Int32N(200) - 100
	for range 1 + rng.IntN(4) {
		span := histogram.Span{Offset: offset, Length: rng.Uint32N(150)}
		first.PositiveSpans = append(first.PositiveSpans, span)
		for range span.Length {
			first.PositiveBuckets = append(first.PositiveBuckets, float64(rng.IntN(10)))
		}
		offset = rng.Int32N(3)
	}

	last = first.Copy()
	for i := range last.PositiveBuckets {
		if rng.Float64() < grownShare {
			last.PositiveBuckets[i]++
		}
	}
	return first, last
}

func TestSubtractAlikeCompactsLikePrometheus(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		for _, grownShare := range []float64{0, 0.05, 0.5, 0.99, 1} {
			first, last := randomCounts(rng, grownShare)
			want, _, _, err := last.Copy().Sub(first)
			require.NoError(t, err)
			want.Compact(0)

			var got histogram.FloatHistogram
			require.True(t, subtractAlike(&got, last, first))
			require.True(t, want.Equals(&got), "want %v, got %v", want, &got)
			require.Equal(t, want.Size(), got.Size())
		}
	}
}

func BenchmarkSubtractAlike(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 1))
	var pairs [1024][2]*histogram.FloatHistogram
	for i := range pairs {
		pairs[i][0], pairs[i][1] = randomCounts(rng, 0.7)
	}

	var h histogram.FloatHistogram
	for i := 0; b.Loop(); i++ {
		pair := pairs[i%len(pairs)]
		subtractAlike(&h, pair[1], pair[0])
	}
}
