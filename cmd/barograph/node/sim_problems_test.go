package node

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simAlerts = flag.Bool("sim.alerts", false, "run the simulation of Barograph's alerts on itself in this process, and print its history")

// TestAlertsOnADeadNode runs the shipped alerts on a cluster that loses a node. They fire within two minutes, once for
// the whole cluster, and until the node is removed, although its replicas are replaced long before.
func TestAlertsOnADeadNode(t *testing.T) {
	testenv.NoRace(t)
	if !*simAlerts {
		t.Parallel()
		apart(t, "TestAlertsOnADeadNode", simLimit, "-sim.alerts")
		return
	}
	alerts, err := filepath.Abs(docsDir + "/examples/barograph.alerts.yml")
	require.NoError(t, err)
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 4, 3)
		require.NoError(t, os.WriteFile(s.nodes[0].cfg.ConfigFile, fmt.Appendf(nil, "rule_files: [%q]\nbarograph: {self_scrape: {interval: 30s}}", alerts), 0o600))
		for _, n := range s.nodes {
			n.cfg.Cluster.HoldTime, n.cfg.Cluster.OutboxSize, n.cfg.Storage.ChunkMemory, n.cfg.segment = config.Duration(2*time.Minute), 0, 0, 1<<20
		}
		s.run((*simulation).loseNode)
	})
}

func (m *simulation) loseNode() {
	asked, victim := m.nodes[0], m.nodes[3]
	expect := func(within time.Duration, want ...string) {
		for end := time.Now().Add(within); !slices.Equal(m.firing(asked), want); time.Sleep(time.Second) {
			if time.Now().After(end) {
				m.fail("after %s these alerts fire: %q, and not %q", within, m.firing(asked), want)
				return
			}
		}
	}
	const down, watchdog = "BarographNodeDown  n3", "BarographWatchdog  "
	expect(time.Minute, watchdog)
	m.kill(m.faults, 100, victim)
	expect(2*time.Minute, "BarographCriticalProblem node-dead n3", down, watchdog)
	for range 3 * 60 / 5 {
		time.Sleep(5 * time.Second)
		if firing := m.firing(asked); !slices.Contains(firing, down) {
			m.fail("the node is still dead, but only these alerts fire: %q", firing)
		}
	}
	expect(time.Minute, down, "BarographWarning node-dead n3", watchdog)
	if !m.forget(victim, asked) {
		m.fail("%s was not removed", victim.name)
	}
	expect(time.Minute, watchdog)
}

// firing returns the name, ID and node of each firing alert, sorted.
func (m *simulation) firing(n *simNode) (alerts []string) {
	var answer struct {
		Data struct {
			Alerts []struct {
				State  string
				Labels map[string]string
			}
		}
	}
	require.NoError(m.t, json.NewDecoder(n.running().do(context.Background(), http.MethodGet, "/api/v1/alerts", nil).Body).Decode(&answer))
	for _, a := range answer.Data.Alerts {
		if a.State == "firing" {
			alerts = append(alerts, strings.Join([]string{a.Labels["alertname"], a.Labels["id"], a.Labels["node"]}, " "))
		}
	}
	slices.Sort(alerts)
	return alerts
}

// A node reports an unreachable Alertmanager within 15 seconds, even when there is no alert to send.
func TestProblemOfSilentAlertmanager(t *testing.T) {
	simulateCatalog(t, func(t *testing.T) {
		s := newScenario(t, 1, 1)
		n := s.nodes[0]
		require.NoError(t, os.WriteFile(n.cfg.ConfigFile, []byte("alerting: {alertmanagers: [{static_configs: [{targets: ['nowhere:9093']}]}]}"), 0o600))

		s.run(func(m *simulation) {
			began := time.Now()
			for !strings.Contains(m.problemsOf(n), `"alertmanager-fails"`) {
				time.Sleep(100 * time.Millisecond)
				require.Less(t, time.Since(began), 15*time.Second)
			}
			require.Contains(t, m.problemsOf(n), "http://nowhere:9093/api/v2/alerts")
		})
	})
}
