package push_test

import (
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	. "github.com/barograph-db/barograph/ingest/push"
)

func TestGroupKeepsNoInvalidHistogram(t *testing.T) {
	native := func(threshold float64, buckets int) *dto.Histogram {
		return &dto.Histogram{
			SampleCountFloat: new(float64(buckets)), ZeroThreshold: &threshold,
			PositiveSpan: []*dto.BucketSpan{{Offset: new(int32(0)), Length: new(uint32(buckets))}}, PositiveCount: slices.Repeat([]float64{1}, buckets),
		}
	}
	format := expfmt.NewFormat(expfmt.TypeProtoDelim)
	var body strings.Builder
	for name, h := range map[string]*dto.Histogram{"fine": native(-1, 1), "odd": native(math.NaN(), 1), "wide": native(0, 10_001)} {
		family := &dto.MetricFamily{Name: &name, Type: dto.MetricType_HISTOGRAM.Enum(), Metric: []*dto.Metric{{Histogram: h}}}
		require.NoError(t, expfmt.NewEncoder(&body, format).Encode(family))
	}

	inWorld(t, Settings{}, func(w *world) {
		for range 2 {
			code, text := w.ask(http.MethodPut, "/metrics/job/j", body.String(), "Content-Type", string(format))
			require.Equal(t, http.StatusBadRequest, code)
			require.Contains(t, text, ingest.BadHistogram.ID())
			require.Contains(t, text, ingest.HistogramTooLarge.ID())
			w.after(5 * time.Minute)
		}

		w.mu.Lock()
		defer w.mu.Unlock()
		require.Len(t, w.natives, 1)
		require.Greater(t, len(w.natives[`{__name__="fine", job="j"}`]), 2, "the valid one is repeated")
	})
}
