package chunk

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	oddInterval = 15_000
	farIndex    = series.MaxBucketIndex + 5
)

// ones returns a gauge histogram with a count of 1 in each bucket of the spans.
func ones(spans ...histogram.Span) *histogram.Histogram {
	h := &histogram.Histogram{CounterResetHint: histogram.GaugeType, Schema: 8, PositiveSpans: spans}
	for _, span := range spans {
		h.Count += uint64(span.Length)
	}
	if h.Count > 0 {
		h.PositiveBuckets = make([]int64, h.Count)
		h.PositiveBuckets[0] = 1
	}
	return h
}

func inSequence(hs ...*histogram.Histogram) (samples []series.Sample) {
	for i, h := range hs {
		samples = append(samples, series.Sample{T: int64(i+1) * oddInterval, H: h})
	}
	return samples
}

// moving returns histograms that have no bucket in common.
func moving(n, buckets int) []series.Sample {
	hs := make([]*histogram.Histogram, n)
	for i := range hs {
		hs[i] = ones(histogram.Span{Offset: int32((i - n/2) * buckets), Length: uint32(buckets)})
	}
	return inSequence(hs...)
}

// overgrowing has samples that the library alone joins in an overgrown chunk.
func overgrowing() map[string][]series.Sample {
	at := func(index int32) *histogram.Histogram { return ones(histogram.Span{Offset: index, Length: 1}) }
	return map[string][]series.Sample{
		"moving":  moving(7, 10_000),
		"distant": inSequence(at(-farIndex), at(farIndex), at(farIndex), at(0), at(-farIndex)),
		"bridged": inSequence(at(-farIndex-9), ones(histogram.Span{Offset: -farIndex, Length: 1}, histogram.Span{Offset: farIndex}, histogram.Span{Offset: farIndex, Length: 1})),
	}
}

func chunksOfSamples(t testing.TB, samples []series.Sample) []Chunk {
	t.Helper()
	var b Builder
	for _, s := range samples {
		require.NoError(t, b.Append(s))
	}
	return b.Close(nil)
}

// libraryChunkOf returns the single chunk that releases up to 0.8.0 made of gauge histograms.
func libraryChunkOf(t *testing.T, samples []series.Sample) Chunk {
	t.Helper()
	var lib chunkenc.Chunk = chunkenc.NewHistogramChunk()
	app, err := lib.Appender()
	require.NoError(t, err)
	for _, s := range samples {
		next, _, nextApp, err := app.AppendHistogram(nil, 0, s.T, s.H.Copy(), false)
		require.NoError(t, err)
		app = nextApp
		if next != nil {
			lib = next
		}
	}
	require.Equal(t, len(samples), lib.NumSamples())
	return Chunk{Enc: Histogram, Samples: len(samples), MinT: samples[0].T, MaxT: samples[len(samples)-1].T, Data: lib.Bytes()}
}

func requireStored(t testing.TB, want []series.Sample, chunks []Chunk) {
	t.Helper()
	var v Verifier
	for _, c := range chunks {
		require.NoError(t, v.Verify(c))
	}
	it := NewIterator(chunks)
	for _, s := range want {
		require.NotEqual(t, chunkenc.ValNone, it.Next(), "%v", it.Err())
		require.Equal(t, s.T, it.AtT())
		require.Zero(t, series.CompareValues(s, it.Sample()), "at %d", s.T)
	}
	require.Equal(t, chunkenc.ValNone, it.Next())
	require.NoError(t, it.Err())
}

// queried returns the histograms that a query gets, after it has checked that both ways of reading agree.
func queried(t testing.TB, chunks []Chunk) (all []*histogram.FloatHistogram) {
	t.Helper()
	var columns HistogramColumns
	for i, c := range chunks {
		require.NoError(t, columns.Decode(c))
		it := NewIterator(chunks[i : i+1])
		for r := range columns.Runs {
			run := &columns.Runs[r]
			for n := run.From; n < run.To; n++ {
				var fromColumns histogram.FloatHistogram
				columns.At(run, n, &fromColumns)
				it.Seek(columns.Times[n])
				_, h := it.AtFloatHistogram(nil)
				require.True(t, h.Equals(&fromColumns), "at %d", columns.Times[n])
				require.NoError(t, series.Sample{FH: h.Copy()}.Normalize(0))
				all = append(all, h)
			}
		}
	}
	return all
}

// requireObservations checks the observations in the buckets of histograms, and in their sum.
func requireObservations(t testing.TB, want []series.Sample, all []*histogram.FloatHistogram) {
	t.Helper()
	sum, inBuckets := &histogram.FloatHistogram{Schema: histogram.ExponentialSchemaMax}, 0.0
	for _, h := range all {
		_, _, _, err := sum.Add(h)
		require.NoError(t, err)
		inBuckets += aboveZero(h)
	}
	require.Equal(t, countOf(want), sum.Count)

	for _, s := range want {
		inBuckets -= aboveZero(s.H.ToFloat(nil))
	}
	require.Zero(t, inBuckets)
}

// aboveZero counts the observations in positive buckets, except those whose bounds are 0, which Prometheus leaves out of a sum.
func aboveZero(h *histogram.FloatHistogram) (n float64) {
	for it := h.PositiveBucketIterator(); it.Next(); {
		if b := it.At(); b.Upper > 0 {
			n += b.Count
		}
	}
	return n
}

func countOf(samples []series.Sample) (n float64) {
	for _, s := range samples {
		n += float64(s.H.Count)
	}
	return n
}

func TestBuilderCutsBeforeAChunkOvergrows(t *testing.T) {
	cases := overgrowing()
	cases["moving slowly"] = moving(MaxSamples, 200)
	growing := moving(MaxSamples-1, 1)
	cases["one wide among narrow ones"] = append(growing, series.Sample{T: MaxSamples * oddInterval, H: ones(histogram.Span{Offset: -100, Length: 50_000})})

	for name, samples := range cases {
		t.Run(name, func(t *testing.T) {
			chunks := chunksOfSamples(t, samples)
			requireStored(t, samples, chunks)
			require.False(t, slices.ContainsFunc(chunks, Chunk.overgrown))
			for i, h := range queried(t, chunks) {
				require.LessOrEqual(t, len(h.PositiveBuckets), max(maxUnionBuckets, len(samples[i].H.PositiveBuckets)))
			}
			for _, c := range chunks {
				require.Less(t, len(c.Data), 2*maxChunkBytes)
			}
		})
	}
}

func TestBuilderKeepsWideHistogramsOfOneLayoutTogether(t *testing.T) {
	wide := ones(histogram.Span{Length: 20_000})
	require.Len(t, chunksOfSamples(t, inSequence(wide, wide, ones(histogram.Span{Offset: 7, Length: 9}), wide)), 1)
}

func TestOvergrownChunksAreRead(t *testing.T) {
	for name, samples := range overgrowing() {
		t.Run(name, func(t *testing.T) {
			old := []Chunk{libraryChunkOf(t, samples)}
			require.True(t, old[0].overgrown())
			requireStored(t, samples, old)
			requireObservations(t, samples, queried(t, old))

			// A flush writes them in a form that earlier releases can read too.
			compacted, err := Compact(nil, old)
			require.NoError(t, err)
			require.False(t, slices.ContainsFunc(compacted, Chunk.overgrown))
			requireStored(t, samples, compacted)

			// Those releases have packed the ones with distant buckets as they were.
			packed, err := Recode(nil, old)
			require.NoError(t, err)
			requireStored(t, samples, packed)
			requireObservations(t, samples, queried(t, packed))

			rest, err := Without(old, []Interval{{MinT: 0, MaxT: samples[0].T}})
			require.NoError(t, err)
			requireStored(t, samples[1:], rest)
		})
	}
}

func TestSumsOfOddDeltas(t *testing.T) {
	ordinary := ones(histogram.Span{Offset: 3, Length: 2})
	withThreshold := func(width float64) *histogram.Histogram {
		h := ordinary.Copy()
		h.ZeroThreshold = width
		return h
	}
	cases := overgrowing()
	cases["an empty span"] = inSequence(ones(histogram.Span{}), ordinary)
	cases["a threshold of NaN"] = inSequence(withThreshold(math.NaN()), withThreshold(0.001))
	cases["a negative threshold"] = inSequence(withThreshold(-1), withThreshold(0.001))
	cases["too wide to be packed together"] = inSequence(slices.Repeat([]*histogram.Histogram{ones(histogram.Span{Length: 5000})}, 1000)...)

	for name, samples := range cases {
		t.Run(name, func(t *testing.T) {
			sums, err := SumHistograms(chunksOfSamples(t, samples), narrowest)
			require.NoError(t, err)
			narrow, wide, err := DownsampleTwice(sums, narrowest, dayMillis)
			require.NoError(t, err)
			for _, chunks := range [][]Chunk{narrow, wide} {
				require.False(t, slices.ContainsFunc(chunks, func(c Chunk) bool { return !c.Summed() }))
				requireObservations(t, samples, queried(t, chunks))
			}
		})
	}
}

// oddHistogram returns a histogram that some release has accepted.
func oddHistogram(r *rand.Rand) *histogram.Histogram {
	offsets := []int32{0, 0, 1, 3, 5000, farIndex}
	lengths := []uint32{0, 1, 1, 2, 30, 6000}
	var spans []histogram.Span
	for range r.IntN(4) {
		spans = append(spans, histogram.Span{Offset: offsets[r.IntN(len(offsets))], Length: lengths[r.IntN(len(lengths))]})
	}
	if len(spans) > 0 && r.IntN(2) == 0 {
		spans[0].Offset *= -1
	}

	h := ones(spans...)
	h.Schema = []int32{8, 8, 8, 0, -4}[r.IntN(5)]
	h.ZeroThreshold = []float64{0, 0, 0, 0, 0.5, -1, math.NaN(), math.Inf(1)}[r.IntN(8)]
	if r.IntN(4) == 0 {
		h.CounterResetHint = histogram.UnknownCounterReset
	}
	if checkSample(series.Sample{H: h}) != nil {
		return ones()
	}
	return h
}

// FuzzOddHistograms checks that whatever a Builder takes can be verified, read, packed, queried and downsampled.
func FuzzOddHistograms(f *testing.F) {
	for seed := range uint64(40) {
		f.Add(binary.LittleEndian.AppendUint64(nil, seed))
	}
	f.Fuzz(func(t *testing.T, seed []byte) {
		var key [32]byte
		copy(key[:], seed)
		r := rand.New(rand.NewChaCha8(key))
		hs := make([]*histogram.Histogram, 1+r.IntN(12))
		for i := range hs {
			hs[i] = oddHistogram(r)
		}
		samples := inSequence(hs...)

		chunks := chunksOfSamples(t, samples)
		require.False(t, slices.ContainsFunc(chunks, Chunk.overgrown))
		packed, err := Recode(nil, chunks)
		require.NoError(t, err)
		for _, some := range [][]Chunk{chunks, packed} {
			requireStored(t, samples, some)
			require.Len(t, queried(t, some), len(samples))
		}

		sums, err := SumHistograms(packed, narrowest)
		require.NoError(t, err)
		total := 0.0
		for _, h := range queried(t, sums) {
			total += h.Count
		}
		require.Equal(t, countOf(samples), total)

		thinned, _, err := DownsampleTwice(packed, narrowest, dayMillis)
		require.NoError(t, err)
		require.NotEmpty(t, queried(t, thinned))
	})
}
