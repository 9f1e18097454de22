//go:build !race

package merge_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// startedChunks returns chunks with n samples of a kind, all with start timestamps.
func startedChunks(tb testing.TB, kind series.Kind, n int) []chunk.Chunk {
	var b chunk.Builder
	for i := range int64(n) {
		s := series.Sample{T: 1000 + i*15_000, ST: 1000, V: float64(i * i)}
		switch kind {
		case series.Histogram:
			s.H = tsdbutil.GenerateTestHistogram(i)
		case series.FloatHistogram:
			s.FH = tsdbutil.GenerateTestFloatHistogram(i)
		}
		require.NoError(tb, b.Append(s))
	}
	return b.Close(nil)
}

// Clients of remote read can't announce that they know the encodings with start timestamps, and older ones don't.
func TestChunksAreOfEncodingsThatAllKnow(t *testing.T) {
	for kind, want := range map[series.Kind]chunkenc.Encoding{
		series.Float: chunkenc.EncXOR, series.Histogram: chunkenc.EncHistogram, series.FloatHistogram: chunkenc.EncFloatHistogram,
	} {
		for _, packed := range []bool{false, true} { // Chunks are packed after a flush.
			t.Run(fmt.Sprint(want, packed), func(t *testing.T) {
				stored := startedChunks(t, kind, 300)
				if packed {
					var err error
					stored, err = chunk.Recode(nil, stored)
					require.NoError(t, err)
				}
				set := merge.NewChunkSeriesSet(queriertest.NewSeriesSet(chunk.Series{Labels: series.FromStrings("a", "b"), Chunks: stored}),
					merge.Options{Mint: math.MinInt64, Maxt: math.MaxInt64})
				require.True(t, set.Next())
				n := int64(0)
				it := set.At().Iterator(nil)
				for it.Next() {
					require.Equal(t, want, it.At().Chunk.Encoding())
					samples := it.At().Chunk.Iterator(nil)
					for samples.Next() != chunkenc.ValNone {
						require.Equal(t, 1000+n*15_000, samples.AtT())
						switch kind {
						case series.Float:
							_, v := samples.At()
							require.Equal(t, float64(n*n), v)
						case series.Histogram:
							_, h := samples.AtHistogram(nil)
							h.CounterResetHint = histogram.UnknownCounterReset
							require.Equal(t, tsdbutil.GenerateTestHistogram(n), h)
						default:
							_, h := samples.AtFloatHistogram(nil)
							h.CounterResetHint = histogram.UnknownCounterReset
							require.Equal(t, tsdbutil.GenerateTestFloatHistogram(n), h)
						}
						n++
					}
				}
				require.NoError(t, it.Err())
				require.Equal(t, int64(300), n)
			})
		}
	}
}

// BenchmarkChunks measures the cost of removing start timestamps, compared with chunks that are sent unchanged.
func BenchmarkChunks(b *testing.B) {
	plain := startedChunks(b, series.Float, 120)
	var again chunk.Builder
	for it := chunk.NewIterator(plain); it.Next() != chunkenc.ValNone; {
		s := it.Sample()
		s.ST = 0
		require.NoError(b, again.Append(s))
	}
	for _, bc := range []struct {
		name   string
		chunks []chunk.Chunk
	}{
		{"asTheyLie", again.Close(nil)},
		{"floats", plain},
		{"histograms", startedChunks(b, series.Histogram, 120)},
	} {
		b.Run(bc.name, func(b *testing.B) {
			b.ReportAllocs()
			s := chunk.Series{Labels: series.FromStrings("a", "b"), Chunks: bc.chunks}
			var it chunks.Iterator
			for b.Loop() {
				set := merge.NewChunkSeriesSet(queriertest.NewSeriesSet(s), merge.Options{Mint: math.MinInt64, Maxt: math.MaxInt64})
				set.Next()
				for it = set.At().Iterator(it); it.Next(); {
				}
				if it.Err() != nil {
					b.Fatal(it.Err())
				}
			}
		})
	}
}
