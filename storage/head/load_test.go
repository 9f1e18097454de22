package head

import (
	"math"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestBadChunkCostsOnlyItself(t *testing.T) {
	const slotMillis = 1000
	encode := func(samples ...series.Sample) chunk.Chunk {
		chunks, err := chunk.FromSamples(samples)
		require.NoError(t, err)
		return chunks[0]
	}
	garbled := func(c chunk.Chunk) chunk.Chunk {
		c.Data = slices.Repeat([]byte{0xff}, len(c.Data))
		return c
	}
	closed, open := encode(series.Sample{T: 1}, series.Sample{T: 2}), encode(series.Sample{T: 8}, series.Sample{T: 9})
	histograms := encode(series.Sample{T: 8, H: &histogram.Histogram{}}, series.Sample{T: 9, H: &histogram.Histogram{}})
	twoSlots := encode(series.Sample{T: -1}, series.Sample{T: 0})

	for name, c := range map[string]struct {
		closed []chunk.Chunk
		open   chunk.Chunk
		isLost bool
	}{
		"unreadable open floats":     {closed: []chunk.Chunk{closed}, open: garbled(open)},
		"unreadable open histograms": {closed: []chunk.Chunk{closed}, open: garbled(histograms)},
		"unreadable closed chunk":    {closed: []chunk.Chunk{garbled(closed)}, open: open},
		"chunk of two slots":         {closed: []chunk.Chunk{twoSlots, closed}, open: open, isLost: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := New(Options{OutOfOrderWindow: -1, SlotMillis: slotMillis})
			var loadErr error
			w := recordWriter{emit: func(record []byte) error {
				loadErr = h.LoadCheckpoint(record, nil)
				return nil
			}}
			for i, name := range []string{"before", "odd", "after"} {
				e := entry{ref: series.MakeRef(uint32(i), 1), labels: series.FromStrings("__name__", name), lastT: 9, closed: []chunk.Chunk{closed}, open: open}
				if name == "odd" {
					e.closed, e.open = c.closed, c.open
				}
				require.NoError(t, w.series(e))
			}
			require.NoError(t, w.flush())
			require.Equal(t, c.isLost, loadErr != nil, "%v", loadErr)

			all, err := h.Select(series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
			require.NoError(t, err)
			require.Len(t, all, 3)
			for _, s := range all {
				require.EqualValues(t, 4, chunk.CountSamples(s.Chunks), s.Labels.String())
			}
		})
	}
}
