package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestFailedSyncSendsAnAlarmBeforeTheExit(t *testing.T) {
	var notification atomic.Value
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		notification.Store(string(body))
	}))
	defer receiver.Close()

	cfg := testConfig(t, "barograph: {self_scrape: {enabled: false}}")
	cfg.AlertmanagerFile = filepath.Join(t.TempDir(), "alertmanager.yml")
	routes := "route: {receiver: hook}\nreceivers: [{name: hook, webhook_configs: [{url: '" + receiver.URL + "'}]}]\n"
	require.NoError(t, os.WriteFile(cfg.AlertmanagerFile, []byte(routes), 0o600))
	var failing atomic.Bool
	cfg.disk = errorfs.Wrap(cfg.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "/wal/") {
			return syscall.EIO
		}
		return nil
	}))
	ended := make(chan struct{})
	cfg.stopped = func(*Node) { close(ended) }
	r := start(t, cfg)

	failing.Store(true)
	response, _ := r.do(http.MethodPost, "/api/v1/import/prometheus", "x 1\n")
	require.Equal(t, http.StatusServiceUnavailable, response.StatusCode)
	require.Contains(t, notification.Load(), `"id":"log-failed"`)

	<-ended
	require.ErrorContains(t, r.stop(), syscall.EIO.Error())
	r.stop = func() error { return nil }
}

func TestFullStandaloneNodeStaysReady(t *testing.T) {
	testenv.Slow(t)
	var full atomic.Bool
	cfg := testConfig(t, "")
	cfg.disk = simDisk{vfs.Default, &full}
	r := start(t, cfg)

	full.Store(true)
	require.Eventually(t, func() bool { return r.node.fitness.Own() == fitness.Full }, patience, 10*time.Millisecond)
	require.Equal(t, http.StatusOK, r.status(http.MethodGet, "/-/ready"))
}

func TestDiskStallTimeoutFlag(t *testing.T) {
	cfg := testConfig(t, "")
	require.NoError(t, cfg.Cluster.DiskStallTimeout.Set("5s"))
	_, err := New(cfg)
	require.EqualError(t, err, "--cluster.disk-stall-timeout=5s: must be at least 20s, or 0 to disable the exit")

	require.NoError(t, cfg.Cluster.DiskStallTimeout.Set("0"))
	require.NoError(t, start(t, cfg).stop())
}
