package storage

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// downsampledDay returns a store with one series, which has a sample every 15 s of a downsampled day.
func downsampledDay(t *testing.T, sample func(i int64) series.Sample) *running {
	t.Helper()
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)})
	var b chunk.Builder
	for i := range dayMillis / 15_000 {
		s := sample(i)
		s.T = midnight + 7000 + i*15_000
		require.NoError(t, b.Append(s))
	}
	ls := series.FromStrings("__name__", "m")
	_, err := db.Import(context.Background(), chunk.SetOf([]chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: b.Close(nil)}}))
	require.NoError(t, err)
	db.maintain(midnight + 4*dayMillis)
	return db
}

func selectChunks(t *testing.T, db *running, sel series.Selector) []chunk.Chunk {
	t.Helper()
	set, err := db.Select(context.Background(), sel)
	require.NoError(t, err)
	defer set.Close()
	require.True(t, set.Next())
	return set.At().Chunks
}

// A selection has the width of downsampled histograms, and both ends of each window that it touches.
func TestSelectDownsampledHistograms(t *testing.T) {
	const change = 1010 // in the middle of a window, where a float histogram begins another chunk
	db := downsampledDay(t, func(i int64) series.Sample {
		h := &histogram.Histogram{Schema: 1, Count: uint64(i), Sum: float64(i), PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []int64{i}}
		if i >= change {
			return series.Sample{FH: h.ToFloat(nil)}
		}
		return series.Sample{H: h}
	})
	at := midnight + change*15_000
	chunks := selectChunks(t, db, series.Selector{Mint: at, Maxt: at})
	require.Len(t, chunks, 2)
	require.Less(t, chunks[0].MaxT, at)
	require.Greater(t, chunks[1].MinT, at)
	for _, c := range chunks {
		require.Equal(t, chunk.Thinned, c.Enc)
		require.EqualValues(t, 5, c.WindowMinutes)
	}
	require.Len(t, selectChunks(t, db, series.Selector{Mint: at + windowWidth, Maxt: at + windowWidth}), 1)
	require.Len(t, selectChunks(t, db, series.Selector{Mint: at - windowWidth, Maxt: at - windowWidth}), 1)
}

// The increase of a counter in a crash loop is estimated from narrow windows, not from that of its day.
func TestSelectCrashLoop(t *testing.T) {
	db := downsampledDay(t, func(i int64) series.Sample { return series.Sample{V: float64(i % 8)} })
	sel := series.Selector{Mint: midnight, Maxt: midnight + dayMillis, Days: true}
	require.Equal(t, dayMillis, selectChunks(t, db, sel)[0].Width())
	sel.Counters = true
	require.Equal(t, windowWidth, selectChunks(t, db, sel)[0].Width())
}
