package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// crowdToken is the one credential of all readers.
const crowdToken = "grafana"

// crowdDeployment is a database with its default settings.
type crowdDeployment struct {
	name string
	// processes has the nodes, and vmalert for VictoriaMetrics.
	nodes, processes []*server
	turn             atomic.Int64
	// idleShare is the share of a core that writes and rules take.
	idleShare float64

	opening, refreshing, besideLate, besideHeavy crowdPhase
}

// crowdPhase has the measurements of a deployment during one phase.
type crowdPhase struct {
	responses
	cpu time.Duration // without that of writes and rules
}

// start starts the processes, which the caller must kill even after an error.
func (d *crowdDeployment) start(ctx context.Context, t target, l layout, dir string, services int) error {
	rules := filepath.Join(dir, "rules.yml")
	if err := os.WriteFile(rules, []byte(crowdRules(services)), 0o644); err != nil {
		return err
	}

	t.env = nil
	t.args = func(dir, addr string) ([]string, error) {
		if !t.isBarograph() {
			return []string{"-storageDataPath=" + dir, "-httpListenAddr=" + addr}, nil
		}
		return []string{"serve", "--storage.path=" + dir, "--web.listen-address=" + addr, "--web.enable-admin-api"}, nil
	}
	if t.isBarograph() {
		const access = "barograph: {access: {anonymous: {roles: [admin]}, users: [{name: grafana, roles: [read], token_sha256: %x}]}}\n"
		t = configured(withRules(t, rules), fmt.Sprintf(access, sha256.Sum256([]byte(crowdToken))))
	}
	m, err := startCluster(ctx, t, l, dir)
	if err != nil {
		return err
	}
	d.nodes, d.processes = m.nodes, m.nodes
	if t.isBarograph() {
		return nil
	}

	store := "http://" + d.nodes[0].addr
	vmalert, err := start(ctx, target{name: "vmalert", binary: "vmalert", ready: "/health", args: func(_, addr string) ([]string, error) {
		// No alert fires, but vmalert does not start without a notifier.
		return []string{"-httpListenAddr=" + addr, "-rule=" + rules, "-datasource.url=" + store, "-remoteWrite.url=" + store, "-notifier.url=" + store}, nil
	}}, filepath.Join(dir, "vmalert"))
	if err == nil {
		d.processes = []*server{d.nodes[0], vmalert}
	}
	return err
}

func (d *crowdDeployment) kill() {
	for _, s := range d.processes {
		s.kill()
	}
}

func (d *crowdDeployment) measure(p *crowdPhase, read func(*responses)) error {
	began := time.Now()
	before, err := cpuOf(d.processes)
	if err != nil {
		return err
	}
	read(&p.responses)
	after, err := cpuOf(d.processes)
	p.cpu = after - before - time.Duration(d.idleShare*float64(time.Since(began)))
	return err
}

// totals returns the rule evaluations that were missed or have failed, and the largest peak of a process' memory.
func (d *crowdDeployment) totals(ctx context.Context) (missed float64, peakRSS int64, err error) {
	for _, s := range d.processes {
		metrics, err := s.metrics(ctx)
		if err != nil {
			return 0, 0, err
		}
		for series, value := range metrics {
			switch name, _, _ := strings.Cut(series, "{"); name {
			case "barograph_rule_group_iterations_missed_total", "barograph_rule_evaluation_failures_total",
				"vmalert_iteration_missed_total", "vmalert_execution_errors_total":
				missed += value
			}
		}

		u, err := s.usage()
		if err != nil {
			return 0, 0, err
		}
		peakRSS = max(peakRSS, u.peakRSS)
	}
	return missed, peakRSS, nil
}

// millisPerDashboard returns the CPU time for as many successful requests as a dashboard has panels.
func (p *crowdPhase) millisPerDashboard() float64 {
	return 1000 * p.cpu.Seconds() * float64(len(crowdGraphs)+len(crowdStats)) / float64(len(p.good.took))
}

// compactWhileWriting is like target.seal, but does not wait for a quiet data directory, since rules keep writing.
func compactWhileWriting(ctx context.Context, s *server) error {
	paths := []string{"/internal/force_flush", "/internal/force_merge"}
	if s.isBarograph() {
		paths = []string{"/api/v1/admin/storage/flush", "/api/v1/admin/storage/seal"}
	}
	for _, path := range paths {
		if err := post(ctx, "http://"+s.addr+path); err != nil {
			return err
		}
	}
	return nil
}
