package chunk

import (
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestRowWithWidths(t *testing.T) {
	chunks := []Chunk{
		{Enc: Thinned, WindowMinutes: 60, Samples: 1, MinT: 1, MaxT: 1, Data: []byte{0, 0}},
		{Enc: Thinned, Samples: 1, MinT: 2, MaxT: 2, Data: []byte{0, 0}},
	}
	row, err := AppendRowWithWidths(nil, chunks, nil)
	require.NoError(t, err)
	require.Equal(t, []byte{rowVersion, otherEncoding | withWidth, byte(Thinned), 60, 1, 2, 0, 2, 0, 0, toTheEnd, 1, 2, 0, 0, 0}, row)
	got, err := DecodeRow(nil, row, nil)
	require.NoError(t, err)
	require.Equal(t, chunks, got)

	plain, err := AppendRow(nil, chunks, nil)
	require.NoError(t, err)
	require.Len(t, plain, len(row)-1, "other nodes get rows without widths")

	for name, start := range map[string][]byte{
		"another encoding": {byte(Packed), 60}, "no width": {byte(Thinned), 0}, "more than a day": {byte(Thinned), 0xa1, 0x0b},
	} {
		_, err := DecodeRow(nil, append(append(row[:2:2], start...), row[4:]...), nil)
		require.ErrorIs(t, err, ErrCorrupt, name)
	}
	_, err = DecodeRow(nil, row[:3], nil)
	require.ErrorIs(t, err, ErrCorrupt)
}

func TestResetWithBucketBeyondItsBounds(t *testing.T) {
	sample := func(offset int32, bounds ...float64) series.Sample {
		return series.Sample{FH: &histogram.FloatHistogram{
			Schema: histogram.CustomBucketsSchema, CustomValues: bounds, Count: 1,
			PositiveSpans: []histogram.Span{{Offset: offset, Length: 1}}, PositiveBuckets: []float64{1},
		}}
	}
	require.True(t, isReset(sample(16, 1, 2), sample(0, 1, 3)))
	require.True(t, isReset(sample(0, 1, 3), sample(16, 1, 2)))
	require.False(t, isReset(sample(0, 1, 3), sample(0, 1, 3)))
}
