package scrapereference

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery"
	_ "github.com/prometheus/prometheus/discovery/file"
	_ "github.com/prometheus/prometheus/discovery/http"
	"github.com/prometheus/prometheus/scrape"
	"github.com/prometheus/prometheus/util/logging"
	"github.com/stretchr/testify/require"
)

// peer is Prometheus' service discovery and scraper, connected as in Prometheus.
type peer struct {
	recorder  *recorder
	scraping  *scrape.Manager
	discovery *discovery.Manager
	file      string
}

func startPeer(t *testing.T, file string) *peer {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	reg := prometheus.NewRegistry()
	ctx, cancel := context.WithCancel(context.Background())
	sdMetrics, err := discovery.CreateAndRegisterSDMetrics(reg)
	require.NoError(t, err)
	p := &peer{recorder: newRecorder(), file: file}
	p.discovery = discovery.NewManager(ctx, logger, reg, sdMetrics, discovery.Updatert(50*time.Millisecond))
	require.NotNil(t, p.discovery)
	p.scraping, err = scrape.NewManager(&scrape.Options{DiscoveryReloadInterval: model.Duration(50 * time.Millisecond)},
		logger, logging.NewJSONFileLogger, nil, p.recorder, reg)
	require.NoError(t, err)
	p.reload(t)
	var running sync.WaitGroup
	running.Go(func() { _ = p.discovery.Run() }) // It returns the error of its context.
	running.Go(func() { _ = p.scraping.Run(p.discovery.SyncCh()) })
	t.Cleanup(func() {
		p.scraping.Stop()
		cancel()
		running.Wait()
	})
	return p
}

// reload reads the configuration again, as Prometheus does.
func (p *peer) reload(t *testing.T) {
	t.Helper()
	c, err := config.LoadFile(p.file, false, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.NoError(t, p.scraping.ApplyConfig(c))
	jobs, err := c.GetScrapeConfigs()
	require.NoError(t, err)
	found := map[string]discovery.Configs{}
	for _, job := range jobs {
		found[job.JobName] = job.ServiceDiscoveryConfigs
	}
	require.NoError(t, p.discovery.ApplyConfig(found))
}

// write puts a configuration into a file.
func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}
