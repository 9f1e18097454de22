package chunk

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// randomSummaryValues returns the values of a counter or a gauge, some of which are special.
func randomSummaryValues(rng *rand.Rand) []float64 {
	values := make([]float64, 1+rng.IntN(600))
	isCounter, hasSpecial, divisor := rng.IntN(2) == 0, rng.IntN(3) == 0, []float64{1, 100, 7}[rng.IntN(3)]
	total := 0
	for i := range values {
		total += rng.IntN(50)
		if !isCounter || rng.IntN(300) == 0 {
			total = rng.IntN(20) - 5
		}
		values[i] = float64(total) / divisor
		if hasSpecial && rng.IntN(100) == 0 {
			values[i] = []float64{staleMark, staleMark, staleMark, math.NaN(), math.Inf(1), math.Inf(-1)}[rng.IntN(6)]
		}
	}
	return values
}

// summarizeInPieces adds random runs of the samples as chunks, or as their summaries.
func summarizeInPieces(t *testing.T, rng *rand.Rand, kind series.SummaryKind, times []int64, values []float64) *Summary {
	var total, piece Summary
	total.Reset(kind)
	for len(times) > 0 {
		n := 1 + rng.IntN(min(len(times), 200))
		c, _ := EncodeFloats(nil, times[:n], values[:n])
		times, values = times[n:], values[n:]

		if rng.IntN(2) == 0 {
			require.NoError(t, total.AddChunk(c))
			continue
		}
		piece.Reset(kind)
		require.NoError(t, piece.AddChunk(c))
		total.AddSummarized(piece.Count(), piece.AppendData(nil))
	}
	return &total
}

// exactSum returns the correctly rounded sum.
func exactSum(values []float64) float64 {
	sum, nonFinite := new(big.Float).SetPrec(4096), 0.0
	for _, v := range values {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			nonFinite += v
		} else {
			sum.Add(sum, big.NewFloat(v))
		}
	}
	rounded, _ := sum.Float64()
	return rounded + nonFinite
}

func TestSummaryDoesNotDependOnItsPieces(t *testing.T) {
	requireSame := func(want, got float64, seed uint64) {
		t.Helper()
		require.True(t, want == got || math.IsNaN(want) && math.IsNaN(got), "seed %d: %v instead of %v", seed, got, want)
	}

	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		values := randomSummaryValues(rng)
		var times, sampleTimes []int64
		for i, v := range values {
			times = append(times, int64(i)*15_000+rng.Int64N(2))
			if !isMark(v) {
				sampleTimes = append(sampleTimes, times[i])
			}
		}
		samples := slices.DeleteFunc(slices.Clone(values), isMark)
		if len(samples) == 0 {
			continue
		}
		want := WindowOf(nil, samples)

		for kind := series.SummarizeCount; kind <= series.SummarizeExtremes; kind++ {
			summary := summarizeInPieces(t, rng, kind, times, values)
			got := summary.Window()
			require.Equal(t, []int64{int64(want.Count), sampleTimes[0], sampleTimes[len(samples)-1]}, []int64{int64(got.Count), got.FirstT, got.LastT}, seed)

			switch kind {
			case series.SummarizeEnds, series.SummarizeCounter, series.SummarizeChanges:
				requireSame(want.First, got.First, seed)
				requireSame(want.Last, got.Last, seed)
			case series.SummarizeSum:
				require.True(t, summary.HasReliableSum(), seed)
				requireSame(exactSum(samples), got.Sum, seed)
			case series.SummarizeExtremes:
				requireSame(want.Least, got.Least, seed)
				requireSame(want.Most, got.Most, seed)
			}
			if kind == series.SummarizeCounter {
				require.True(t, slices.Equal(want.Drops, got.Drops), seed)
			}
			if kind == series.SummarizeChanges {
				require.Equal(t, []int32{want.Changes, want.Resets}, []int32{got.Changes, got.Resets}, seed)
			}
		}
	}
}

func TestReliableSums(t *testing.T) {
	for name, tc := range map[string]struct {
		values   []float64
		reliable bool
	}{
		"zeros":                          {[]float64{0, 0}, true},
		"similar values that cancel out": {[]float64{0.1, 0.2, -0.3, 0}, true},
		"very different values":          {[]float64{1e100, 1e50, 1}, true},
		"infinite":                       {[]float64{1e100, math.Inf(1), -1e100, 1}, true},
		"only the smallest value stays":  {[]float64{1e100, 1e50, 1, -1e100, -1e50}, false},
		"an overflow":                    {[]float64{math.MaxFloat64, math.MaxFloat64, math.Inf(-1)}, false},
	} {
		var s Summary
		s.Reset(series.SummarizeSum)
		s.AddSamples(0, 1, tc.values)
		require.Equal(t, tc.reliable, s.HasReliableSum(), name)
	}
}
