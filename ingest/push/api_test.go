package push_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

// The API shows the buckets of native histograms, and /metrics has each series once if a histogram has both forms.
func TestNativeHistogramsAreShown(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		registry := prometheus.NewRegistry()
		for name, classic := range map[string][]float64{"native": nil, "both": {1}} {
			h := prometheus.NewHistogramVec(prometheus.HistogramOpts{
				Name: name, Buckets: classic, NativeHistogramBucketFactor: 2, NativeHistogramZeroThreshold: 0.25,
			}, []string{"l"})
			for _, v := range []float64{-3, -1, 0, 3, 3, 100} {
				h.WithLabelValues("v").Observe(v)
			}
			registry.MustRegister(h)
		}
		families, err := registry.Gather()
		require.NoError(t, err)
		var body bytes.Buffer
		for _, f := range families {
			require.NoError(t, expfmt.NewEncoder(&body, expfmt.NewFormat(expfmt.TypeProtoDelim)).Encode(f))
		}
		require.Equal(t, 200, w.push("PUT", "/metrics/job/j", body.String(), "Content-Type", protobufType))

		text, err := w.Part(t.Context(), JSONListing)
		require.NoError(t, err)
		var groups []struct {
			Native, Both struct{ Metrics json.RawMessage }
		}
		require.NoError(t, json.Unmarshal(text, &groups))
		const native = `"labels": {"instance": "", "job": "j", "l": "v"}, "count": "6", "sum": "102", "schema": 0, "zero_threshold": "0.25",
			"buckets": [[1, "-4", "-2", "1"], [1, "-1", "-0.5", "1"], [3, "-0.25", "0.25", "1"], [0, "2", "4", "2"], [0, "64", "128", "1"]]`
		require.JSONEq(t, `[{`+native+`}]`, string(groups[0].Native.Metrics))
		require.JSONEq(t, `[{`+native+`, "classic_buckets": {"1": "3", "+Inf": "6"}}]`, string(groups[0].Both.Metrics))

		text, err = w.Part(t.Context(), TextListing)
		require.NoError(t, err)
		for _, part := range []string{"both_count{", "both_sum{", "native_count{", "native_bucket{"} {
			require.Equal(t, 1, strings.Count(string(text), part), "%s in\n%s", part, text)
		}
	})
}

// A classic histogram that the scrape job stores with custom buckets is shown as it was pushed.
func TestCustomBucketsAreShown(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		w.See(target(t, "[{job_name: p, honor_labels: true, convert_classic_histograms_to_nhcb: true, static_configs: [{targets: ['p:9091']}]}]"))
		pushed := []string{
			`h_bucket{instance="",job="j",le="1.0"} 1`, `h_bucket{instance="",job="j",le="2.5"} 1`, `h_bucket{instance="",job="j",le="5.0"} 3`,
			`h_bucket{instance="",job="j",le="+Inf"} 6`, `h_sum{instance="",job="j"} 9`, `h_count{instance="",job="j"} 6`,
		}
		require.Equal(t, 200, w.push("PUT", "/metrics/job/j", "# TYPE h histogram\n"+strings.Join(pushed, "\n")+"\n"))
		require.Len(t, w.natives, 1)

		text, err := w.Part(t.Context(), TextListing)
		require.NoError(t, err)
		timestamp := fmt.Sprintf(" %d\n", w.begin.UnixMilli())
		require.Contains(t, string(text), strings.Join(pushed, timestamp)+timestamp)
	})
}

// A series that two groups have appears once in /metrics, and in both groups in the API.
func TestSeriesOfTwoGroupsIsShownOnce(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/backup", "files{disk=\"a\"} 100\n"))
		w.after(time.Second)
		require.Equal(t, 200, w.pushUnnoticed("/metrics/job/backup/disk/a", "files 105\n"))
		w.after(time.Second)
		text, err := w.Part(t.Context(), TextListing)
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), "files{"), string(text))
		require.Contains(t, string(text), `files{disk="a",instance="",job="backup"} 105 `)
		text, err = w.Part(t.Context(), JSONListing)
		require.NoError(t, err)
		require.Contains(t, string(text), `"value":"100"`)
		require.Contains(t, string(text), `"value":"105"`)
	})
}
