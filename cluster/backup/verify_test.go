package backup

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestVerifyingTheObjectsOfAPartitionReadsItOnce(t *testing.T) {
	const seriesPerObject = 16
	sample, _ := chunk.EncodeFloats(nil, []int64{1}, []float64{1})
	var partition []chunk.Series
	for i := range series.Fingerprint(perPart) {
		partition = append(partition, chunk.Series{Fingerprint: i << (64 - series.PrefixBits), Chunks: []chunk.Chunk{sample}})
	}

	reads := 0
	c := copier{metrics: newMetrics(nil, nil), census: newCensus(nil)}
	c.read = func(_ context.Context, shards *series.ShardSet, _, _ int64) (chunk.SeriesSet, *series.ShardSet, error) {
		found := slices.DeleteFunc(slices.Clone(partition), func(s chunk.Series) bool { return !shards.Has(s.Fingerprint) })
		reads += len(found)
		return chunk.SetOf(found), nil, nil
	}

	for object := range slices.Chunk(partition, seriesPerObject) {
		lacking, err := c.lacking(t.Context(), object, archive.Range(series.MonthOf(1)))
		require.NoError(t, err)
		require.Zero(t, lacking)
	}
	require.Equal(t, len(partition), reads)
}

func TestStaleMarkerOfDeltasIsNoLoss(t *testing.T) {
	deltas := series.FromStrings("__name__", "wait", series.TemporalityLabel, series.Delta)
	marker := &histogram.Histogram{Sum: math.Float64frombits(value.StaleNaN)}

	for name, c := range map[string]struct {
		labels series.Labels
		saved  *histogram.Histogram
		isLost bool
	}{
		"a marker of deltas, which downsampling drops": {labels: deltas, saved: marker},
		"a delta":                  {labels: deltas, saved: &histogram.Histogram{Count: 1, ZeroCount: 1}, isLost: true},
		"a marker of another kind": {labels: series.FromStrings("__name__", "wait"), saved: marker, isLost: true},
	} {
		t.Run(name, func(t *testing.T) {
			chunks, err := chunk.FromSamples([]series.Sample{{T: 1, H: c.saved}})
			require.NoError(t, err)
			empty := copier{metrics: newMetrics(nil, nil), census: newCensus(nil)}
			empty.read = func(context.Context, *series.ShardSet, int64, int64) (chunk.SeriesSet, *series.ShardSet, error) {
				return chunk.SetOf(nil), nil, nil
			}

			saved := []chunk.Series{{Fingerprint: c.labels.Fingerprint(), Labels: c.labels, Chunks: chunks}}
			lacking, err := empty.lacking(t.Context(), saved, archive.Range(series.MonthOf(1)))
			require.NoError(t, err)
			require.Equal(t, c.isLost, !lacking.Empty())
		})
	}
}
