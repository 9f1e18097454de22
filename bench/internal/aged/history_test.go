package aged

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

func TestSeriesContinueAcrossPeriods(t *testing.T) {
	h := History{
		End:  time.Date(2026, time.March, 4, 0, 0, 0, 0, time.UTC).UnixMilli(),
		Days: 6, RawDays: 1, Lasting: 2, Pods: 3, PodLife: 12 * time.Hour, Interval: time.Minute,
	}
	require.NoError(t, h.Validate())
	require.Len(t, h.Periods(), 4, "the end of February, and three days of March")

	all := map[string][]chunk.Chunk{}
	for _, period := range h.Periods() {
		require.NoError(t, h.Bundles(period, func(body []byte) error {
			decoded, err := bundle.Decode(body, nil)
			for _, s := range decoded {
				all[s.Labels.String()] = append(all[s.Labels.String()], s.Chunks...)
			}
			return err
		}))
	}
	require.Len(t, all, h.Series())

	interval := h.Interval.Milliseconds()
	for name, chunks := range all {
		var times []int64
		var values []float64
		for _, c := range chunks {
			var err error
			times, values, err = chunk.Decode(times, values, c)
			require.NoError(t, err)
		}
		last := len(times) - 1
		require.Equal(t, int64(last)*interval, times[last]-times[0], name)

		if times[last]+interval < h.End {
			require.Len(t, times, int(h.PodLife/h.Interval), name)
			require.True(t, value.IsStaleNaN(values[last]), name)
		}
		if strings.Contains(name, "_total") {
			require.True(t, slices.IsSorted(values[:last]), name)
		}

		downsampled, err := chunk.Downsample(nil, chunks, (5 * time.Minute).Milliseconds())
		require.NoError(t, err)
		require.Equal(t, chunk.Windows, downsampled[0].Enc, name)
	}
}

func TestSamplesDoNotDependOnRetention(t *testing.T) {
	valuesWith := func(rawDays int) map[string][]float64 {
		h := History{
			End:  time.Date(2026, time.March, 4, 0, 0, 0, 0, time.UTC).UnixMilli(),
			Days: 6, RawDays: rawDays, Lasting: 2, Pods: 3, PodLife: day, Interval: time.Hour,
		}
		all := map[string][]float64{}
		for _, period := range h.Periods() {
			for _, s := range h.sources(period) {
				h.samples(s, period, chunkSamples, func(_ []int64, values []float64) {
					name := s.Labels.String()
					all[name] = slices.DeleteFunc(append(all[name], values...), value.IsStaleNaN)
				})
			}
		}
		require.Len(t, all, h.Series())
		return all
	}
	require.Equal(t, valuesWith(7), valuesWith(1))
}
