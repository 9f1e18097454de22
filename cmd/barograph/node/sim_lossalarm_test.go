package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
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

func TestAlertsWaitForTheLossAlarm(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"cluster": {5, 1, func(m *simulation) {
			for _, n := range m.nodes {
				n.cfg.Cluster.Shards = returnShards
			}
			m.alertsWaitForTheLossAlarm(m.startReady, func() {
				removed := m.nodes[4]
				m.stop(removed)
				m.nodes = m.nodes[:4]
				time.Sleep(15 * time.Second) // An election.
				m.clusterCommand(m.nodes[0], "remove?force=true&node="+removed.name, http.StatusOK)
			})
		}},
		"standalone": {1, 1, func(m *simulation) {
			n := m.standaloneNode()
			m.alertsWaitForTheLossAlarm(func() { m.startServing(n) }, func() {
				m.stop(n)
				require.NoError(m.t, deleteWAL(n, nil))
				m.startServing(n)
			})
		}},
	})
}

// alertsWaitForTheLossAlarm loses samples while the receiver is down, so that the alarm is late.
func (m *simulation) alertsWaitForTheLossAlarm(start, lose func()) {
	hook := m.newWebhook()
	defer hook.close()
	hook.configure(m.nodes...)
	start()
	m.put(m.nodes[0], time.Now(), 1)

	const count = "count(last_over_time(some[1h]))"
	m.call(http.MethodPost, "/config/v1/rules/team", fmt.Sprintf(
		"{name: alerts, interval: 5s, rules: [{alert: All, expr: '%[1]s >= %[2]d'}, {alert: Few, expr: '(%[1]s or vector(0)) < %[2]d'}]}", count, someSeries))
	firing := func() (names []string) {
		for _, name := range []string{"All", "Few"} {
			if strings.Contains(m.bodyOf(m.nodes[0], "/api/v1/alerts"), `"alertname":"`+name+`"`) {
				names = append(names, name)
			}
		}
		return names
	}
	require.True(m.t, m.eventually(time.Minute, func() bool { return slices.Equal(firing(), []string{"All"}) }))

	hook.down.Store(true)
	lose()
	time.Sleep(3 * time.Minute)
	require.Equal(m.t, []string{"All"}, firing())

	hook.down.Store(false)
	time.Sleep(30 * time.Second)
	require.Contains(m.t, hook.statuses(lossAlarm), "firing")
	require.Equal(m.t, []string{"Few"}, firing())
}
