package node

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var failoverSeeds = flag.Uint64("failover.seeds", 0, "run so many seeds of TestRuleFailover in this process, and print the delays")

const (
	// failoverRules have a new alert at each timestamp, which depends on samples in several shards.
	failoverRules = `
groups:
- name: failover
  interval: 1s
  rules: [{alert: Tick, expr: 'count_values("at", vector(time())) and on() count(kept)'}]`

	faultsPerFailoverSeed = 4
	// maxFailoverDelay is 6 s until Raft misses the leader, 4 s for a second election after a split vote, and 1 s for the assignment.
	maxFailoverDelay = 11 * time.Second
)

// TestRuleFailover measures how late the latest alert is when the node that evaluates rules is killed or frozen.
func TestRuleFailover(t *testing.T) {
	testenv.NoRace(t)
	if *failoverSeeds == 0 {
		t.Parallel()
		apart(t, "TestRuleFailover", simLimit, "-failover.seeds=1")
		return
	}

	faults := []string{"killed", "frozen"}
	delays := map[string][]time.Duration{}
	for seed := range *failoverSeeds {
		bubble.Test(t, func(t *testing.T) {
			m := &simulation{fleet: newFleet(t, seed, shape{nodes: 3, factor: 3}), seed: seed, faults: rand.New(rand.NewPCG(seed, 0))}
			alertmanager := m.addRules()
			defer func() {
				alertmanager.close()
				m.end()
				m.report()
			}()

			require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(m.nodes[0].cfg.ConfigFile), "sim.rules"), []byte(failoverRules), 0o600))
			for _, n := range m.nodes {
				m.start(n)
				time.Sleep(m.between(time.Millisecond, time.Second)) // Otherwise the timers of all nodes would be in step.
			}
			for i := range uint64(faultsPerFailoverSeed) {
				fault := faults[(seed+i)%2]
				delays[fault] = append(delays[fault], m.measureFailover(alertmanager, fault).Round(100*time.Millisecond))
			}
		})
	}

	for _, fault := range faults {
		sorted := slices.Sorted(slices.Values(delays[fault]))
		t.Logf("%s: the median is %s of %s", fault, sorted[len(sorted)/2], sorted)
	}
}

// measureFailover returns the longest time from when an evaluation was due until its alert reached Alertmanager.
func (m *simulation) measureFailover(alertmanager *simAlertmanager, fault string) time.Duration {
	require.True(m.t, m.settle("a start"))
	time.Sleep(m.between(15*time.Second, 20*time.Second))
	notices := alertmanager.notices()
	require.NotEmpty(m.t, notices)
	sender := notices[len(notices)-1].from
	n := m.nodes[slices.IndexFunc(m.nodes, func(n *simNode) bool { return n.cfg.Cluster.AdvertiseHost == sender })]

	m.note("FAULT: %s is %s", n.name, fault)
	failed := time.Now()
	if fault == "frozen" {
		m.pause(n)
		defer m.resume(n)
	} else {
		m.kill(m.faults, 100, n)
		defer m.start(n)
	}
	time.Sleep(maxFailoverDelay + time.Second)

	var latest time.Duration
	seen := map[string]bool{}
	for _, notice := range alertmanager.notices() {
		due := notice.StartsAt.Add(simArrives)
		if !seen[notice.Labels["at"]] && due.After(failed) {
			latest = max(latest, notice.arrived.Sub(due))
		}
		seen[notice.Labels["at"]] = true
	}
	m.note("the latest alert took %s", latest)
	require.Positive(m.t, latest, "no node has taken over")
	require.LessOrEqual(m.t, latest, maxFailoverDelay)
	return latest
}

func (a *simAlertmanager) notices() []simNotice {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.mu.heard)
}
