package discover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	yamlv2 "go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fails is a kind of service discovery that can't start at first.
type fails struct {
	times  *int
	groups []*targetgroup.Group
}

func (fails) Name() string { return "fails" }

func (f fails) NewDiscoverer(discovery.DiscovererOptions) (discovery.Discoverer, error) {
	if *f.times--; *f.times >= 0 {
		return nil, errors.New("no such file")
	}
	return discovery.StaticConfig(f.groups).NewDiscoverer(discovery.DiscovererOptions{})
}

func (fails) NewDiscovererMetrics(prometheus.Registerer, discovery.RefreshMetricsInstantiator) discovery.DiscovererMetrics {
	return &discovery.NoopDiscovererMetrics{}
}

func TestStartsAreTriedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		times, start := 10, time.Now()
		d := New(fails{&times, []*targetgroup.Group{{Source: "a"}}}, Options{Set: "j", Logger: slog.New(slog.NewTextHandler(&log, nil))})
		updates := make(chan []*targetgroup.Group)
		go d.Run(t.Context(), updates)
		require.Equal(t, "a", (<-updates)[0].Source)
		require.Equal(t, 1+2+4+8+16+32+4*60, int(time.Since(start).Seconds()))
		require.Equal(t, 10, strings.Count(log.String(), `msg="Could not start a service discovery; retrying" discovery=fails config=j err="no such file"`), log.String())

		times = 1 << 30
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			New(fails{&times, nil}, Options{}).Run(ctx, updates)
			close(ended)
		}()
		synctest.Wait()
		stop()
		<-ended
	})
}

// Every build has these kinds of service discovery. They use the given connections, and have metrics while they run.
func TestKindsOfEveryBuild(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/targets":
			fmt.Fprintf(w, `[{"targets": ["a:1"], "labels": {"agent": %q}}]`, r.UserAgent())
		case "/v1/agent/self":
			fmt.Fprint(w, `{"Config": {"Datacenter": "dc1"}}`)
		case "/v1/catalog/services":
			wait(r)
			w.Header().Set("X-Consul-Index", "7")
			fmt.Fprint(w, `{"db": ["master"]}`)
		case "/v1/health/service/db":
			wait(r)
			w.Header().Set("X-Consul-Index", "7")
			fmt.Fprint(w, `[{"Node": {"Node": "n", "Address": "10.0.0.7"}, "Service": {"ID": "db1", "Service": "db", "Port": 5432}, "Checks": []}]`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	reg := prometheus.NewPedanticRegistry()
	metrics := NewMetrics(reg)
	host := strings.TrimPrefix(server.URL, "http://")
	for _, tc := range []struct{ config, target, value, metric string }{
		{"http_sd_configs: [{url: " + server.URL + "/targets}]", "a:1", "Barograph/1", "barograph_sd_http_failures_total"},
		{"consul_sd_configs: [{server: '" + host + "', refresh_interval: 10ms}]", "10.0.0.7:5432", "db", "barograph_sd_consul_rpc_failures_total"},
	} {
		var configs discovery.Configs
		require.NoError(t, yamlv2.UnmarshalStrict([]byte(tc.config), &configs))
		ctx, stop := context.WithCancel(t.Context())
		updates := make(chan []*targetgroup.Group)
		ended := make(chan struct{})
		go func() {
			New(configs[0], Options{Set: "j", UserAgent: "Barograph/1", Metrics: metrics}).Run(ctx, updates)
			close(ended)
		}()
		g := (<-updates)[0]
		require.Equal(t, tc.target, string(g.Targets[0]["__address__"]))
		require.Equal(t, tc.value, string(g.Targets[0].Merge(g.Labels)["__meta_consul_service"]+g.Labels["agent"]))
		n, err := testutil.GatherAndCount(reg, tc.metric)
		require.NoError(t, err)
		require.Equal(t, 1, n, tc.metric)
		stop()
		<-ended
		n, err = testutil.GatherAndCount(reg, tc.metric, "barograph_sd_refresh_failures_total")
		require.NoError(t, err)
		require.Zero(t, n)
	}
	http.DefaultClient.CloseIdleConnections()
}

// wait delays the answer to a blocking query of Consul until the client leaves, if the client has seen the latest
// change.
func wait(r *http.Request) {
	if r.URL.Query().Get("index") == "7" {
		<-r.Context().Done()
	}
}

func TestHeadersFollowNoRedirectToAnotherHost(t *testing.T) {
	// The server is the proxy of all hosts.
	proxy := httptest.NewServer(http.RedirectHandler("http://other/", http.StatusTemporaryRedirect))
	defer proxy.Close()
	c := parseConfig(t, "http_sd_configs: [{url: 'http://first/', http_headers: {X-Key: {secrets: [a]}}, proxy_url: '"+proxy.URL+"'}]")

	ctx, stop := context.WithCancel(t.Context())
	metrics := NewMetrics(nil)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { Run(ctx, New(c, Options{Metrics: metrics}), func([]*targetgroup.Group) {}) })

	require.Eventually(t, func() bool { return len(metrics.Failures()) > 0 }, time.Minute, time.Millisecond)
	require.Contains(t, metrics.Failures()[0].Reason, "a redirect to another host is not followed")
}

func TestEmbeddedClientIsChanged(t *testing.T) {
	type Role struct{ HTTPClientConfig config.HTTPClientConfig }
	type cloud struct{ *Role }
	original := &cloud{&Role{}}
	changed := withClient(reflect.ValueOf(original), func(c config.HTTPClientConfig) config.HTTPClientConfig {
		c.FollowRedirects = true
		return c
	})
	require.True(t, changed.Interface().(*cloud).HTTPClientConfig.FollowRedirects)
	require.False(t, original.HTTPClientConfig.FollowRedirects)
}
