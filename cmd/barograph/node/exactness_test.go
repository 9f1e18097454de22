package node

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The workers of a StatsD receiver each send a point with the same labels and time.
func TestDeltasOfWorkersAreAddedUp(t *testing.T) {
	testenv.Slow(t)
	inBothModes(t, "barograph: {"+quiet+"}", func(t *testing.T, r *running) {
		const workers, ordersOfEach = 4, 25
		end := time.Now().Add(-time.Second)
		point := fmt.Sprintf(`{"startTimeUnixNano": "%d", "timeUnixNano": "%d", "asDouble": %d}`, end.Add(-time.Minute).UnixNano(), end.UnixNano(), ordersOfEach)
		body := fmt.Sprintf(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "orders",
			"sum": {"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [%s]}}]}]}]}`, strings.Join(slices.Repeat([]string{point}, workers), ","))

		for range 2 { // A retry adds nothing.
			resp, text := r.do(http.MethodPost, "/otlp/v1/metrics", body, "Content-Type", "application/json")
			require.Equal(t, http.StatusOK, resp.StatusCode, text)
			require.Equal(t, []float64{workers * ordersOfEach}, slices.Collect(maps.Values(r.values(`{__name__=~"orders.*"}[5m]`))))
		}
	})
}

// Prometheus' result of such a subquery depends on where the query starts, so cached steps of a shorter query must not be reused.
func TestSubqueryWithOffsetAndAtIsNotPiecedTogether(t *testing.T) {
	testenv.Slow(t)
	inBothModes(t, "barograph: {"+quiet+"}", func(t *testing.T, r *running) {
		const hours, step = 48, 90 * time.Minute
		first := time.Now().Truncate(3 * time.Hour).Add(-(hours + 24) * time.Hour)
		var samples strings.Builder
		for hour := range hours {
			fmt.Fprintf(&samples, "level %d %d\n", hour, first.Add(time.Duration(hour)*time.Hour).UnixMilli())
		}
		resp, text := r.do(http.MethodPost, "/api/v1/import/prometheus", samples.String())
		require.Equal(t, http.StatusOK, resp.StatusCode, text)

		at := first.Add(12 * time.Hour)
		query := fmt.Sprintf("min_over_time((vector(0) + sum(level @ %d))[2h:1h] offset -1h)", at.Unix())
		steps := func(n time.Duration, params string) map[int64]float64 {
			_, text := r.do(http.MethodGet, fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=%g%s",
				url.QueryEscape(query), at.Add(step).Unix(), at.Add(n*step).Unix(), step.Seconds(), params), "")
			return samplesOf(t, text)
		}
		require.Len(t, steps(3, ""), 3)
		want := steps(12, "&pushdown=0")
		require.Len(t, want, 12)
		require.Equal(t, want, steps(12, ""))
	})
}
