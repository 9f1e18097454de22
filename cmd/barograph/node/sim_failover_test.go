package node

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var failoverSeeds = flag.Uint64("failover.seeds", 0, "run so many seeds of TestRuleFailover in this process, and print the pauses")

const (
	// failoverRules have a new alert at each timestamp, which depends on samples in several shards.
	failoverRules = `
groups:
- name: failover
  interval: 1s
  rules: [{alert: Tick, expr: 'count_values("at", vector(time())) and on() count(kept)'}]`

	faultsPerFailoverSeed = 4
	// calmAfter is how long a node that was frozen needs to forget that its gossip was delayed.
	calmAfter = 45 * time.Second
	// maxFailoverPause is how long rules may pause when the leader dies.
	maxFailoverPause = 4 * time.Second
	// maxRepeatedElection is what each split vote may add to that.
	maxRepeatedElection = 4 * time.Second
)

// TestRuleFailover measures for how long rules pause when the leader is killed or frozen. At first it evaluates them itself,
// and later a follower does, whose proposals need a leader.
func TestRuleFailover(t *testing.T) {
	testenv.NoRace(t)
	if *failoverSeeds == 0 {
		t.Parallel()
		apart(t, "TestRuleFailover", simLimit, "-failover.seeds=3")
		return
	}

	faults := []string{"killed", "frozen"}
	pauses := map[string][]time.Duration{}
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
				if i >= faultsPerFailoverSeed/2 {
					m.deposeLeader()
				}
				fault := faults[(seed+i)%2]
				pauses[fault] = append(pauses[fault], m.measureFailover(alertmanager, fault).Round(100*time.Millisecond))
			}
		})
	}

	for _, fault := range faults {
		sorted := slices.Sorted(slices.Values(pauses[fault]))
		t.Logf("%s: the median is %s of %s", fault, sorted[len(sorted)/2], sorted)
	}
}

// leadingNode returns the Raft leader, or nil.
func (m *simulation) leadingNode() *simNode {
	for _, n := range m.nodes {
		if n.running().metric("barograph_consensus_leading") == 1 {
			return n
		}
	}
	return nil
}

// deposeLeader makes another node the leader. The former one stays alive, and so keeps its rule groups.
func (m *simulation) deposeLeader() {
	require.True(m.t, m.settle("a start"))
	former := m.leadingNode()
	require.NotNil(m.t, former)
	filter := func(firewall simnet.Firewall) {
		for _, n := range m.nodes {
			m.net.Filter(former.name, n.name, firewall)
		}
	}

	filter(closedPort)
	defer filter(simnet.Firewall{})
	isReplaced := func() bool { return !slices.Contains([]*simNode{nil, former}, m.leadingNode()) }
	require.Eventually(m.t, isReplaced, time.Minute, 100*time.Millisecond)
}

// measureFailover returns the time from the fault until the next alert reached Alertmanager. No later alert may be delayed for longer.
func (m *simulation) measureFailover(alertmanager *simAlertmanager, fault string) time.Duration {
	require.True(m.t, m.settle("a start"))
	time.Sleep(m.between(calmAfter, calmAfter+5*time.Second))
	n := m.leadingNode()
	require.NotNil(m.t, n)
	notices := alertmanager.notices()
	require.NotEmpty(m.t, notices)
	evaluates := notices[len(notices)-1].from == n.cfg.Cluster.AdvertiseHost
	survivor := m.nodes[(slices.Index(m.nodes, n)+1)%len(m.nodes)]
	term := func() int { return survivor.running().metric("barograph_consensus_term") }
	termBefore := term()

	m.note("FAULT: the leader %s is %s; it evaluates the rules: %t", n.name, fault, evaluates)
	failed := time.Now()
	if fault == "frozen" {
		m.pause(n)
		defer m.resume(n)
	} else {
		m.kill(m.faults, 100, n)
		defer m.start(n)
	}
	time.Sleep(maxFailoverPause + 2*maxRepeatedElection)

	var pause, latest time.Duration
	seen := map[string]bool{}
	for _, notice := range alertmanager.notices() {
		due := notice.StartsAt.Add(simArrives)
		if !seen[notice.Labels["at"]] && due.After(failed) {
			pause = cmp.Or(pause, notice.arrived.Sub(failed))
			latest = max(latest, notice.arrived.Sub(due))
		}
		seen[notice.Labels["at"]] = true
	}

	// Raft's own random timer can still make two followers candidates at the same moment, though rarely.
	elections := term() - termBefore
	m.note("rules paused for %s with %d elections, and the latest alert took %s", pause, elections, latest)
	require.Positive(m.t, pause, "no node has taken over")
	require.LessOrEqual(m.t, max(pause, latest), maxFailoverPause+time.Duration(elections-1)*maxRepeatedElection)
	return pause
}

func (a *simAlertmanager) notices() []simNotice {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.mu.heard)
}
