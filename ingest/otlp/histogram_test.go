//go:build !race

package otlp

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
)

func TestZeroThreshold(t *testing.T) {
	const (
		ownBucket     = "{count:10, sum:4, [-0.25,0.25]:8, (1,2]:2}"
		defaultBucket = "{count:10, sum:4, [-1e-128,1e-128]:8, (1,2]:2}"
	)
	for _, c := range []struct {
		name, threshold string
		temporality     temporality
		want            string // empty if the data point is rejected
	}{
		{name: "cumulative", threshold: "0.25", temporality: cumulative, want: ownBucket},
		{name: "delta", threshold: "0.25", temporality: delta, want: ownBucket},
		{name: "none", threshold: "0", temporality: cumulative, want: defaultBucket},
		{name: "negative", threshold: "-1", temporality: cumulative, want: "{count:10, sum:4, [-0,0]:8, (1,2]:2}"},
		{name: "not a number", threshold: `"NaN"`, temporality: cumulative},
		{name: "infinite", threshold: `"Infinity"`, temporality: cumulative, want: "{count:10, sum:4, [-Inf,+Inf]:8, (1,2]:2}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t, limit.Options{})
			w := n.export(fmt.Sprintf(`{"name": "wait", "exponentialHistogram": {"aggregationTemporality": %d, "dataPoints": [
				{%s, "count": 10, "sum": 4, "zeroCount": 8, "zeroThreshold": %s, "positive": {"bucketCounts": [2]}}]}}`, c.temporality, now(), c.threshold))
			if c.want == "" {
				require.Contains(t, w.Body.String(), ingest.BadHistogram.ID())
				require.Empty(t, n.samples)
				return
			}
			require.Equal(t, http.StatusOK, w.Code, w.Body)
			require.Len(t, n.names, 1)
			require.Equal(t, []string{c.want}, n.samples[n.names[0]])
		})
	}
}

// JSON is converted with our own field numbers, so this has those of the specification.
func TestZeroThresholdInProtobuf(t *testing.T) {
	const timeField, countField, zeroCountField, zeroThresholdField, exponentialField = 3, 4, 7, 14, 10
	point := nested(1, fixed(timeField, uint64(time.Now().UnixNano())), fixed(countField, 8), fixed(zeroCountField, 8),
		fixed(zeroThresholdField, math.Float64bits(0.25)))
	metric := nested(2, nested(1, []byte("wait")), nested(exponentialField, point, number(2, uint64(cumulative))))

	n := newNode(t, limit.Options{})
	n.post(string(nested(1, nested(2, metric))), "Content-Type", "application/x-protobuf")
	require.Equal(t, []string{`{__name__="wait"} {count:8, sum:NaN, [-0.25,0.25]:8}`}, n.text())
}

// A sum is left out if observations may be negative. It is then unknown, unless there are none.
func TestMissingSum(t *testing.T) {
	for name, c := range map[string]struct{ metric, want string }{
		"exponential":     {`"exponentialHistogram": {"dataPoints": [{%s, "count": 2, "positive": {"bucketCounts": [2]}}]`, "{count:2, sum:NaN, (1,2]:2}"},
		"a sum of zero":   {`"exponentialHistogram": {"dataPoints": [{%s, "count": 2, "sum": 0, "positive": {"bucketCounts": [2]}}]`, "{count:2, sum:0, (1,2]:2}"},
		"no observations": {`"exponentialHistogram": {"dataPoints": [{%s}]`, "{count:0, sum:0}"},
		"custom buckets":  {`"histogram": {"dataPoints": [{%s, "count": 2, "bucketCounts": [0, 2], "explicitBounds": [1]}]`, "{count:2, sum:NaN, (1,+Inf]:2}"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, limit.Options{})
			n.handler.Set(Settings{ConvertHistogramsToNHCB: true})
			w := n.export(`{"name": "drift", ` + fmt.Sprintf(c.metric, now()) + `, "aggregationTemporality": 2}}`)
			require.Equal(t, "{}", w.Body.String())
			require.Equal(t, []string{`{__name__="drift", job="shop"} ` + c.want}, n.text())
		})
	}
}
