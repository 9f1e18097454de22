//go:build !race

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// buildTime is enough to compile Prometheus once. Later builds use Go's cache.
const buildTime = 10 * time.Minute

// newPrometheus builds Prometheus in the version whose packages Barograph uses.
var newPrometheus = sync.OnceValues(func() (string, error) {
	const module = "github.com/prometheus/prometheus"
	version, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("look up the version: %w", err)
	}
	dir := filepath.Join(filepath.Dir(binary), "prometheus")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	text := fmt.Sprintf("module sender\n\ngo 1.26\n\nrequire %s %s\n", module, strings.TrimSpace(string(version)))
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o644); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), buildTime)
	defer cancel()
	build := exec.CommandContext(ctx, "nice", "go", "build", "-ldflags=-s -w", "-tags", "remove_all_sd", "-o", "prometheus", module+"/cmd/prometheus")
	build.Dir, build.Env = dir, append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod", "GOWORK=off", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return "", fmt.Errorf("build Prometheus %s: %w: %s", version, err, out[max(0, len(out)-500):])
	}
	return filepath.Join(dir, "prometheus"), nil
})

// exporter has some known series, whose value is the number of scrapes. With grows it has many new series in each
// scrape, too.
type exporter struct {
	scrapes atomic.Int64
	grows   atomic.Bool
}

const (
	knownSeries = 50
	newSeries   = 100
)

func (e *exporter) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	n := e.scrapes.Add(1)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	for i := range knownSeries {
		fmt.Fprintf(w, "known{i=\"%d\"} %d\n", i, n)
	}
	for i := range newSeries {
		if e.grows.Load() {
			fmt.Fprintf(w, "fresh{i=\"%d\",n=\"%d\"} 1\n", i, n)
		}
	}
}

// At the limit of active series, known series of real senders continue without a gap, whatever the senders retry.
func TestSendersAtTheLimitOfSeries(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const (
		first  = ""
		second = "protobuf_message: io.prometheus.write.v2.Request"
	)
	for _, s := range []struct {
		name, protocol string
		program        func() (string, error)
		args           []string
	}{
		{"Debian's", first, debianPrometheus, nil},
		{"Debian's as an agent", first, debianPrometheus, []string{"--enable-feature=agent"}},
		{"new", second, newPrometheus, nil},
		{"new as an agent", first, newPrometheus, []string{"--agent"}},
		{"new as an agent, by remote write 2.0", second, newPrometheus, []string{"--agent"}},
	} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			program, err := s.program()
			if err != nil {
				testenv.Missing(t, "%v", err)
			}
			senderAtLimit(t, program, s.protocol, s.args)
		})
	}
}

func debianPrometheus() (string, error) { return exec.LookPath("prometheus") }

func senderAtLimit(t *testing.T, program, protocol string, args []string) {
	dir := t.TempDir()
	own := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(own, fmt.Appendf(nil,
		"barograph: {self_scrape: {enabled: false}, limits: {active_series: %d}}\n", 2*knownSeries), 0o644))
	addr, sender := loopback.Address(), loopback.Address()
	barograph(t, filepath.Join(dir, "node"), addr, "--config.file="+own)

	e := &exporter{}
	target := serveOn(t, e)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
global: {scrape_interval: 1s}
remote_write:
- url: http://%s/api/v1/write
  queue_config: {batch_send_deadline: 1s, max_shards: 1, retry_on_http_429: true}
  %s
scrape_configs: [{job_name: target, static_configs: [{targets: [%q]}]}]
`, addr, protocol, target), 0o644))
	storage := "--storage.tsdb.path="
	if len(args) > 0 {
		storage = "--storage.agent.path="
	}
	launch(t, "http://"+sender+"/-/ready", filepath.Join(dir, "sender.log"), program,
		append(args, "--config.file="+config, storage+filepath.Join(dir, "sender"), "--web.listen-address="+sender)...)

	a := newAPI(t, addr)
	query := func(q string) model.Value {
		v, _, _, err := a.Query(t.Context(), q, time.Now())
		require.NoError(t, err)
		return v
	}
	newest := func() int64 {
		v := query(`min(known)`).(model.Vector)
		if len(v) == 0 {
			return 0
		}
		return int64(v[0].Value)
	}
	eventually(t, time.Minute, "the known series are stored", func() bool { return newest() >= 3 })
	e.grows.Store(true)
	grew := e.scrapes.Load()
	eventually(t, 2*time.Minute, "known series are still stored at the limit", func() bool { return newest() >= grew+15 })

	all := query(`known[1h]`).(model.Matrix)
	require.Len(t, all, knownSeries)
	// On a busy machine a scrape may time out. The exporter counts it, but the sender has no samples of it.
	failed := int(query(`count_over_time(up[1h]) - sum_over_time(up[1h])`).(model.Vector)[0].Value)
	for _, s := range all {
		scrapes := int(s.Values[len(s.Values)-1].Value-s.Values[0].Value) + 1
		require.LessOrEqual(t, scrapes-len(s.Values), failed, "scrapes are missing: %s", s)
		require.LessOrEqual(t, len(s.Values), scrapes, "scrapes are doubled: %s", s)
	}
	fresh := query(`count(last_over_time(fresh[1h]))`).(model.Vector)
	require.LessOrEqual(t, int(fresh[0].Value), knownSeries, "the limit was reached")
}

// serveOn serves at a new address until the test ends.
func serveOn(t *testing.T, h http.Handler) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", loopback.Address())
	require.NoError(t, err)
	s := &http.Server{Handler: h}
	done := make(chan error)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		_ = s.Close()
		if err := <-done; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return l.Addr().String()
}
