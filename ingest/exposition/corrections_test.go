//go:build !race

package exposition

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
)

func TestTimestampsOfConvertedHistograms(t *testing.T) {
	classic := func(queue, at string) string {
		return strings.NewReplacer("QUEUE", queue, "AT", at).Replace(`wait_bucket{queue="QUEUE",le="1"} 1AT
wait_bucket{queue="QUEUE",le="+Inf"} 2AT
wait_sum{queue="QUEUE"} 3AT
wait_count{queue="QUEUE"} 2AT
`)
	}
	for contentType, unit := range map[string]string{text0: "000", open1: ""} {
		body := "# TYPE wait histogram\n" + classic("a", " 60"+unit) + classic("b", "") + classic("c", " 120"+unit) + classic("d", " 180"+unit) +
			"# TYPE other gauge\nother 1 240" + unit + "\n# EOF\n"
		for _, keepsClassic := range []bool{false, true} {
			for _, readsStarts := range []bool{false, true} {
				samples, err := newReader(Rules{Parser: textparse.ParserOptions{
					ConvertClassicHistogramsToNHCB: true, KeepClassicOnClassicAndNativeHistograms: keepsClassic, OpenMetricsSkipSTSeries: readsStarts,
				}}).Read([]byte(body), contentType)
				require.NoError(t, err)

				var got []string
				for _, h := range samples.Histograms {
					got = append(got, fmt.Sprintf("%s@%d", h.Series.Labels().Get("queue"), h.Time))
				}
				require.Equal(t, []string{"a@60000", "b@0", "c@120000", "d@180000"}, got, contentType)
				require.EqualValues(t, 240_000, samples.Times[len(samples.Times)-1])
			}
		}
	}
}

func TestFloatHistogramOfZeros(t *testing.T) {
	var body bytes.Buffer
	for _, family := range []*dto.MetricFamily{
		{Name: new("before"), Type: dto.MetricType_GAUGE.Enum(), Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: new(1.0)}}}},
		{Name: new("zeros"), Type: dto.MetricType_HISTOGRAM.Enum(), Metric: []*dto.Metric{{
			Histogram: &dto.Histogram{SampleCountFloat: new(2.5), Schema: new(int32(3)), ZeroCountFloat: new(2.5)},
		}}},
		{Name: new("after"), Type: dto.MetricType_GAUGE.Enum(), Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: new(2.0)}}}},
	} {
		_, err := protodelim.MarshalTo(&body, family)
		require.NoError(t, err)
	}

	// With the conversion, Prometheus' parser reads the body.
	for _, converts := range []bool{false, true} {
		samples, err := newReader(Rules{Parser: textparse.ParserOptions{ConvertClassicHistogramsToNHCB: converts}}).Read(body.Bytes(), proto1)
		require.NoError(t, err)
		require.Equal(t, []float64{1, 2}, samples.Values)
		require.Len(t, samples.Histograms, 1)
		require.Equal(t, "{{schema:3 count:2.5 z_bucket:2.5}}", samples.Histograms[0].FH.TestExpression())
	}
}
