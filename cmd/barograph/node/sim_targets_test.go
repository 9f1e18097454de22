package node

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	// jobTargets is the number of targets in each job, and keptTargets that of the static ones after the reload.
	jobTargets  = 20
	keptTargets = 4
)

// TestTargetsUnderFaults restarts nodes while service discovery is down, and then removes targets by a rolling reload, both
// under random faults. All targets that some node knows are scraped, and the series of the removed ones end.
func TestTargetsUnderFaults(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed != 0 {
		bubble.Test(t, func(t *testing.T) { newTargetSimulation(t, *simSeed).run() })
		return
	}
	simulate(t, "TestTargetsUnderFaults", 3, simLimit)
}

type targetSimulation struct {
	*shared
	addresses     []string // of the targets
	discovery     string   // URL of the service discovery
	discoveryDown atomic.Bool
}

func newTargetSimulation(t *testing.T, seed uint64) *targetSimulation {
	f := newFleet(t, seed, shape{nodes: 3, factor: 3})
	m := &targetSimulation{shared: &shared{simulation: &simulation{fleet: f, seed: seed, faults: rand.New(rand.NewPCG(seed, 0))}}}
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", m.expose)
	mux.HandleFunc("/targets/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // Prometheus' discovery leaves idle connections open when it ends.
		if m.discoveryDown.Load() || r.URL.Path != "/targets/" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode([]any{map[string]any{"targets": m.addresses}}) // The node may be gone.
	})
	m.exporters.Handler = mux
	host := m.net.Host("exporters")
	for i := range jobTargets {
		l, err := host.Listen(context.Background(), fmt.Sprint(":", 9000+i))
		require.NoError(t, err)
		m.serving.Go(func() { _ = m.exporters.Serve(l) }) // It ends by being closed.
		m.addresses = append(m.addresses, net.JoinHostPort(host.IP().String(), fmt.Sprint(9000+i)))
	}
	m.discovery = "http://" + m.addresses[0] + "/targets/"
	for _, n := range m.nodes {
		n.cfg.ConfigFile = filepath.Join(n.cfg.Storage.Path+"-config", "barograph.yml")
		require.NoError(t, os.MkdirAll(filepath.Dir(n.cfg.ConfigFile), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(n.cfg.ConfigFile), "empty.json"), []byte("[]"), 0o600))
		m.configure(n, jobTargets)
	}
	return m
}

// configure writes the configuration of a node, with so many static targets. The job "none" never finds a target.
func (m *targetSimulation) configure(n *simNode, static int) {
	require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, fmt.Appendf(nil, `
global: {scrape_interval: 10s}
scrape_configs:
- job_name: discovered
  http_sd_configs: [{url: %q, refresh_interval: 5s}]
- job_name: static
  static_configs: [{targets: [%s]}]
- job_name: none
  file_sd_configs: [{files: [empty.json]}]
  http_sd_configs: [{url: %q}]
barograph: {self_scrape: {enabled: false}}
`, m.discovery, strings.Join(m.addresses[:static], ", "), m.discovery+"down"), 0o600))
}

func (m *targetSimulation) run() {
	defer func() {
		m.end()
		_ = m.exporters.Close()
		m.serving.Wait()
		m.report()
	}()
	m.startAll(m.nodes)
	if !m.settle("the first start") {
		return
	}
	m.verifyCounts(jobTargets)

	m.note("service discovery is down")
	m.discoveryDown.Store(true)
	for _, n := range m.some(2) { // The third node must keep running, or none would know the targets.
		m.duringFault(func() {
			if m.faults.IntN(2) == 0 || n.running() == nil {
				m.crash(m.faults.IntN(101), []*simNode{n})
			} else {
				m.note("FAULT: %s is restarted", n.name)
				m.stop(n)
			}
			time.Sleep(m.between(time.Millisecond, 8*time.Second))
			m.start(n)
		})
	}
	if !m.settle("the restarts") {
		return
	}
	time.Sleep(2 * sharedInterval) // No timeout makes the restarted nodes take a share.
	m.verifyCounts(jobTargets)

	m.discoveryDown.Store(m.faults.IntN(2) == 0)
	for _, n := range m.some(len(m.nodes)) {
		node := n.running().node
		m.duringFault(func() {
			m.note("%s reloads, with %d static targets", n.name, keptTargets)
			m.configure(n, keptTargets)
			require.NoError(m.t, node.Reload())
		})
	}
	if !m.settle("the reloads") {
		return
	}
	time.Sleep(2 * sharedInterval) // Stale markers are written an interval late.
	m.verifyCounts(keptTargets)
}

// duringFault calls f during a random fault that ends no process, or without any.
func (m *targetSimulation) duringFault(f func()) {
	undo := pick(m.faults, []fault{
		{2, func(*simulation) func() { return nil }},
		{1, (*simulation).freeze},
		{1, (*simulation).isolate},
		{1, (*simulation).cutOne},
		{1, (*simulation).blur},
		{1, (*simulation).fill},
	}).begin(m.simulation)
	time.Sleep(m.between(time.Millisecond, 5*time.Second))
	f()
	time.Sleep(m.between(time.Millisecond, 5*time.Second))
	if undo != nil {
		undo()
	}
}

// verifyCounts waits for one scrape of each target. All discovered targets and so many static ones must then be up and have
// a new sample, and all other series must have ended.
func (m *targetSimulation) verifyCounts(static int) {
	time.Sleep(sharedInterval + 2*time.Second)
	for _, n := range m.nodes {
		for job, want := range map[string]int{"discovered": jobTargets, "static": static} {
			for _, q := range []string{`up{job=%q}`, `sim_ms_total{job=%q}`, `min_over_time(up{job=%q}[11s]) == 1`} {
				q = fmt.Sprintf(q, job)
				w := n.running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(q), nil)
				var answer struct{ Data struct{ Result []any } }
				if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || len(answer.Data.Result) != want {
					m.fail("%s: %s has %d series, not %d (status %d)", n.name, q, len(answer.Data.Result), want, w.Code)
				}
			}
		}
	}
}
