package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	outageRules = `
groups:
- name: outage
  interval: 2s
  rules:
  - {record: seen, expr: 'count(count_over_time(kept[10s])) or vector(0)'}
  - {alert: Absent, expr: 'absent(count_over_time(kept{sender="0"}[10s]))', for: 1m}
`
	outageTime = 5 * time.Minute
)

// All nodes are away for minutes, and senders bring afterwards what they have kept: no alert is false, none that fires is resolved, and
// each timestamp has its true value.
func TestOutageOfAllNodes(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	bubble.Test(t, func(t *testing.T) {
		m := newScenario(t, 3, 3)
		defer func() {
			m.end()
			m.report()
		}()
		alertmanager := m.addRules()
		defer alertmanager.close()
		dir := filepath.Dir(m.nodes[0].cfg.ConfigFile)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "outage.rules"), []byte(outageRules), 0o600))
		m.startAll(m.nodes)
		if !m.settle("the first start") {
			return
		}
		time.Sleep(time.Minute)
		for _, n := range m.nodes {
			m.stop(n)
		}
		m.note("all are away")
		time.Sleep(outageTime)
		m.startAll(m.nodes)
		if !m.settle("the outage") {
			return
		}
		time.Sleep(outageTime)
		m.verifyRules(alertmanager) // It knows no alert of the name Absent.
		for _, n := range m.nodes {
			seen := m.ruled(n, "seen")
			if len(seen) < int((2*outageTime+time.Minute-simArrives).Milliseconds()/simRuleInterval) {
				m.fail("%s: there are %d values", n.name, len(seen))
			}
			first := m.began.Add(30 * time.Second).UnixMilli() // All senders have been heard by then.
			for at, v := range seen {
				if _, next := seen[at+simRuleInterval]; !next && time.Since(time.UnixMilli(at)) > simArrives+2*simRuleInterval*time.Millisecond {
					m.fail("%s: there is no value after %d", n.name, at)
				}
				if at > first && v != simSenders {
					m.fail("%s: %v senders are recorded at %d", n.name, v, at)
				}
			}
		}
	})
}
