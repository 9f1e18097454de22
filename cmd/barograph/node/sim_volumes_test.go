package node

import (
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestVolumeReplacement(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"by name":              {3, 3, func(m *simulation) { m.replaceVolumesInTurn(true) }},
		"by name, five nodes":  {5, 3, func(m *simulation) { m.replaceVolumesInTurn(true) }},
		"after the hold time":  {3, 3, func(m *simulation) { m.replaceVolumesInTurn(false) }},
		"old volume returns":   {3, 3, (*simulation).oldVolumeReturns},
		"another node is dead": {5, 3, (*simulation).replaceBesideADeadNode},
		"no majority":          {3, 3, (*simulation).probeNeedsMajority},
	})
}

func (m *simulation) passesProbe(n *simNode) bool {
	return n.running().do(m.t.Context(), http.MethodGet, "/-/ready?caught_up=true", nil).Code == http.StatusOK
}

// replaceVolume starts a node again with an empty data directory, under its old name, on another host.
func (m *simulation) replaceVolume(n *simNode) {
	m.stop(n)
	require.NoError(m.t, n.mem.RemoveAll(n.cfg.Storage.Path))
	require.NoError(m.t, n.mem.MkdirAll(n.cfg.Storage.Path, 0o700))
	syncAbove(m.t, n.mem, n.cfg.Storage.Path)
	m.startOnAnotherHost(n)
}

func (m *simulation) startOnAnotherHost(n *simNode) {
	n.name += "+"
	n.cfg.Cluster.AdvertiseHost = m.net.Host(n.name).IP().String()
	var join []string
	for _, member := range m.nodes {
		join = append(join, net.JoinHostPort(member.cfg.Cluster.AdvertiseHost, "11015"))
	}
	for _, member := range m.nodes {
		member.cfg.Cluster.Join = join
	}
	m.start(n)
}

// Each volume is replaced as soon as the last node has passed its probe. The first one crashes while it copies.
func (m *simulation) replaceVolumesInTurn(byName bool) {
	for _, n := range m.nodes {
		n.cfg.Cluster.ReplaceByName = byName
		n.cfg.Cluster.HoldTime = config.Duration(probeHold)
	}
	m.startReady()
	for i, n := range m.nodes {
		m.put(n, time.Now(), 1)
		m.replaceVolume(n)
		if i == 0 {
			time.Sleep(20 * time.Second)
			require.False(m.t, m.passesProbe(n))
			m.kill(m.faults, 0, n)
			m.start(n)
		}
		m.requireProbe(n)
		m.expect("a replacement", (i+1)*someSeries, m.nodes...)
	}
	m.setRule("quorum", 1)
	require.NotContains(m.t, m.instant("count(last_over_time(some[1h]))"), "warnings")
	if byName {
		require.NotContains(m.t, m.problemsOf(m.nodes[0]), `"node-`)
	}
}

func (m *simulation) probeNeedsMajority() {
	m.startReady()
	m.stopEach()
	first := m.nodes[0]
	m.startServing(first)
	time.Sleep(2 * time.Minute)
	require.Contains(m.t, m.bodyOf(first, "/-/ready?caught_up=true"), "has not reached a majority")

	m.start(m.nodes[1])
	require.True(m.t, m.eventually(time.Minute, func() bool { return m.passesProbe(first) }))
}

func (m *simulation) requireProbe(n *simNode) {
	m.t.Helper()
	require.True(m.t, m.eventually(10*time.Minute, func() bool { return m.passesProbe(n) }), m.bodyOf(n, "/-/ready?caught_up=true"))
}

func (m *simulation) startReplacingByName() {
	for _, n := range m.nodes {
		n.cfg.Cluster.ReplaceByName = true
	}
	m.startReady()
	m.put(m.nodes[0], time.Now(), 1)
}

func (m *simulation) oldVolumeReturns() {
	m.startReplacingByName()
	n := m.nodes[2]
	old := n.cfg.Storage.Path
	n.cfg.Storage.Path += "-new"
	require.NoError(m.t, os.MkdirAll(n.cfg.Storage.Path, 0o700))
	m.replaceVolume(n)
	m.requireProbe(n)

	m.stop(n)
	n.cfg.Storage.Path = old
	m.startOnAnotherHost(n)
	m.requireProbe(n)

	m.replaceVolume(m.nodes[1])
	m.requireProbe(m.nodes[1])
	m.setRule("quorum", 1)
	m.expect("the replacements", someSeries, m.nodes...)
}

// Some shards have one replica left, which may lack acknowledged samples. A restart must not make the probe forget them.
func (m *simulation) replaceBesideADeadNode() {
	m.startReplacingByName()
	dead, n := m.nodes[4], m.nodes[3]
	m.kill(m.faults, 0, dead)
	time.Sleep(time.Minute)
	m.replaceVolume(n)
	for range 2 {
		require.False(m.t, m.eventually(90*time.Second, func() bool { return m.passesProbe(n) }))
		require.Contains(m.t, m.bodyOf(n, "/-/ready?caught_up=true"), "too few living replicas")
		m.stop(n)
		m.start(n)
	}

	m.start(dead)
	m.requireProbe(n)
	m.requireProbe(dead)
	m.expect("the replacement", someSeries, m.nodes...)
}
