package api_test

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStepWithAFraction(t *testing.T) {
	resp := serve(t, fixture(t), nil).get(t, "/api/v1/query_range?query=1&start=1000&end=1003&step=1.001")
	require.Contains(t, resp.body, `"values":[[1000,"1"],[1001.001,"1"],[1002.002,"1"]]`)
}

func TestTinyAndHugeDurations(t *testing.T) {
	const (
		shortRange = "a range must be at least 1ms"
		shortStep  = "the step of a subquery must be at least 1ms"
		noSeries   = `"result":[]`
	)
	s := serve(t, fixture(t), nil)
	for _, tc := range []struct {
		expr   string
		status int
		text   string
	}{
		{"rate(requests_total[0.0005])", http.StatusBadRequest, shortRange},
		{"max_over_time(requests_total[0.0005:1s])", http.StatusBadRequest, shortRange},
		{"max_over_time(requests_total[1s:0.0005])", http.StatusBadRequest, shortStep},
		{"max_over_time(requests_total[1s:(1ms / 2)])", http.StatusBadRequest, shortStep},
		{"count_over_time(requests_total[1ms:1ms])", http.StatusOK, `[60,"1"]`},
		{"count_over_time(requests_total[290y])", http.StatusOK, `[60,"3"]`},
		{"rate(requests_total[290y] offset 290y)", http.StatusOK, noSeries},
		{"requests_total @ 9e15 offset -290y", http.StatusOK, noSeries},
	} {
		resp := s.get(t, "/api/v1/query?time=60&query="+url.QueryEscape(tc.expr))
		require.Equal(t, tc.status, resp.StatusCode, "%s: %s", tc.expr, resp.body)
		require.Contains(t, resp.body, tc.text, tc.expr)
	}
}
