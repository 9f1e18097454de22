//go:build !race

package dirimport

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// The server downsamples a day as it arrives, so each series must come once for each day, however little memory there is.
func TestTextSamplesAreSortedByDay(t *testing.T) {
	const seriesCount, days, perDay = 20, 5, 50
	for _, bufferBytes := range []int{4 << 10, defaultBufferBytes} {
		old := NewTextSamples(bufferBytes)
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(seriesCount * days * perDay) {
			ls := series.FromLabels(nil, labels.FromStrings("__name__", fmt.Sprint("m", i%seriesCount)))
			at := int64(i/seriesCount) * dayMillis / perDay
			for range 2 {
				require.NoError(t, old.Add(ls, series.Sample{T: at, V: float64(at)}))
			}
		}

		visits := 0
		require.NoError(t, old.each(func(s chunk.Series) error {
			day := int64(days - 1 - visits/seriesCount)
			visits++
			it := chunk.NewIterator(s.Chunks)
			for i := range int64(perDay) {
				require.Equal(t, chunkenc.ValFloat, it.Next())
				at := (day*perDay + i) * dayMillis / perDay
				require.Equal(t, series.Sample{T: at, V: float64(at)}, it.Sample())
			}
			require.EqualValues(t, perDay, chunk.CountSamples(s.Chunks))
			return nil
		}))
		require.Equal(t, seriesCount*days, visits)
		require.NoError(t, old.Close())
	}
}
