package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestPromote has a copy take the place of its region, whose alerts go on, and become a copy again.
func TestPromote(t *testing.T) {
	testenv.Slow(t)
	region := startRegion(t, "shanghai", "barograph: {"+quiet+"}")
	now := time.Now().Add(-30 * time.Second) // Rules look 8 seconds back, so that they need not wait for samples.
	text := fmt.Sprintf("m 1 %d\nALERTS_FOR_STATE{alertname=\"Long\"} %d %d\n", now.UnixMilli(), now.Add(-time.Hour).Unix(), now.UnixMilli())
	resp, _ := region.do(http.MethodPost, "/api/v1/import/prometheus", text)
	require.Equal(t, http.StatusOK, resp.StatusCode)

	rules := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(rules, []byte("groups: [{name: g, interval: 1s, query_offset: 8s, rules: [{alert: Long, expr: m > 0, for: 59m}, {alert: New, expr: m > 0, for: 59m}]}]"), 0o600))
	cfg := testConfig(t, fmt.Sprintf("rule_files: [%s]\nbarograph: {%s, follow: {urls: ['%s'], every: 1s}}", rules, quiet, region.url))
	cfg.Cluster.Region, cfg.Web.EnableAdminAPI = "shanghai", true
	require.NoError(t, cfg.Rules.Grace.Set("1s")) // There are no senders to wait for.
	cfg.Rules.GraceGiven = true

	ctx, stop := context.WithCancel(t.Context())
	var done chan error
	var url string
	begin := func() {
		n, err := New(cfg)
		require.NoError(t, err)
		done, url = make(chan error, 1), "http://"+n.Addresses()[0].String()
		go func() { done <- n.Run(ctx) }()
		require.Eventually(t, n.Ready, patience, time.Millisecond)
	}
	ask := func(method, path, body string) (int, string) {
		req, err := http.NewRequest(method, url+path, strings.NewReader(body))
		require.NoError(t, err)
		resp, err := region.client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(text)
	}
	begin()
	require.Eventually(t, func() bool {
		_, text := ask(http.MethodGet, "/api/v1/query?query=m", "")
		return strings.Contains(text, `"value"`)
	}, patience, 10*time.Millisecond)
	const write = "/api/v1/import/prometheus"
	status, _ := ask(http.MethodPost, write, "m 2\n")
	require.Equal(t, http.StatusServiceUnavailable, status)

	require.Eventually(t, func() bool { // It refuses until the nodes have agreed that it has samples.
		status, _ = ask(http.MethodPost, "/api/v1/cluster/promote", "")
		return status == http.StatusOK
	}, patience, 10*time.Millisecond)
	require.ErrorIs(t, <-done, ErrRestart)
	require.FileExists(t, filepath.Join(cfg.Storage.Path, "role.json"))
	for range 2 { // It remembers.
		begin()
		status, text = ask(http.MethodPost, write, "m 2\n")
		require.Equal(t, http.StatusOK, status, text)
		require.Eventually(t, func() bool {
			_, text = ask(http.MethodGet, "/api/v1/alerts", "")
			return strings.Count(text, `"alertname"`) == 2
		}, patience, 10*time.Millisecond)
		require.Contains(t, text, `"alertname":"Long"},"annotations":{},"state":"firing"`)
		require.Contains(t, text, `"alertname":"New"},"annotations":{},"state":"pending"`)
		stop()
		require.NoError(t, <-done)
		ctx, stop = context.WithCancel(t.Context())
	}
	defer stop()
	begin()
	status, text = ask(http.MethodPost, "/api/v1/cluster/demote", "")
	require.Equal(t, http.StatusOK, status, text)
	require.ErrorIs(t, <-done, ErrRestart)
	begin()
	status, _ = ask(http.MethodPost, write, "m 2\n")
	require.Equal(t, http.StatusServiceUnavailable, status)
	stop()
	require.NoError(t, <-done)

	region.client.CloseIdleConnections()
	status, text = func() (int, string) {
		resp, text := region.do(http.MethodPost, "/api/v1/cluster/promote", "")
		return resp.StatusCode, text
	}()
	require.Equal(t, http.StatusForbidden, status, text)
}
