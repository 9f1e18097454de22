//go:build !race

package chunk_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	fiveMinutes = 300_000
	oneHour     = 3_600_000
	someDay     = 19_700 * 24 * oneHour
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// started returns floats whose start timestamps follow one of the usual patterns, with exceptions.
func started(r *rand.Rand, n int) (samples []series.Sample) {
	t, pattern := int64(someDay), r.IntN(3)
	st := t - r.Int64N(1e9)
	for range n {
		previous := t
		t += 15_000 + r.Int64N(10)
		s := series.Sample{T: t, ST: []int64{st, previous, t}[pattern], V: float64(r.IntN(100)) / 4}
		switch r.IntN(200) {
		case 0:
			st = t - 1
		case 1:
			s.ST = 0
		case 2:
			s.ST = int64(r.Uint64())
		case 3:
			s.V = math.Float64frombits(value.StaleNaN)
		}
		samples = append(samples, s)
	}
	return samples
}

func TestPackedStartsAreExact(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		samples := started(r, 2+r.IntN([]int{3, 500, 5000}[seed%3]))
		packed := must(chunk.Recode(nil, must(chunk.PackStarts(build(t, samples)))))
		require.False(t, slices.ContainsFunc(packed, chunk.Chunk.Unpacked) || chunk.Columnar(packed))
		packed = must(chunk.DecodeRow(nil, must(chunk.AppendRow(nil, packed, nil)), nil))
		requireSame(t, samples, read(t, packed))

		times := must(chunk.DecodeTimes(must(packed[0].AppendTimes(nil))))
		shared := must(chunk.DecodeRow(nil, must(chunk.AppendRow(nil, packed[:1], []uint32{0})), func(uint32) (*chunk.Times, error) { return times, nil }))
		requireSame(t, samples[:packed[0].Samples], read(t, shared))

		from := r.IntN(len(samples))
		clipped := must(chunk.Clip(packed, samples[from].T, math.MaxInt64))
		requireSame(t, samples[from:], read(t, clipped))
		merged := must(chunk.Compact(nil, chunk.JoinSorted(packed, build(t, samples[from:]))))
		requireSame(t, samples, read(t, merged))
		require.False(t, slices.ContainsFunc(slices.Concat(clipped, merged), chunk.Chunk.Unpacked), "what is packed stays packed")

		for range 50 { // Damage is an error, or other samples.
			c := packed[0]
			c.Data = slices.Clone(c.Data)
			c.Data[r.IntN(len(c.Data))] = byte(r.Uint32())
			_ = new(chunk.Verifier).Verify(c)
		}
	}
}

func TestWindowsKeepStarts(t *testing.T) {
	for seed := range uint64(30) {
		samples := started(rand.New(rand.NewPCG(seed, 2)), 1000)
		unpacked := build(t, samples)
		narrow, wide, err := chunk.DownsampleTwice(must(chunk.PackStarts(unpacked)), fiveMinutes, oneHour)
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(must(chunk.Downsample(nil, unpacked, fiveMinutes)), chunk.Chunk.Unpacked))
		late := must(chunk.Settle(chunk.JoinSorted(must(chunk.Downsample(nil, must(chunk.PackStarts(build(t, samples[:510]))), fiveMinutes)), build(t, samples[510:514]))))
		require.False(t, chunk.AnyOverlap(late) || slices.ContainsFunc(late, chunk.Chunk.Unpacked))

		samples = slices.DeleteFunc(samples, func(s series.Sample) bool { return s.Stale() })
		for _, chunks := range [][]chunk.Chunk{narrow, wide, must(chunk.Downsample(nil, narrow, oneHour))} {
			require.Len(t, chunks, 1)
			require.NoError(t, new(chunk.Verifier).Verify(chunks[0]))
			rest := samples
			for _, w := range must(chunk.AppendWindows(nil, chunks[0])) {
				if w.Count == 0 {
					continue
				}
				in := rest[:w.Count]
				rest = rest[w.Count:]
				steady := !slices.ContainsFunc(in, func(s series.Sample) bool { return s.ST != in[0].ST })
				require.Equal(t, in[len(in)-1].ST, w.LastST)
				require.Contains(t, []int64{in[0].ST, w.FirstT}, w.FirstST)
				require.Equal(t, steady, w.FirstST == w.LastST, "seed %d: %+v", seed, w)
			}
			require.Empty(t, rest)
		}
	}
}

// Copies of deltas, raw or summed, never count twice.
func TestSumsOfHistograms(t *testing.T) {
	var samples []series.Sample
	for i := range int64(480) {
		at := someDay + 15_000*(i+1)
		samples = append(samples, series.Sample{T: at, ST: at - 15_000, H: &histogram.Histogram{
			CounterResetHint: histogram.GaugeType, Schema: int32(i % 3), Count: 1, Sum: 2,
			PositiveSpans: []histogram.Span{{Offset: int32(i % 5), Length: 1}}, PositiveBuckets: []int64{1},
		}})
	}
	counts := func(chunks []chunk.Chunk) (all []float64) {
		for _, s := range read(t, chunks) {
			all = append(all, s.FH.Count)
		}
		return all
	}
	raw := build(t, samples)
	sums := must(chunk.SumHistograms(raw, fiveMinutes))
	require.NoError(t, new(chunk.Verifier).Verify(sums[0]))
	twenties := slices.Repeat([]float64{20}, 24)
	require.Equal(t, twenties, counts(sums))
	require.Equal(t, twenties, counts(must(chunk.Settle(chunk.JoinSorted(sums, raw)))))
	require.Equal(t, twenties, counts(must(chunk.SumHistograms(chunk.JoinSorted(sums, sums), fiveMinutes))))
	require.Equal(t, []float64{240, 240}, counts(must(chunk.Downsample(nil, sums, oneHour))))

	early := must(chunk.SumHistograms(build(t, samples[:110]), fiveMinutes))
	everything := chunk.Comparison{Mint: math.MinInt64, Maxt: math.MaxInt64, MaxWidth: fiveMinutes}
	for _, theirs := range [][]chunk.Chunk{raw, sums} {
		require.Empty(t, must(everything.Missing(theirs, sums)))
		require.Equal(t, twenties, counts(must(chunk.SumHistograms(chunk.JoinSorted(early, must(everything.Missing(theirs, early))), fiveMinutes))))
	}
}

// Two hours of a host, with and without start timestamps. Deltas are the differences of its series.
func TestBytesOfStarts(t *testing.T) {
	for kind, most := range map[string]float64{"cumulative": 1.15, "deltas": 1.5} {
		var with, without [2]int // raw and downsampled
		for _, c := range fleet(5) {
			var plain, withStarts []series.Sample
			for i := 1; i < len(c.ts); i++ {
				s := series.Sample{T: c.ts[i], V: c.vs[i], ST: c.ts[0] - 24*oneHour}
				if kind == "deltas" {
					s.V, s.ST = math.Round((c.vs[i]-c.vs[i-1])*1000)/1000, c.ts[i-1]
				}
				plain, withStarts = append(plain, series.Sample{T: s.T, V: s.V}), append(withStarts, s)
			}
			for sizes, samples := range map[*[2]int][]series.Sample{&with: withStarts, &without: plain} {
				raw := must(chunk.Recode(nil, must(chunk.PackStarts(build(t, samples)))))
				windows := must(chunk.Downsample(nil, raw, fiveMinutes))
				if kind == "deltas" { // As the storage does.
					chunk.DropWindowStarts(windows)
				}
				for i, chunks := range [][]chunk.Chunk{raw, windows} {
					columns := make([]uint32, len(chunks)) // The series of a target share their timestamps.
					if !chunks[0].HasTimes() {
						columns = nil
					}
					sizes[i] += len(must(chunk.AppendRow(nil, chunks, columns)))
				}
			}
		}
		raw, downsampled := float64(with[0])/float64(without[0]), float64(with[1])/float64(without[1])
		t.Logf("%s: %.2f × raw, %.2f × downsampled", kind, raw, downsampled)
		require.LessOrEqual(t, max(raw, downsampled), most, kind)
	}
}
