package node

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	backlogRules = `
groups:
- name: backlog
  interval: 2s
  rules:
  - {record: seen, expr: 'count(count_over_time(degrees[10s])) or vector(0)'}
  - {alert: Hot, expr: 'max_over_time(degrees[10s]) > 80'}
  - {alert: Absent, expr: 'absent(count_over_time(degrees{sender="slow"}[10s]))'}
`
	// backlogStep is the time between two requests of a sender.
	backlogStep = 2 * time.Second
)

// replay sends a series in order until ctx ends, from a time on, at most at a multiple of real time. It moves on to the next node
// when a request fails.
func (m *simulation) replay(ctx context.Context, name string, from time.Time, speed float64, send func(*process, string, time.Time) bool) {
	for to := 0; pause(ctx, backlogStep); {
		next := min64(time.Now(), from.Add(time.Duration(speed*float64(backlogStep))))
		if n, p := m.nodes[to], m.nodes[to].running(); p != nil && send(p, name, next) && n.runs(p) {
			from = next
		} else {
			to = (to + 1) % len(m.nodes)
		}
	}
}

func (m *simulation) writeDegrees(p *process, sender string, at time.Time) bool {
	body, err := (&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{{
		Labels:  []prompb.Label{{Name: "__name__", Value: "degrees"}, {Name: "sender", Value: sender}},
		Samples: []prompb.Sample{{Timestamp: at.UnixMilli(), Value: 90}},
	}}}).Marshal()
	if err != nil {
		m.fail("%v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return p.do(ctx, http.MethodPost, "/api/v1/write", bytes.NewReader(snappy.Encode(nil, body))).Code == http.StatusNoContent
}

func importDegrees(p *process, sender string, at time.Time) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	body := fmt.Sprintf("degrees{sender=%q} 90 %d\n", sender, at.UnixMilli())
	return p.do(ctx, http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body)).Code == http.StatusOK
}

// afterOutage runs a cluster with backlogRules and some senders, stops all its nodes for 70 seconds, and calls play when they are back.
func afterOutage(t *testing.T, senders func(context.Context, *simulation, *sync.WaitGroup), play func(*simulation, *simAlertmanager)) {
	bubble.Test(t, func(t *testing.T) {
		m := newScenario(t, 3, 3)
		alertmanager := m.addRules()
		alertmanager.silent()
		dir := filepath.Dir(m.nodes[0].cfg.ConfigFile)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "sim.rules"), []byte(backlogRules), 0o600))
		defer alertmanager.close()
		m.run(func(m *simulation) {
			ctx, stop := context.WithCancel(context.Background())
			var sending sync.WaitGroup
			defer sending.Wait()
			defer stop()
			senders(ctx, m, &sending)
			time.Sleep(time.Minute)
			for _, n := range m.nodes {
				m.stop(n)
			}
			time.Sleep(70 * time.Second)
			alertmanager.mu.Lock()
			alertmanager.mu.heard = nil // Absent has fired before the first samples.
			alertmanager.mu.Unlock()
			m.startAll(m.nodes)
			if m.settle("the outage") {
				play(m, alertmanager)
			}
		})
	})
}

// heardOf reports whether an alert was sent as firing, or as resolved.
func (a *simAlertmanager) heardOf(name string, resolved bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.mu.heard, func(n simNotice) bool { return n.Labels["alertname"] == name && n.resolved == resolved })
}

// A sender needs longer than the grace period for its backlog, and the node that evaluates the rules restarts meanwhile.
func TestSlowBacklog(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	afterOutage(t, func(ctx context.Context, m *simulation, sending *sync.WaitGroup) {
		for name, speed := range map[string]float64{"fast": 4, "slow": 1.2} {
			sending.Go(func() { m.replay(ctx, name, time.Now(), speed, m.writeDegrees) })
		}
	}, func(m *simulation, alertmanager *simAlertmanager) {
		time.Sleep(4 * time.Minute)
		view, _ := m.nodes[0].running().node.ruling.Load().ledger.View()
		if view.Groups[0].Deferred == 0 {
			m.fail("the recording rule is not deferred: %+v", view.Outages)
		}
		for _, n := range m.nodes {
			if n.running().node.ruling.Load().peers.Self().String() == view.Groups[0].Node {
				m.stop(n)
				time.Sleep(20 * time.Second)
				m.start(n)
			}
		}
		time.Sleep(7 * time.Minute)
		if alertmanager.heardOf("Hot", true) || !alertmanager.heardOf("Hot", false) || alertmanager.heardOf("Absent", false) {
			m.fail("Hot has not kept firing, or Absent has fired")
		}
		seen := m.ruled(m.nodes[0], "seen")
		for at := m.began.Add(50 * time.Second).UnixMilli(); at < time.Now().Add(-2*simArrives).UnixMilli(); at += simRuleInterval {
			if !hasValueNear(seen, at, 2) {
				m.fail("both senders are not recorded at %s", time.UnixMilli(at).Sub(m.began))
				return
			}
		}
	})
}

// hasValueNear reports whether a rule has recorded a value in the interval before a time.
func hasValueNear(recorded map[int64]float64, at int64, value float64) bool {
	for t, v := range recorded {
		if t > at-simRuleInterval && t <= at {
			return v == value
		}
	}
	return false
}

// Neither a text import nor history that is sent by remote write extends the grace period, although both advance.
func TestImportsAreNoBacklog(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	afterOutage(t, func(ctx context.Context, m *simulation, sending *sync.WaitGroup) {
		sending.Go(func() { m.replay(ctx, "slow", time.Now(), 1.1, importDegrees) })
		sending.Go(func() { m.replay(ctx, "history", time.Now().Add(-30*time.Minute), 3, m.writeDegrees) })
	}, func(m *simulation, alertmanager *simAlertmanager) {
		time.Sleep(5*time.Minute + 30*time.Second)
		if !alertmanager.heardOf("Hot", true) || !alertmanager.heardOf("Absent", false) {
			m.fail("alerts are still held")
		}
	})
}
