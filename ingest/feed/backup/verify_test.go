package backup

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/feed/backup/archive"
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
