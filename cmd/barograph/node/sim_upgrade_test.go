package node

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestUpgradeTrial(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"node down":  {3, 3, (*simulation).trialWithNodeDown},
		"automatic":  {3, 3, (*simulation).trialEndsAfterADay},
		"standalone": {1, 1, (*simulation).trialOfStandaloneNode},
		"saved":      {3, 3, (*simulation).finalizationIsSaved},
		"new":        {2, 2, (*simulation).newNodesAreFinalized},
		"new, mixed": {3, 3, (*simulation).newMixedCluster},
		"converted":  {1, 1, (*simulation).convertedDuringTrial},
		"recovery":   {3, 3, (*simulation).recoveryDuringTrial},
	})
}

// restartAs stops all nodes, lets some time pass, and starts them as a release.
func (m *simulation) restartAs(version uint8, after time.Duration) {
	m.stopEach()
	time.Sleep(after)
	for _, n := range m.nodes {
		n.cfg.protocol = version
	}
	m.startServing(m.nodes...)
	time.Sleep(15 * time.Second) // An election, and a round of gossip.
}

func upgradeOf(n *simNode) upgrade.Status { return *n.running().node.upgradeStatus() }

// A node that gossip has forgotten keeps an upgrade from being finalized, but turns no feature off.
func (m *simulation) trialWithNodeDown() {
	hook := m.newWebhook()
	defer hook.close()
	hook.configure(m.nodes...)
	m.restartAs(protocol.Oldest, 0)

	all := m.nodes
	m.stop(all[0])
	m.nodes = all[1:]
	m.restartAs(protocol.Current, 48*time.Hour)
	m.fireUsual(hook)
	require.Equal(m.t, upgrade.Status{Version: "0.8.0", WaitingFor: []string{"n0"}}, upgradeOf(all[1]))
	require.Contains(m.t, m.clusterCommand(all[1], "finalize", http.StatusUnprocessableEntity), "n0")

	m.nodes = all
	m.startReady()
	m.clusterCommand(all[1], "finalize", http.StatusUnprocessableEntity)
	m.restartAll(func(n *simNode) { n.cfg.protocol = protocol.Current })
	require.Contains(m.t, m.problemsOf(all[1]), "barograph cluster finalize")

	m.kill(m.faults, 0, all[0]) // Gossip does not know that yet.
	require.Contains(m.t, m.clusterCommand(all[1], "finalize", http.StatusUnprocessableEntity), "n0")
	m.startReady()
	for _, n := range all {
		m.clusterCommand(n, "finalize", http.StatusOK)
		require.Equal(m.t, upgrade.Status{Version: "0.9.0", Finalized: true}, upgradeOf(n))
	}
}

func (m *simulation) trialEndsAfterADay() {
	m.restartAs(protocol.Oldest, 0)
	m.restartAs(protocol.Current, 0)
	due := upgradeOf(m.nodes[0]).FinalizesAt
	require.WithinDuration(m.t, time.Now().Add(24*time.Hour), due, time.Minute)

	m.restartAs(protocol.Current, 24*time.Hour-11*time.Minute)
	time.Sleep(time.Until(due) - time.Second)
	for _, n := range m.nodes {
		require.Equal(m.t, upgrade.Status{Version: protocol.Release(protocol.Oldest), FinalizesAt: due}, upgradeOf(n))
	}
	time.Sleep(5 * time.Second)
	for _, n := range m.nodes {
		require.True(m.t, upgradeOf(n).Finalized)
	}
}

func (m *simulation) trialOfStandaloneNode() {
	const week = 7 * 24 * time.Hour
	n := m.standaloneNode()
	m.restartAs(protocol.Oldest, 0)
	m.restartAs(protocol.Current, 0)

	// The second attempt gets a whole day again.
	m.restartAs(protocol.Oldest, time.Hour)
	m.restartAs(protocol.Current, week)
	require.WithinDuration(m.t, time.Now().Add(24*time.Hour), upgradeOf(n).FinalizesAt, time.Minute)

	n.cfg.Cluster.Finalize = config.FinalizeManually
	m.restartAs(protocol.Current, week)
	time.Sleep(11 * time.Minute)
	require.False(m.t, upgradeOf(n).Finalized)
	require.Contains(m.t, m.problemsOf(n), "roll back to "+protocol.Release(protocol.Oldest))
	require.Empty(m.t, upgradeOf(n).RollbackSteps)

	// One start without the flag can still be corrected.
	n.cfg.Cluster.Finalize = ""
	m.restartAs(protocol.Current, 0)
	require.False(m.t, upgradeOf(n).Finalized)
	time.Sleep(11 * time.Minute)
	require.True(m.t, upgradeOf(n).Finalized)
}

// An earlier release reads the saved version before it opens the storage, and Raft only afterwards.
func (m *simulation) finalizationIsSaved() {
	m.restartAs(protocol.Oldest, 0)
	m.restartAs(protocol.Current, 0)
	requireSaved := func(n *simNode) {
		saved, err := protocol.ReadCached(n.disk(), n.cfg.Storage.Path)
		require.NoError(m.t, err)
		require.EqualValues(m.t, protocol.Current, saved.Version, n.name)
	}

	m.clusterCommand(m.nodes[0], "finalize", http.StatusOK)
	requireSaved(m.nodes[0])
	require.True(m.t, m.eventually(time.Minute, func() bool { return upgradeOf(m.nodes[1]).Finalized }))
	m.stop(m.nodes[1])
	requireSaved(m.nodes[1])
}

// A new cluster has the features of its oldest release.
func (m *simulation) newMixedCluster() {
	m.nodes[2].cfg.protocol = protocol.Oldest
	m.startReady()
	require.Equal(m.t, upgrade.Status{Version: protocol.Release(protocol.Oldest), WaitingFor: []string{"n2"}}, upgradeOf(m.nodes[0]))
}

// A standalone node that becomes a cluster keeps its version.
func (m *simulation) convertedDuringTrial() {
	clustered := m.nodes[0].cfg.Cluster
	n := m.standaloneNode()
	m.restartAs(protocol.Oldest, 0)
	m.put(n, time.Now(), 1)

	n.cfg.Cluster = clustered
	m.restartAs(protocol.Current, 0)
	require.Equal(m.t, protocol.Release(protocol.Oldest), upgradeOf(n).Version)
}

// Raft gets the version back that it has lost. Otherwise a node that joins later would take the cluster for too old.
func (m *simulation) recoveryDuringTrial() {
	m.restartAs(protocol.Oldest, 0)
	m.stopEach()
	for _, n := range m.nodes {
		require.NoError(m.t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "raft")))
	}
	m.restartAs(protocol.Current, 0)

	chosen, _ := m.requestRecovery("")
	m.stop(chosen)
	m.startReady()
	require.True(m.t, m.eventually(time.Minute, func() bool { return chosen.member().cluster.Group().Version() == protocol.Oldest }))
}

func (m *simulation) newNodesAreFinalized() {
	m.standaloneNode()
	m.nodes[1].cfg.Cluster.Join, m.nodes[1].cfg.Cluster.BootstrapExpect = nil, 1
	for range 2 {
		m.startServing(m.nodes...)
		for _, n := range m.nodes {
			require.True(m.t, upgradeOf(n).Finalized, n.name)
		}
		m.stopEach()
	}
}
