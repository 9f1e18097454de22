package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// savedGroups has the format of a Pushgateway's /api/v1/metrics.
const savedGroups = `{"status": "success", "data": [{
	"labels": {"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""},
	"last_push_successful": false,
	"push_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000000001234e+09"}]},
	"push_failure_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000001e+09"}]},
	"native": {"type": "HISTOGRAM", "metrics": [
		{"labels": {"kind": "integer"}, "count": "6", "sum": "3", "buckets": [
			[1, "-2", "-1.414213562373095", "1"], [3, "-0.001", "0.001", "2"], [0, "1", "1.414213562373095", "1"], [0, "2.82842712474619", "4", "2"]]},
		{"labels": {"kind": "float"}, "count": "1.5", "sum": "3", "buckets": [[0, "1", "4", "1.5"]]},
		{"labels": {"kind": "empty"}, "count": "0", "sum": "0", "buckets": []}]},
	"classic": {"type": "HISTOGRAM", "metrics": [{"count": "2.5", "sum": "3", "buckets": {"1": "0.5", "+Inf": "2.5"}}]}
}]}`

// Groups arrive with their labels, push times and native histograms, and survive the way from one node to another.
func TestImportGroups(t *testing.T) {
	move := func(groups string) (saved string) {
		file, port := filepath.Join(t.TempDir(), "groups.json"), loopback.Address()
		require.NoError(t, os.WriteFile(file, []byte(groups), 0o600))
		p := serving(t, t.TempDir(), "--push.listen-address="+port)
		code, out, errOut := do("import", "--url="+p.url, file)
		require.Zero(t, code, errOut)
		require.Equal(t, "pushed 1 groups\n", out)
		return (&process{client: p.client, url: "http://" + port}).get("/api/v1/metrics")
	}
	saved := move(savedGroups)
	require.JSONEq(t, saved, move(saved))

	var answer struct{ Data []map[string]json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(saved), &answer))
	got, err := groupOf(answer.Data[0])
	require.NoError(t, err)
	require.Equal(t, map[string]string{"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""}, got.labels)
	require.Equal(t, "1.700000000123e+09", got.times.Get("push_time_seconds"))
	require.Equal(t, "1.7000001e+09", got.times.Get("push_failure_time_seconds"))
	for _, want := range []string{
		`"last_push_successful":false`,
		`"buckets":[[1,"-2","-1.414213562373095","1"],[3,"-0.001","0.001","2"],[0,"1","1.414213562373095","1"],[0,"2.82842712474619","4","2"]]`,
		`"buckets":[[0,"1","4","1.5"]]`, `"buckets":[]`, `"buckets":{"+Inf":"2.5","1":"0.5"}`,
	} {
		require.Contains(t, saved, want)
	}
}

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
