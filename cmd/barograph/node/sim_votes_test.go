package node

import (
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

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// overRollout is longer than settings may differ without a problem.
const overRollout = 5*time.Minute + 30*time.Second

func TestOneNodeHasAnotherSetting(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"factor":             {3, 3, (*simulation).wrongFactor},
		"omitted factor":     {3, 0, (*simulation).wrongFactor},
		"lower factor":       {3, 3, (*simulation).lowerFactorBesideADeadNode},
		"hold time":          {3, 3, func(m *simulation) { m.wrongHoldTime(10 * time.Minute) }},
		"omitted hold time":  {3, 3, func(m *simulation) { m.wrongHoldTime(0) }},
		"backup":             {3, 3, func(m *simulation) { m.wrongBackup("backup: {url: /other, every: 7s, keep: 1h}") }},
		"omitted backup":     {3, 3, func(m *simulation) { m.wrongBackup("") }},
		"all other settings": {3, 3, (*simulation).wrongSettings},
	})
}

// problemsWithID returns the problems of one kind that a node lists.
func (m *simulation) problemsWithID(n *simNode, id string) []problems.Problem {
	list, ok := data[struct{ Problems []problems.Problem }](n.running(), http.MethodGet, "/api/v1/status/problems")
	require.True(m.t, ok)
	return slices.DeleteFunc(list.Problems, func(p problems.Problem) bool { return p.ID != id })
}

func (m *simulation) statusOf(n *simNode) cluster.Status {
	status, err := n.running().status()
	require.NoError(m.t, err)
	return status
}

func (m *simulation) leads(n *simNode) bool {
	status := m.statusOf(n)
	return status.Leader == status.Self
}

func (m *simulation) othersThan(n *simNode) []*simNode {
	return slices.DeleteFunc(slices.Clone(m.nodes), func(other *simNode) bool { return other == n })
}

// killInTurn kills each node for a minute, and then further leaders until the odd node has led beside a dead one. It calls check at
// the end of each such minute.
func (m *simulation) killInTurn(odd *simNode, check func(living []*simNode)) {
	const maxKills = 30
	hasLed := false
	for kills := 0; kills < len(m.nodes) || !hasLed; kills++ {
		require.Less(m.t, kills, maxKills, "%s never leads", odd.name)
		victim := m.nodes[kills%len(m.nodes)]
		if kills >= len(m.nodes) && !m.leads(odd) {
			victim = m.nodes[slices.IndexFunc(m.nodes, m.leads)]
		}

		m.kill(m.faults, 100, victim)
		time.Sleep(time.Minute)
		hasLed = hasLed || victim != odd && m.leads(odd)
		check(m.othersThan(victim))
		m.startReady()
	}
}

// rollOut restarts one node after the other with a change.
func (m *simulation) rollOut(change func(*Config)) {
	for _, n := range m.nodes {
		m.stop(n)
		change(&n.cfg)
		m.startReady()
	}
	time.Sleep(15 * time.Second) // A round of gossip.
}

// startWithFewShards makes each change of the placement cheap.
func (m *simulation) startWithFewShards() {
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = returnShards
	}
	m.startReady()
}

func (m *simulation) wrongFactor() {
	odd := m.nodes[1]
	odd.cfg.Cluster.ReplicationFactor = 1
	m.startWithFewShards()
	require.Empty(m.t, m.problemsWithID(m.nodes[0], "factor-differs"))
	time.Sleep(overRollout)
	found := m.problemsWithID(m.nodes[0], "factor-differs")
	require.Len(m.t, found, 1)
	require.Equal(m.t, odd.name, found[0].Node)

	written := 0
	m.killInTurn(odd, func(living []*simNode) {
		status := m.statusOf(living[0])
		require.Equal(m.t, 3, status.ReplicationFactor)
		for _, n := range status.Nodes {
			require.Equal(m.t, returnShards, n.Replicas, n.Name)
		}
		written += len(m.put(living[0], time.Now(), 1))
		time.Sleep(seenAfter)
		m.expect("a death", written, living...)
	})

	m.rollOut(func(c *Config) { c.Cluster.ReplicationFactor = 2 })
	m.requireReplicas(2)
	m.expect("the rollout", written, m.nodes...)
	require.Empty(m.t, m.problemsWithID(m.nodes[0], "factor-differs"))
}

// requireReplicas waits until each shard has that many.
func (m *simulation) requireReplicas(factor int) {
	require.True(m.t, m.eventually(procedureTimeout, func() bool {
		status, replicas := m.statusOf(m.nodes[0]), 0
		for _, n := range status.Nodes {
			replicas += n.Replicas
		}
		return status.ReplicationFactor == factor && replicas == factor*returnShards
	}))
}

func (m *simulation) lowerFactorBesideADeadNode() {
	m.startWithFewShards()
	living, dead := m.nodes[:2], m.nodes[2]
	m.stopEach()
	for _, n := range living {
		n.cfg.Cluster.ReplicationFactor = 1
	}
	m.startServing(living...)
	time.Sleep(2 * time.Minute)
	require.Equal(m.t, 3, m.statusOf(living[0]).ReplicationFactor)

	// The dead node misses these, and must have them before it is the only replica of any.
	written := len(m.put(living[0], time.Now(), 1))
	m.start(dead)
	m.requireReplicas(1)
	require.True(m.t, m.settle("the lower factor"))
	m.expect("the lower factor", written, m.nodes...)
}

// wrongHoldTime gives the other nodes a hold time, which may be zero.
func (m *simulation) wrongHoldTime(usual time.Duration) {
	const short = config.Duration(5 * time.Second)
	isLost := func(n cluster.NodeStatus) bool { return n.State == "lost" }
	odd := m.nodes[1]
	for _, n := range m.nodes {
		n.cfg.Cluster.HoldTime = config.Duration(usual)
	}
	odd.cfg.Cluster.HoldTime = short
	m.startWithFewShards()
	time.Sleep(overRollout)
	m.requireDifferences(odd, cluster.HoldSetting)

	m.killInTurn(odd, func(living []*simNode) {
		require.False(m.t, slices.ContainsFunc(m.statusOf(living[0]).Nodes, isLost))
	})

	// The new value stays in force when the flag is removed again.
	for _, flag := range []config.Duration{short, 0} {
		m.rollOut(func(c *Config) { c.Cluster.HoldTime = flag })
		m.requireDifferences(odd)
		m.kill(m.faults, 100, odd)
		time.Sleep(time.Minute)
		require.True(m.t, slices.ContainsFunc(m.statusOf(m.nodes[0]).Nodes, isLost))
		m.startReady()
	}
}

// requireDifferences requires that every node names exactly these settings, each with the odd node.
func (m *simulation) requireDifferences(odd *simNode, settings ...string) {
	for _, n := range m.nodes {
		var named []string
		for _, p := range m.problemsWithID(n, "settings-differ") {
			setting, rest, _ := strings.Cut(p.Text, " ")
			require.Contains(m.t, rest, "is different on "+odd.name+" than")
			named = append(named, setting)
		}
		require.ElementsMatch(m.t, settings, named, n.name)
	}
}

// differingFile has a number in each compared section, and the name of the node in some paths.
const differingFile = `
global: {evaluation_interval: %[1]dm, query_max_series: %[3]d}
alerting: {alert_relabel_configs: [{target_label: a, replacement: '%[1]d'}]}
otlp: {promote_resource_attributes: [a%[1]d]}
receive_relabel_configs: [{target_label: a, replacement: '%[1]d'}]
remote_write: [{url: 'http://central/write', remote_timeout: %[1]dm}]
scrape_configs: [{job_name: a, sample_limit: %[1]d, file_sd_configs: [{files: ['%[2]s.json']}]}]
barograph:
  self_scrape: {enabled: false}
  access: {anonymous: {roles: [admin], limits: {concurrent_queries: 1%[1]d}}}
  follow: {urls: ['http://other:11013'], start_as: primary, every: %[1]dm}
  ha: {max_clusters: %[1]d, keep_bytes: %[3]dMiB}
  limits: {future_tolerance: 1%[1]dm, histogram_buckets: %[1]d00, label_name_bytes: %[1]dKiB, label_value_bytes: %[1]dKiB, labels_per_series: %[1]d0}
  notifications: {enabled: %[4]t}
  push: {interval: %[1]d0s}
  query: {lookback_delta: %[1]dm, max_depth: %[3]d00}
  region_label: region%[1]d
  regions: [{name: far, urls: ['http://far:1101%[1]d']}]
  remote_write: {enabled: %[4]t}
  scrape: {nodes: %[1]d}
`

func (m *simulation) wrongSettings() {
	dir, odd := m.t.TempDir(), m.nodes[0]
	configure := func(n *simNode, number int) {
		local := 1 + slices.Index(m.nodes, n)
		n.cfg.ConfigFile = filepath.Join(dir, n.name+".yml")
		require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, fmt.Appendf(nil, differingFile, number, n.name, local, number == 2), 0o600))

		minutes := config.Duration(time.Duration(number) * time.Minute)
		n.cfg.Cluster.Shards = number * returnShards
		n.cfg.Features = [][]string{1: nil, 2: {"promql-experimental-functions"}}[number]
		n.cfg.Rules.Grace, n.cfg.Rules.ResendDelay, n.cfg.Rules.CatchUp = minutes, minutes, minutes
		n.cfg.Storage.OutOfOrderWindow = minutes
		n.cfg.Storage.WALSync = []string{1: "batch", 2: "interval"}[number]
	}
	for _, n := range m.nodes {
		configure(n, 1)
	}
	configure(odd, 2)
	m.startServing(m.nodes...)
	time.Sleep(4 * time.Minute)
	m.requireDifferences(odd)
	time.Sleep(overRollout - 4*time.Minute)
	m.requireDifferences(odd, config.ComparedSettings()...)

	m.stop(odd)
	configure(odd, 1)
	m.startServing(odd)
	time.Sleep(overRollout)
	m.requireDifferences(odd)
}

func TestTwoZonesAndTheStopOfANode(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"2 + 2":               {4, 3, (*simulation).twoZonesGetFourReplicas},
		"2 + 1":               {3, 3, func(m *simulation) { m.requireIndispensable("aab", `if n2 stopped.*Add a node in the zone "b"`) }},
		"three zones":         {3, 3, func(m *simulation) { m.requireIndispensable("abc", "") }},
		"2 + 2, two replicas": {4, 2, func(m *simulation) { m.requireIndispensable("aabb", "") }},
	})
}

// requireIndispensable starts the nodes with a letter of zones each. The problem must match the pattern, or be absent if that is empty.
func (m *simulation) requireIndispensable(zones, pattern string) {
	for i, n := range m.nodes {
		n.cfg.Cluster.Zone = zones[i : i+1]
	}
	m.startWithFewShards()
	time.Sleep(time.Minute)

	found := m.problemsWithID(m.nodes[0], "node-indispensable")
	if pattern == "" {
		require.Empty(m.t, found)
		return
	}
	require.Len(m.t, found, 1)
	require.Regexp(m.t, pattern, found[0].Text+" "+found[0].Mend)
}

func (m *simulation) twoZonesGetFourReplicas() {
	m.requireIndispensable("aabb", "Restart the nodes with --cluster.replication-factor=4")
	m.rollOut(func(c *Config) { c.Cluster.ReplicationFactor = 4 })
	m.requireReplicas(4)
	m.requireIndispensable("aabb", "")

	// A load balancer sends each write to a node that is not being restarted, and no write is retried.
	written := 0
	for _, n := range m.nodes {
		ctx, stop := context.WithCancel(m.t.Context())
		var clients sync.WaitGroup
		clients.Go(func() {
			for turn, others := 0, m.othersThan(n); pause(ctx, 200*time.Millisecond); turn++ {
				written += len(m.put(others[turn%len(others)], time.Now(), 1))
			}
		})
		m.stop(n)
		time.Sleep(20 * time.Second)
		m.startServing(n)
		require.True(m.t, m.eventually(time.Minute, func() bool { return n.request(http.MethodGet, "/-/ready?whole=true", "", nil) == nil }))
		stop()
		clients.Wait()
	}
	time.Sleep(seenAfter)
	m.expect("a rolling restart", written, m.nodes...)
}
