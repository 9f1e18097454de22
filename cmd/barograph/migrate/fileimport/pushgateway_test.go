package fileimport

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"
)

// The schema and the index of a native bucket follow from its bounds.
func TestNativeBucketsFromBounds(t *testing.T) {
	for schema := histogram.ExponentialSchemaMin; schema <= histogram.ExponentialSchemaMax; schema++ {
		last := int32(math.Ldexp(1024, int(schema))) // It ends at the largest float, and the next one at infinity.
		spans := []histogram.Span{{Offset: -20, Length: 1}, {Offset: 19, Length: 2}, {Offset: last - 2, Length: 2}}
		counts := []float64{1, 2, 3, 4, 5}
		want := &histogram.FloatHistogram{Schema: schema, PositiveSpans: spans, PositiveBuckets: counts, NegativeSpans: spans, NegativeBuckets: counts}
		var buckets [][]any
		for it := want.AllBucketIterator(); it.Next(); {
			buckets = append(buckets, []any{0, fmt.Sprint(it.At().Lower), fmt.Sprint(it.At().Upper), fmt.Sprint(it.At().Count)})
		}
		text, err := json.Marshal(buckets)
		require.NoError(t, err)
		h, err := (&pushedMetric{Count: "30", Sum: "0", Buckets: text}).histogram()
		require.NoError(t, err)
		require.Equal(t, schema, h.GetSchema())
		for i, s := range spans {
			require.Equal(t, s, histogram.Span{Offset: h.GetPositiveSpan()[i].GetOffset(), Length: h.GetPositiveSpan()[i].GetLength()})
			require.Equal(t, s, histogram.Span{Offset: h.GetNegativeSpan()[i].GetOffset(), Length: h.GetNegativeSpan()[i].GetLength()})
		}
		require.Equal(t, []int64{1, 1, 1, 1, 1}, h.GetPositiveDelta())
	}
	for _, bad := range []string{`[[0,"1","3","1"]]`, `[[0,"-1","2","1"]]`, `[[0,"2","1","1"]]`, `[[0,"NaN","NaN","1"]]`, `[[0,"1"]]`, `[[0,1,2,3]]`, `[[0,"1","1e300","1"]]`, `7`} {
		_, err := (&pushedMetric{Count: "1", Sum: "0", Buckets: json.RawMessage(bad)}).histogram()
		require.Error(t, err, bad)
	}
}
