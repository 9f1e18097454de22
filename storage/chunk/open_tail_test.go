//go:build !race

package chunk

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTail reads the newest samples of chunks that grow and begin anew, and compares them with those that were appended.
func TestTail(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var o Open
		var p Tail
		var times []int64
		var values []float64
		var padded []byte
		at, v, steady := int64(1e12), 0.0, rng.IntN(3)
		for range 300 {
			if o.Len() == MaxSamples {
				o.Reset()
				times, values = nil, nil
			}
			for range min(1+rng.IntN(5), MaxSamples-o.Len()) {
				at += 15_000
				if steady == 0 {
					at += rng.Int64N(100)
				}
				if rng.IntN(1+steady*3) == 0 {
					v += float64(rng.IntN(1000)) / 10
				}
				if rng.IntN(50) == 0 {
					v = rng.NormFloat64()
				}
				o.Append(at, v)
				times, values = append(times, at), append(values, v)
			}
			from := at - rng.Int64N(100_000)
			var ts []int64
			var vs []float64
			ts, vs, padded = p.Newest([]int64{7}, []float64{7}, &o, from, at-20_000, padded)
			require.Equal(t, int64(7), ts[0])
			require.Len(t, vs, len(ts))
			ts, vs = ts[1:], vs[1:]
			require.LessOrEqual(t, len(ts), len(times))
			first := len(times) - len(ts)
			require.Equal(t, times[first:], ts)
			for i, v := range values[first:] {
				require.Equal(t, math.Float64bits(v), math.Float64bits(vs[i]))
			}
			require.True(t, first == 0 || times[first-1] < from, "all of the wanted ones are there")
		}
	}
}
