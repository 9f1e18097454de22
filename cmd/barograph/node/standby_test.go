package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestCopy has a node follow another one.
func TestCopy(t *testing.T) {
	region := startRegion(t, "shanghai", "barograph: {"+quiet+"}", func(c *Config) { c.Web.EnableAdminAPI = true })
	write := func(r *running, text string) *http.Response {
		resp, _ := r.do(http.MethodPost, "/api/v1/import/prometheus", text)
		return resp
	}
	now := time.Now().UnixMilli()
	old := now - (3 * time.Hour).Milliseconds()
	require.Equal(t, http.StatusOK, write(region, fmt.Sprintf("m{job=\"a\"} 1 %d\nm{job=\"a\"} 2 %d\n", old, now)).StatusCode)

	follow := fmt.Sprintf("barograph: {follow: {urls: ['http://127.0.0.1:1', '%s/'], every: 1s}}", region.url)
	bad := startRegion(t, "beijing", follow)
	cfg := testConfig(t, follow)
	cfg.Cluster.Region, cfg.Web.EnableAdminAPI = "shanghai", true
	backup := start(t, cfg)
	value := func(expr string) string {
		_, text := backup.do(http.MethodGet, "/api/v1/query?query="+expr, "")
		return text
	}
	has := func(expr, want string) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(value(expr), want) }, patience, 10*time.Millisecond, expr)
	}
	has("m", `{"metric":{"__name__":"m","job":"a"},"value"`)
	has("count_over_time(m[4h])", `"2"]`)
	require.Equal(t, http.StatusOK, write(region, fmt.Sprintf("m{job=\"a\"} 3 %d\nm{job=\"b\"} 7 %d\n", old+1, now+1)).StatusCode)
	has("count_over_time(m{job=\"a\"}[4h])", `"3"]`)
	has("m{job=\"b\"}", `"7"]`)

	for _, path := range []string{"/api/v1/write", "/api/v1/import/prometheus", "/metrics/job/x", "/config/v1/rules/a", "/api/v1/otlp/v1/metrics", "/api/v1/admin/tsdb/delete_series?match[]=m"} {
		resp, text := backup.do(http.MethodPost, path, "m 1\n")
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, path)
		require.Contains(t, text, "err-barograph-copy")
	}
	require.NotContains(t, value("up"), "value", "a copy stores no metrics of its own")
	resp, text := backup.do(http.MethodPost, "/api/v1/region/follow", "x")
	require.Equal(t, http.StatusConflict, resp.StatusCode, text)
	metric := func(r *running, name string) string {
		_, text := r.do(http.MethodGet, "/metrics", "")
		_, rest, _ := strings.Cut(text, "\n"+name+" ")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	require.Regexp(t, `^[0-9.e-]+$`, metric(backup, "barograph_follow_lag_seconds"))
	require.Eventually(t, func() bool { return metric(backup, "barograph_follow_owed_seconds") == "0" }, patience, 10*time.Millisecond)
	require.Equal(t, "NaN", metric(bad, "barograph_follow_lag_seconds"), "its name is not that of the region")

	resp, text = region.do(http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=m{job=\"b\"}", "")
	require.Equal(t, http.StatusNoContent, resp.StatusCode, text)
	require.Eventually(t, func() bool { return !strings.Contains(value("m{job=\"b\"}"), `"7"]`) }, patience, 10*time.Millisecond)
	has("count_over_time(m{job=\"a\"}[4h])", `"3"]`)
}
