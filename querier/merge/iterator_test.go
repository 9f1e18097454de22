package merge_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Readers pass the iterator of one series on to the next. It must forget that series, even if it was cancelled or left half way.
func TestReusedIteratorKeepsNoState(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()

	var reused chunkenc.Iterator
	stopped := 0
	for range 100 {
		reused = randomSampleSeries(cancelled, t, rng).Iterator(reused)
		for left := rng.IntN(1000); left > 0 && reused.Next() != chunkenc.ValNone; {
			left--
		}
		if reused.Err() != nil {
			stopped++
		}

		s := randomSampleSeries(t.Context(), t, rng)
		reused = s.Iterator(reused)
		require.Equal(t, describeSamples(t, s.Iterator(nil)), describeSamples(t, reused))
	}
	require.Positive(t, stopped)
}

// randomSampleSeries returns a part of a series of floats or histograms, which may come from replicas that overlap.
func randomSampleSeries(ctx context.Context, t *testing.T, rng *rand.Rand) promstorage.Series {
	var chunks []chunk.Chunk
	for range 1 + rng.IntN(2) {
		var b chunk.Builder
		at, native := rng.Int64N(1000), rng.IntN(3) == 0
		for range 1 + rng.IntN(300) {
			at += 1 + rng.Int64N(10)
			s := series.Sample{T: at, ST: at - rng.Int64N(2), V: float64(rng.IntN(100))}
			if native {
				s.FH = &histogram.FloatHistogram{Count: s.V, Sum: s.V, ZeroCount: s.V}
			}
			require.NoError(t, b.Append(s))
		}
		chunks = chunk.JoinSorted(chunks, b.Close(nil))
	}

	all := []chunk.Series{{Labels: series.FromStrings("__name__", "up"), Chunks: chunks}}
	set := merge.NewSeriesSet(ctx, chunk.SetOf(all), merge.Options{Mint: rng.Int64N(1000), Maxt: 1000 + rng.Int64N(2000)})
	require.True(t, set.Next())
	return set.At()
}

func describeSamples(t *testing.T, it chunkenc.Iterator) (all []string) {
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		if kind == chunkenc.ValFloat {
			at, v := it.At()
			all = append(all, fmt.Sprint(at, it.AtST(), v))
		} else {
			at, h := it.AtFloatHistogram(nil)
			all = append(all, fmt.Sprint(at, it.AtST(), h, h.CounterResetHint))
		}
	}
	require.NoError(t, it.Err())
	return all
}
