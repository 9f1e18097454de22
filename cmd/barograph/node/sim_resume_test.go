package node

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var simResume = flag.Bool("sim.resume", false, "run the simulation of alerts that are imported into a cluster in this process, and print its history")

// Alerts on a cluster take their start from imported samples, unless their condition was false after the move.
func TestImportedAlertsOnACluster(t *testing.T) {
	if !*simResume {
		t.Parallel()
		apart(t, "TestImportedAlertsOnACluster", simLimit, "-sim.resume")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		s, began := newScenario(t, 3, 3), time.Now()
		file := s.nodes[0].cfg.ConfigFile
		require.NoError(t, os.WriteFile(file, []byte("rule_files: ['*.rules']\nbarograph: {self_scrape: {enabled: false}}\n"), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(file), "moved.rules"), fmt.Appendf(nil, `
groups:
- name: moved
  interval: 2s
  rules:
  - {alert: Continues, expr: vector(1) > 0, for: 1h}
  - {alert: Interrupted, expr: vector(time()) > %d, for: 1h}
`, began.Unix()+20), 0o600))
		s.run(func(m *simulation) {
			time.Sleep(time.Until(began.Add(35 * time.Second)))
			start := began.Add(-2 * time.Hour)
			var text strings.Builder
			for _, name := range []string{"Continues", "Interrupted"} {
				fmt.Fprintf(&text, "ALERTS_FOR_STATE{alertname=%q} %d %d\n", name, start.Unix(), began.Add(-time.Minute).UnixMilli())
			}
			if w := m.nodes[0].running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(text.String())); w.Code/100 != 2 {
				m.fail("import: %d %s", w.Code, w.Body)
			}
			time.Sleep(5 * time.Second)
			for _, n := range m.nodes {
				alerts := n.running().do(context.Background(), http.MethodGet, "/api/v1/alerts", nil).Body.String()
				if strings.Count(alerts, `"firing"`) != 1 || strings.Count(alerts, `"pending"`) != 1 || strings.Count(alerts, start.UTC().Format(time.RFC3339)) != 1 {
					m.fail("%s has the alerts %s", n.name, alerts)
				}
			}
		})
	})
}
