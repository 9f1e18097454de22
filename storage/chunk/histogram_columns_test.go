//go:build !race

package chunk

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// iterated returns the histograms of a chunk as its iterator does, without stale markers.
func iterated(c Chunk) (samples []series.Sample, err error) {
	var cur cursor
	for cur.open(c, math.MinInt64); cur.typ != chunkenc.ValNone; cur.next() {
		if t, h := cur.others.AtFloatHistogram(nil); !value.IsStaleNaN(h.Sum) {
			samples = append(samples, series.Sample{T: t, FH: h.Copy()})
		}
	}
	return samples, cur.err
}

// samplesOf returns the histograms of the columns, with the hints that their runs imply.
func samplesOf(columns *HistogramColumns) (samples []series.Sample) {
	var h histogram.FloatHistogram
	for _, run := range columns.Runs {
		for i := run.From; i < run.To; i++ {
			columns.At(&run, i, &h)
			switch {
			case run.Gauge:
				h.CounterResetHint = histogram.GaugeType
			case i > run.From:
				h.CounterResetHint = histogram.NotCounterReset
			}
			samples = append(samples, series.Sample{T: columns.Times[i], FH: h.Copy()})
		}
	}
	return samples
}

func TestHistogramColumnsEqualTheIterator(t *testing.T) {
	var columns HistogramColumns // Each kind of chunk reuses the memory of the others.
	for name, habit := range histogramHabits {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				chunks := builderChunks(t, habit.random(rand.New(rand.NewPCG(seed, 1)), 400))
				packed, err := Recode(nil, slices.Clone(chunks))
				require.NoError(t, err)

				for _, c := range slices.Concat(chunks, packed) {
					want, err := iterated(c)
					require.NoError(t, err)
					require.NoError(t, columns.Decode(c))
					requireSameHistograms(t, want, samplesOf(&columns))
				}
			}
		})
	}
}

func TestHistogramColumnsReadEveryWidthOfVarbit(t *testing.T) {
	var samples []series.Sample
	counts, at := []int64{0, 0, 0}, int64(0)
	for bits := range 50 {
		for _, step := range []int64{1<<bits - 1, 1 << bits, 1<<bits + 1} {
			counts[bits%len(counts)] += step
			at += step + 1
			samples = append(samples, series.Sample{T: at, ST: at / 2, H: histogramHabit{custom: true}.histogram(counts, float64(at)/3)})
		}
	}

	var columns HistogramColumns
	for _, c := range builderChunks(t, samples) {
		want, err := iterated(c)
		require.NoError(t, err)
		require.NoError(t, columns.Decode(c))
		requireSameHistograms(t, want, samplesOf(&columns))
	}
}

func TestHistogramColumnsRefuseTruncatedChunks(t *testing.T) {
	c := builderChunks(t, histogramHabits["starts"].random(rand.New(rand.NewPCG(1, 1)), 30))[0]
	var columns HistogramColumns

	// The library may end a chunk with an empty byte.
	for size := range len(c.Data) - 1 {
		cut := c
		cut.Data = c.Data[:size]
		require.ErrorIs(t, columns.Decode(cut), ErrCorrupt, "with %d of %d bytes", size, len(c.Data))
	}
}

func FuzzHistogramColumns(f *testing.F) {
	for _, habit := range histogramHabits {
		for _, c := range builderChunks(f, habit.random(rand.New(rand.NewPCG(1, 1)), 5)) {
			f.Add(uint8(c.Enc), c.Samples, c.MinT, c.MaxT, c.Data)
		}
	}
	f.Fuzz(func(t *testing.T, encoding uint8, samples int, mint, maxt int64, data []byte) {
		var columns HistogramColumns
		if err := columns.Decode(Chunk{Enc: Encoding(encoding), Samples: samples, MinT: mint, MaxT: maxt, Data: data}); err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
			return
		}
		require.LessOrEqual(t, len(samplesOf(&columns)), samples)
	})
}

func BenchmarkHistogramColumns(b *testing.B) {
	chunks := builderChunks(b, histogramHabits["integer"].random(rand.New(rand.NewPCG(1, 1)), MaxSamples))
	b.Run("columns", func(b *testing.B) {
		var columns HistogramColumns
		for b.Loop() {
			require.NoError(b, columns.Decode(chunks[0]))
		}
	})
	b.Run("iterator", func(b *testing.B) {
		var it Iterator
		var h histogram.FloatHistogram
		for b.Loop() {
			for it.Reset(chunks); it.Next() != chunkenc.ValNone; {
				it.AtFloatHistogram(&h)
			}
		}
	})
}
