package chunk

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// Whatever the encoders write is valid, also with values that do not compare as usual.
func TestVerifyAcceptsOwnChunks(t *testing.T) {
	special := []float64{math.NaN(), staleMark, math.Inf(1), math.Inf(-1), math.Copysign(0, -1), math.MaxFloat64, 1 << 53}
	rng := rand.New(rand.NewPCG(1, 2))
	var v Verifier
	for round := range 300 {
		var b Builder
		at, step := rng.Int64N(4*dayMillis)-2*dayMillis, []int64{1000, 30_000, 200_000}[round%3]
		for range 1000 {
			at += step * (1 + rng.Int64N(3))
			s := series.Sample{T: at, V: float64(rng.IntN(2000)-1000) / []float64{1, 10, 1000, 3}[round%4]}
			if rng.IntN(100) < round%5*round%5*5 {
				s.V = special[rng.IntN(len(special))]
			}
			require.NoError(t, b.Append(s))
		}
		chunks := b.Close(nil)
		for _, minutes := range []int64{0, 5, 15, 60} {
			var err error
			if minutes == 0 {
				chunks, err = Recode(nil, chunks)
			} else {
				chunks, err = Downsample(nil, chunks, minutes*minuteMillis)
			}
			require.NoError(t, err)
			for _, c := range chunks {
				require.NoError(t, v.Verify(c), "round %d, %d minutes", round, minutes)
			}
		}
	}
}

func TestVerifyRejects(t *testing.T) {
	window := func(w Window) Chunk { return encodeWindows(nil, []Window{w}, 5*minuteMillis)[0] }
	histograms := func(spans []histogram.Span, buckets ...float64) Chunk {
		var b Builder
		for i := range int64(2) {
			require.NoError(t, b.Append(series.Sample{T: 10 + i, FH: &histogram.FloatHistogram{PositiveSpans: spans, PositiveBuckets: buckets}}))
		}
		return b.Close(nil)[0]
	}
	custom := func(offset int32, bounds ...float64) Chunk {
		var b Builder
		require.NoError(t, b.Append(series.Sample{FH: &histogram.FloatHistogram{
			Schema: histogram.CustomBucketsSchema, CustomValues: bounds,
			PositiveSpans: []histogram.Span{{Offset: offset, Length: 1}}, PositiveBuckets: []float64{1},
		}}))
		return b.Close(nil)[0]
	}
	var xor XORAppender
	for _, at := range []int64{1, 3, 2, 4} {
		xor.Append(at, 1)
	}
	unordered, _ := (&Builder{xor: xor}).Open(nil)
	early := histograms(nil)
	early.MinT--
	var v Verifier
	for name, c := range map[string]Chunk{
		"empty":     {Enc: XOR},
		"raw":       {Enc: Raw, Samples: 1},
		"unordered": unordered,
		"early":     early,
		"no bound":  custom(3, 1, 2),
		"negative":  custom(-1, 1, 2),
		"bounds":    custom(0, 2, 1),
		"minimum":   window(Window{FirstT: 1, LastT: 9, First: 1, Last: 2, Least: 3, Most: 4, Count: 3, Changes: 2}),
		"maximum":   window(Window{FirstT: 1, LastT: 9, First: 1, Last: 2, Least: 0, Most: 1, Count: 3, Changes: 2}),
	} {
		require.ErrorIs(t, v.Verify(c), ErrCorrupt, name)
	}
	require.NoError(t, v.Verify(custom(2, 1, 2)))
	require.NoError(t, v.Verify(histograms([]histogram.Span{{Length: 3}}, 1, 0, 1)))
}
