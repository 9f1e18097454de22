package discover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"
	yamlv2 "go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func parseConfig(t *testing.T, text string) discovery.Config {
	t.Helper()
	var configs discovery.Configs
	require.NoError(t, yamlv2.UnmarshalStrict([]byte(text), &configs))
	return configs[0]
}

func awaitFailures(t *testing.T, m *Metrics, count int) (failures []Failure) {
	t.Helper()
	require.Eventually(t, func() bool {
		failures = m.Failures()
		return len(failures) == count
	}, 2*time.Minute, 5*time.Millisecond)
	return failures
}

func TestFailureEndsWithFirstGoodRefresh(t *testing.T) {
	var allowed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !allowed.Load() {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, "[]")
	}))
	defer server.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m, updates := NewMetrics(nil), make(chan []*targetgroup.Group)
	go New(parseConfig(t, "http_sd_configs: [{refresh_interval: 1s, url: "+server.URL+"}]"), Options{Metrics: m}).Run(ctx, updates)

	require.Equal(t, "http", awaitFailures(t, m, 1)[0].Mechanism)
	allowed.Store(true)
	<-updates
	require.Empty(t, m.Failures())
}

func TestFailedStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := NewMetrics(nil)
		ctx, remove := context.WithCancel(t.Context())
		run := func(job string, failures int) {
			d := New(fails{times: &failures}, Options{Metrics: m, Jobs: func() []string { return []string{job} }})
			Run(ctx, d, func([]*targetgroup.Group) {})
		}
		go run("briefly", 2)
		go run("always", 1000)

		awaitFailures(t, m, 2)
		require.Equal(t, []Failure{{Job: "always", Mechanism: "fails", Reason: "no such file"}}, awaitFailures(t, m, 1))
		remove()
		awaitFailures(t, m, 0)
	})
}

// DNS discovery logs the names that fail, and sends an update all the same.
func TestPartialRefresh(t *testing.T) {
	h := newHealth(parseConfig(t, "dns_sd_configs: [{names: [a.invalid]}]"))
	logger := slog.New(errorLog{slog.DiscardHandler, h}).With("discovery", "dns")
	for range 2 {
		logger.Error("Error refreshing DNS targets", "err", errors.New("timeout"))
		h.updated()
		require.Equal(t, "timeout", h.failure())
	}
	logger.Warn("Invalid record")
	h.updated()
	require.Empty(t, h.failure())
}

func TestFailingWatcher(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const interval = 10 * time.Minute
		h := newHealth(parseConfig(t, "consul_sd_configs: [{server: consul.invalid, refresh_interval: 10m}]"))
		failTwice := func() {
			h.failed(partialError, "denied")
			time.Sleep(interval)
			require.Empty(t, h.failure(), "one broken watch is no failure")
			h.failed(partialError, "denied")
			time.Sleep(interval)
			require.Equal(t, "denied", h.failure())
		}

		failTwice()
		h.updated()
		require.Empty(t, h.failure(), "it has found its first targets")

		failTwice()
		h.updated()
		require.Equal(t, "denied", h.failure(), "the update may be that of another service")
		time.Sleep(maxWatchRetry + time.Second)
		require.Empty(t, h.failure(), "the error has not recurred")

		failTwice()
	})
}

func TestErrorsHaveNoSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("key", []byte("letmein\n"), 0o600))
	h := newHealth(parseConfig(t, "consul_sd_configs: [{server: consul.invalid, token: hunter2, http_headers: {X-Key: {secrets: [sesame], files: [key]}}}]"))
	for text, want := range map[string]string{
		`Get "https://me:p@ss@sd/x?key=1&b=2": EOF`: `Get "https://xxxxx@sd/x?key=<secret>&b=<secret>": EOF`,
		"unknown token hunter2,\nkey sesame":        "unknown token <secret>, key <secret>",
		"unknown key letmein":                       "unknown key <secret>",
	} {
		require.Equal(t, want, h.describe(text))
	}
	require.LessOrEqual(t, len(h.describe(string(make([]byte, 2*maxReasonBytes)))), maxReasonBytes)
}
