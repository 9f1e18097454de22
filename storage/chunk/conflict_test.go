package chunk

import (
	"math"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestComparisonCountsConflicts(t *testing.T) {
	observed := func(sum float64, low, high int64) *histogram.Histogram {
		return &histogram.Histogram{
			Count: uint64(low + high), Sum: sum, PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []int64{low, high - low},
		}
	}
	for name, c := range map[string]struct {
		theirs, ours      series.Sample
		stored, conflicts int64
	}{
		"a repeat":                {theirs: series.Sample{V: 5}, ours: series.Sample{V: 5}},
		"a smaller value":         {theirs: series.Sample{V: 5}, ours: series.Sample{V: 500}, conflicts: 1},
		"a greater value":         {theirs: series.Sample{V: 500}, ours: series.Sample{V: 5}, stored: 1},
		"rounding":                {theirs: series.Sample{V: 5}, ours: series.Sample{V: math.Nextafter(5, 6)}},
		"large whole numbers":     {theirs: series.Sample{V: 1e12}, ours: series.Sample{V: 1e12 + 1}, conflicts: 1},
		"infinity":                {theirs: series.Sample{V: 5}, ours: series.Sample{V: math.Inf(1)}, conflicts: 1},
		"NaN":                     {theirs: series.Sample{V: 5}, ours: series.Sample{V: math.NaN()}, conflicts: 1},
		"a start timestamp":       {theirs: series.Sample{V: 5}, ours: series.Sample{V: 5, ST: 1}},
		"a stale marker":          {theirs: series.Sample{V: math.Float64frombits(value.StaleNaN)}, ours: series.Sample{V: 5}},
		"a float for a histogram": {theirs: series.Sample{V: 5}, ours: series.Sample{H: observed(5, 1, 2)}, conflicts: 1},
		"counts as floats":        {theirs: series.Sample{H: observed(5, 1, 2)}, ours: series.Sample{FH: observed(5, 1, 2).ToFloat(nil)}},
		"other buckets":           {theirs: series.Sample{H: observed(5, 1, 2)}, ours: series.Sample{FH: observed(5, 2, 1).ToFloat(nil)}, conflicts: 1},
	} {
		encode := func(s series.Sample) []Chunk {
			s.T = 1000
			chunks, err := FromSamples([]series.Sample{s})
			require.NoError(t, err)
			return chunks
		}

		m := Comparison{Mint: math.MinInt64, Maxt: math.MaxInt64}
		missing, err := m.Missing(encode(c.theirs), encode(c.ours))
		require.NoError(t, err)
		require.Equal(t, c.stored, CountSamples(missing), name)
		require.Equal(t, LeftOut{Conflicts: c.conflicts}, m.LeftOut, name)
	}
}
