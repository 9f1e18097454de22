package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestReplicasThatLackData(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"one replica":                 {4, 3, (*simulation).oneReplicaDropsADay},
		"before the upgrade":          {3, 3, func(m *simulation) { m.dayDroppedBeforeUpgrade("1B") }},
		"limit lifted at the upgrade": {3, 3, func(m *simulation) { m.dayDroppedBeforeUpgrade("0") }},
		"unreached limit":             {3, 1, (*simulation).upgradeDropsNothing},
		"whole replica is down":       {3, 3, (*simulation).wholeReplicaIsDown},
		"last replica":                {3, 1, (*simulation).lastReplicaDropsADay},
		"short retention":             {3, 3, (*simulation).newcomerSkipsADay},
		"removed":                     {3, 1, (*simulation).lastReplicaIsRemoved},
	})
}

func storageOf(n *simNode) *storage.DB { return n.running().node.membership.Load().db }

// fillTwoDays gives each node two parts, and returns the time of the samples in the older one.
func (m *simulation) fillTwoDays() time.Time {
	const day = 24 * time.Hour
	old := time.Now().Add(-5*day + time.Hour).Truncate(time.Minute)
	m.put(m.nodes[0], old, 1)
	m.put(m.nodes[0], old.Add(3*day), 1)
	time.Sleep(time.Second)
	for _, n := range m.nodes {
		require.NoError(m.t, storageOf(n).Seal(m.t.Context()))
	}
	return old
}

// limitToOneByte gives a stopped node a confirmed size limit under which it keeps only its newest part.
func (m *simulation) limitToOneByte(n *simNode) {
	m.configure(n, "retention: {size: 1B}")
	require.NoError(m.t, n.cfg.Storage.RetentionConfirm.Set("1B"))
}

// dropOldDay restarts a node with a size limit, and calls check until the node has dropped all but its newest part.
func (m *simulation) dropOldDay(n *simNode, check func()) {
	m.stop(n)
	m.limitToOneByte(n)
	m.startUntilDayIsDropped(n, check)
}

// startUntilDayIsDropped is dropOldDay for a stopped node that has its limit.
func (m *simulation) startUntilDayIsDropped(n *simNode, check func()) {
	m.startServing(n)
	require.True(m.t, m.eventually(time.Minute, func() bool {
		check()
		return len(storageOf(n).Stats(0).Parts) == 1
	}))
	m.startReady()
}

// sumsAt returns the responses of all nodes to an instant query, and twice to a range query, which may be cached.
func (m *simulation) sumsAt(at time.Time) (bodies []string) {
	instant := fmt.Sprintf("/api/v1/query?query=sum(some)&time=%d", at.Unix())
	ranged := fmt.Sprintf("/api/v1/query_range?query=sum(some)&start=%d&end=%d&step=60", at.Unix(), at.Add(time.Minute).Unix())
	for _, n := range m.nodes {
		bodies = append(bodies, m.bodyOf(n, instant), m.bodyOf(n, ranged), m.bodyOf(n, ranged))
	}
	return bodies
}

func (m *simulation) requireWholeSum(at time.Time) {
	m.t.Helper()
	for _, body := range m.sumsAt(at) {
		require.Contains(m.t, body, fmt.Sprintf(`,"%d"]`, someSeries))
		require.NotContains(m.t, body, "warnings")
	}
}

func (m *simulation) requireWarning(at time.Time, warning string) {
	m.t.Helper()
	for _, body := range m.sumsAt(at) {
		require.Contains(m.t, body, `"status":"success"`)
		require.Contains(m.t, body, warning)
	}
}

func (m *simulation) oneReplicaDropsADay() {
	m.startReady()
	old := m.fillTwoDays()
	m.dropOldDay(m.nodes[0], func() { m.requireWholeSum(old) })
	m.requireWholeSum(old)

	m.kill(m.faults, 0, m.nodes...)
	m.configure(m.nodes[0], "retention: {size: 0}")
	m.startReady()
	m.requireWholeSum(old)

	// The copies come from the replicas that have the day.
	m.clusterCommand(m.nodes[0], "drain?node=n3", http.StatusOK)
	time.Sleep(5 * time.Second)
	m.startReady()
	m.requireWholeSum(old)
}

func (m *simulation) dayDroppedBeforeUpgrade(laterLimit string) {
	m.restartAs(protocol.Oldest, 0)
	old, limited := m.fillTwoDays(), m.nodes[0]
	m.dropOldDay(limited, func() {})
	m.stopEach()
	for _, n := range m.nodes {
		for _, name := range []string{"horizon", "version", tenureFile, markerFile} { // Release 0.4.0 has none of these.
			require.NoError(m.t, n.mem.Remove(filepath.Join(n.cfg.Storage.Path, name)))
		}
	}

	m.configure(limited, "retention: {size: "+laterLimit+"}")
	m.restartAs(protocol.Current, 0)
	m.requireWholeSum(old)
}

func (m *simulation) upgradeDropsNothing() {
	for _, n := range m.nodes {
		m.configure(n, "retention: {size: 100GB}")
	}
	m.restartAs(protocol.Oldest, 0)

	// Only one node has an old sample.
	old := time.Now().Add(-5 * oneDay).Truncate(time.Minute)
	m.put(m.nodes[0], time.Now(), 1)
	require.True(m.t, m.send(m.nodes[0], fmt.Sprintln("some", someSeries, old.UnixMilli())))

	for _, version := range []uint8{protocol.Current, protocol.Oldest, protocol.Current, protocol.Oldest} {
		m.restartAs(version, 0)
		m.requireWholeSum(old)
	}
}

func (m *simulation) lastReplicaDropsADay() {
	const warning = "size limit of the reachable replicas has deleted samples"
	m.startReady()
	old := m.fillTwoDays()
	m.requireWholeSum(old)
	m.dropOldDay(m.nodes[0], func() {})
	m.requireWarning(old, warning)
	m.requireWholeSum(old.Add(72 * time.Hour))
	require.NotContains(m.t, m.problemsOf(m.nodes[1]), "queries-fail")

	// The shards take their horizon along.
	m.clusterCommand(m.nodes[0], "drain?node=n0", http.StatusOK)
	time.Sleep(5 * time.Second)
	m.restartAll(func(*simNode) {})
	m.requireWarning(old, warning)

	// Once no node has the day, it is simply gone.
	for _, n := range m.nodes[1:] {
		require.NoError(m.t, storageOf(n).Seal(m.t.Context()))
		m.dropOldDay(n, func() {})
	}
	time.Sleep(5 * time.Second)
	for _, body := range m.sumsAt(old) {
		require.Contains(m.t, body, `"result":[]`)
		require.NotContains(m.t, body, "warnings")
	}
}

func (m *simulation) newcomerSkipsADay() {
	m.startReady()
	old, short := m.fillTwoDays(), m.nodes[0]
	short.cfg.Cluster.ReplaceByName = true
	m.configure(short, "retention: {time: 3d}")
	require.NoError(m.t, short.cfg.Storage.RetentionConfirm.Set("3d"))
	m.replaceVolume(short)
	require.True(m.t, m.eventually(10*time.Minute, func() bool { return m.passesProbe(short) }))
	require.Greater(m.t, storageOf(short).OldestRetained(), old.UnixMilli())
	m.requireWholeSum(old)

	m.stop(short)
	m.configure(short, "retention: {time: 30d}")
	m.startServing(short)
	m.requireWholeSum(old)
}

func (m *simulation) lastReplicaIsRemoved() {
	const warning = "a node that was removed may have had the last copy"
	m.startReady()
	old := m.fillTwoDays()
	m.stop(m.nodes[2])
	m.nodes = m.nodes[:2]
	time.Sleep(10 * time.Second)
	m.clusterCommand(m.nodes[0], "remove?force=true&node=n2", http.StatusOK)
	time.Sleep(2 * time.Second)
	m.requireWarning(old, warning)

	m.restartAs(protocol.Current, 2*time.Hour)
	m.requireWarning(old, warning)
	require.Contains(m.t, m.problemsOf(m.nodes[1]), "cluster acknowledge-loss")
	now := time.Now().Truncate(time.Second)
	m.put(m.nodes[0], now, 1)
	m.requireWholeSum(now)

	// A node that misses the acknowledgement does not bring the warning back.
	m.stop(m.nodes[1])
	m.clusterCommand(m.nodes[0], "acknowledge-loss", http.StatusOK)
	m.restartAs(protocol.Current, 0)
	for _, body := range m.sumsAt(old) {
		require.NotContains(m.t, body, "warnings")
	}
}

func (m *simulation) wholeReplicaIsDown() {
	m.startReady()
	old, whole := m.fillTwoDays(), m.nodes[2]
	for _, n := range m.nodes[:2] {
		m.dropOldDay(n, func() {})
		m.stop(n)
		m.configure(n, "retention: {size: 0}")
		m.startReady()
	}
	m.stop(whole)
	time.Sleep(10 * time.Second)

	// Backups and standbys read in this way.
	all := &series.ShardSet{}
	all.Add(0)
	reader := m.nodes[0].running().node.membership.Load().engine.Shards()
	_, missing, err := reader.Read(m.t.Context(), all, old.UnixMilli(), old.UnixMilli())
	require.NoError(m.t, err)
	require.Equal(m.t, all, missing)

	m.startReady()
	whole.cfg.Cluster.ReplaceByName = true
	m.replaceVolume(whole)
	m.requireProbe(whole)
	m.requireWarning(old, "a node that was removed may have had the last copy")
	m.requireWholeSum(old.Add(72 * time.Hour))
}
