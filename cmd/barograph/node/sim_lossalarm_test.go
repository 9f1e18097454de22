package node

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const lossAlarm = "BarographSamplesLost"

func TestLostSamplesAreAnAlarm(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"cluster":    {5, 1, (*simulation).lossAlarmOfCluster},
		"standalone": {1, 1, (*simulation).lossAlarmOfStandaloneNode},
	})
}

// Four nodes are left, so a rolling restart changes which three send the alarm.
func (m *simulation) lossAlarmOfCluster() {
	hook := m.newWebhook()
	defer hook.close()
	hook.configure(m.nodes...)
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = returnShards
	}
	m.startReady()
	m.put(m.nodes[0], time.Now(), 1)

	removed := m.nodes[4]
	m.stop(removed)
	m.nodes = m.nodes[:4]
	time.Sleep(15 * time.Second) // An election.
	m.clusterCommand(m.nodes[0], "remove?force=true&node="+removed.name, http.StatusOK)
	m.requireLossAlarmUntilAcknowledged(hook)
}

func (m *simulation) lossAlarmOfStandaloneNode() {
	hook := m.newWebhook()
	defer hook.close()
	n := m.standaloneNode()
	hook.configure(n)
	m.startServing(n)
	m.put(n, time.Now(), 1)

	m.stop(n)
	require.NoError(m.t, deleteWAL(n, nil))
	m.startServing(n)
	m.requireLossAlarmUntilAcknowledged(hook)
}

func (m *simulation) requireLossAlarmUntilAcknowledged(hook *simWebhook) {
	const overRestoredHold = 6 * time.Minute
	require.True(m.t, m.eventually(time.Minute, func() bool { return len(hook.statuses(lossAlarm)) > 0 }))
	for _, n := range m.nodes {
		m.stop(n)
		time.Sleep(30 * time.Second)
		m.startServing(n)
	}
	time.Sleep(overRestoredHold)
	require.NotContains(m.t, hook.statuses(lossAlarm), "resolved")

	m.clusterCommand(m.nodes[0], "acknowledge-loss", http.StatusOK)
	time.Sleep(time.Minute)
	statuses := hook.statuses(lossAlarm)
	require.Equal(m.t, "resolved", statuses[len(statuses)-1])
}
