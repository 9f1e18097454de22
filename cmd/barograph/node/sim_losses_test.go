package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestLostSamples(t *testing.T) {
	testenv.NoRace(t)
	on := func(nodes, factor int, play func(*losing)) operation {
		return operation{nodes, factor, func(m *simulation) { play(newLosing(m)) }}
	}
	runOperations(t, map[string]operation{
		"WAL of each node in turn":         on(3, 3, (*losing).walsInTurn),
		"WAL, with a clock that is behind": on(3, 3, (*losing).walAndWrongClock),
		"corrupt WAL, then a restart":      on(3, 3, (*losing).corruptWALCountsOnce),
		"WAL of two nodes":                 on(3, 3, (*losing).twoWALs),
		"WAL of all nodes":                 on(3, 3, (*losing).allWALs),
		"WAL of a standalone node":         on(1, 1, (*losing).standaloneWAL),
		"two losses of a standalone node":  on(1, 1, (*losing).standaloneLosesTwice),
		"old volume":                       on(3, 3, (*losing).oldVolume),
		"old volume, two replicas":         on(3, 2, (*losing).oldVolume),
		"old volume, restarted peers":      on(3, 3, (*losing).oldVolumeStartsFirst),
		"old volume beside a dead node":    on(3, 3, (*losing).oldVolumeBesideADeadNode),
		"old volume without its hints":     on(3, 3, (*losing).oldVolumeLosesHints),
		"old volume, deletions":            on(3, 3, func(m *losing) { m.deletionsStay(m.saveVolume) }),
		"snapshot, deletions":              on(3, 3, func(m *losing) { m.deletionsStay(m.saveSnapshot) }),
		"snapshots of all nodes":           on(3, 3, (*losing).allSnapshots),
		"power loss and mixed releases":    on(3, 3, (*losing).nothingInvented),
	})
}

// losing is a simulation in which nodes lose samples.
type losing struct {
	*simulation
	late    time.Time // long before the times that any other gap covers
	batches int       // that the cluster should have, each at the present and at late
	stores  sync.Map  // the latest *storage.DB of each node
}

func newLosing(m *simulation) *losing {
	l := &losing{simulation: m, late: time.Now().Add(-48 * time.Hour)}
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = monthShards
		n.cfg.opened = func(db *storage.DB) { l.stores.Store(n, db) }
	}
	return l
}

// startReady also waits for the durable change logs, which a new store gets at its first maintenance. Losses are detected by them.
func (m *losing) startReady() {
	m.simulation.startReady()
	for _, db := range m.stores.Range {
		require.True(m.t, m.eventually(time.Minute, func() bool { return db.(*storage.DB).SyncedStamp().Life != 0 }))
	}
}

// write writes a current and a late batch through a node.
func (m *losing) write(n *simNode) {
	time.Sleep(2 * time.Second) // The last stamp is over a second old.
	m.batches++
	m.put(n, time.Now(), 1)
	m.put(n, m.late.Add(-time.Duration(m.batches)*time.Second), 1)
	time.Sleep(100 * time.Millisecond)
}

func (m *losing) deleteWALs(nodes ...*simNode) {
	for _, n := range nodes {
		m.stop(n)
		require.NoError(m.t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "wal")))
	}
}

// saveVolume copies the volume of a running node. rollBack kills the node, and puts the copy in place.
func (m *losing) saveVolume(n *simNode) (rollBack func()) {
	saved := n.mem.CrashClone(vfs.CrashCloneCfg{})
	return func() {
		m.kill(m.faults, 0, n)
		n.mem = saved.CrashClone(vfs.CrashCloneCfg{})
	}
}

// saveSnapshot is like saveVolume, for a snapshot of the store.
func (m *losing) saveSnapshot(n *simNode) (rollBack func()) {
	name := m.snapshot(n)
	return func() {
		m.stop(n)
		m.restore(n, name)
	}
}

func (m *losing) countAt(n *simNode, at time.Time) string {
	return m.bodyOf(n, fmt.Sprintf("/api/v1/query?query=sum(count_over_time(some[1h]))&time=%d", at.Unix()+1))
}

// answers reports whether a node answers a query, without a warning about absent peers, and requires that the answer is right.
func (m *losing) answers(n *simNode, at time.Time) bool {
	m.t.Helper()
	body := m.countAt(n, at)
	missesPeers := strings.Contains(body, `"cause":"isolated"`) || strings.Contains(body, `"cause":"on_down_node"`)
	if !strings.Contains(body, `"status":"success"`) || missesPeers {
		return false
	}
	require.Contains(m.t, body, fmt.Sprintf(`,"%d"]`, m.batches*someSeries), "%s at %s", n.name, at)
	require.NotContains(m.t, body, "warnings")
	return true
}

// startAndWatch starts a node, and checks the answers of all until it passes its startup probe.
func (m *losing) startAndWatch(started *simNode) {
	m.t.Helper()
	m.start(started)
	began := time.Now()
	for !m.passesProbe(started) {
		require.Less(m.t, time.Since(began), time.Minute, m.bodyOf(started, "/-/ready?caught_up=true"))
		for _, n := range m.nodes {
			if n.running() != nil {
				m.answers(n, time.Now())
				m.answers(n, m.late)
			}
		}
		time.Sleep(time.Millisecond + time.Since(began)/4)
	}
	m.note("%s passes its probe after %s", started.name, time.Since(began))
}

// requireWhole waits for all gaps to close. Each node then reads its own replicas.
func (m *losing) requireWhole() {
	m.t.Helper()
	require.True(m.t, m.settle("a loss"))
	for _, n := range m.nodes {
		require.True(m.t, m.answers(n, time.Now()) && m.answers(n, m.late), n.name)
		require.NotContains(m.t, m.problemsOf(n), "samples-lost")
	}
}

// lossesOf returns the number of losses that the present process of a node has detected.
func (m *losing) lossesOf(n *simNode) int { return int(m.metric(n, "barograph_repair_losses_total")) }

func (m *losing) walsInTurn() {
	m.startReady()
	for _, n := range m.nodes {
		m.write(n)
		m.deleteWALs(n)
		m.startAndWatch(n)
		require.Equal(m.t, 1, m.lossesOf(n))
	}
	m.requireWhole()
}

func (m *losing) corruptWALCountsOnce() {
	m.startReady()
	n := m.nodes[2]
	m.write(n)
	m.stop(n)
	require.NoError(m.t, garbleFrames(n, nil))

	for _, losses := range []int{1, 0} {
		m.startAndWatch(n)
		m.requireWhole()
		require.Equal(m.t, losses, m.lossesOf(n))
		m.stop(n)
	}
}

func (m *losing) walAndWrongClock() {
	m.startReady()
	n := m.nodes[2]
	m.write(n)
	m.deleteWALs(n)
	n.cfg.clock = func() time.Time { return time.Now().Add(-24 * time.Hour) }
	m.startAndWatch(n)
	m.requireWhole()
}

// The third replica has everything, so nothing is lost.
func (m *losing) twoWALs() {
	m.startReady()
	m.write(m.nodes[0])
	m.deleteWALs(m.nodes[:2]...)
	m.start(m.nodes[0])
	m.startAndWatch(m.nodes[1])
	m.requireWhole()
}

func (m *losing) allWALs() {
	m.startReady()
	first := m.nodes[0]
	for range 2 {
		m.write(first)
		m.deleteWALs(m.nodes...)
		m.startAll(m.nodes)
		require.True(m.t, m.eventually(time.Minute, func() bool {
			for _, n := range m.nodes {
				if body := m.countAt(n, m.late); strings.Contains(body, `"status":"success"`) {
					require.Contains(m.t, body, "replicas have lost data")
				}
			}
			return m.settled() == ""
		}))
		m.requireWarning(m.late, "replicas have lost data")
		require.Contains(m.t, m.problemsOf(first), "samples-lost")

		m.clusterCommand(first, "acknowledge-loss", http.StatusOK)
		time.Sleep(overNotice)
		require.NotContains(m.t, m.countAt(m.nodes[1], m.late), "warnings")
	}
}

func (m *losing) standaloneWAL() {
	n := m.standaloneNode()
	m.startReady()
	m.write(n)
	require.NotContains(m.t, m.problemsOf(n), "samples-lost")

	m.deleteWALs(n)
	for range 2 {
		m.stop(n)
		m.startReady()
		require.Contains(m.t, m.problemsOf(n), "the write-ahead log was missing")
		require.Contains(m.t, m.countAt(n, m.late), `"cause":"lost"`)
		require.NotContains(m.t, m.countAt(n, time.Now().Add(2*time.Hour)), "warnings")
	}
	require.NoError(m.t, n.mem.Remove(filepath.Join(n.cfg.Storage.Path, integrity.LossFile)))
	require.NotContains(m.t, m.countAt(n, m.late), "warnings")
	time.Sleep(time.Second)
	require.NotContains(m.t, m.problemsOf(n), "samples-lost")
}

// A second loss extends the first one, but copying the data directory does not.
func (m *losing) standaloneLosesTwice() {
	n := m.standaloneNode()
	m.startReady()
	m.write(n)
	m.deleteWALs(n)
	m.startReady()

	m.write(n)
	afterFirstLoss := fmt.Sprintf("/api/v1/query?query=some[1s]&time=%d", time.Now().Unix()+1)
	m.write(n)
	m.stop(n)
	path := filepath.Join(n.cfg.Storage.Path, integrity.LossFile)
	record, err := durable.Read(n.mem, path, 1<<10)
	require.NoError(m.t, err)
	require.NoError(m.t, durable.Replace(n.mem, path, record))
	m.startReady()
	require.Contains(m.t, m.countAt(n, m.late), `"cause":"lost"`)
	require.NotContains(m.t, m.bodyOf(n, afterFirstLoss), "warnings")

	m.write(n)
	m.deleteWALs(n)
	m.startReady()
	require.Contains(m.t, m.bodyOf(n, afterFirstLoss), `"cause":"lost"`)
	m.awaitBody(n, "/api/v1/status/problems", "cluster acknowledge-loss")

	for range 2 { // The command may be repeated.
		m.clusterCommand(n, "acknowledge-loss", http.StatusOK)
		require.NotContains(m.t, m.countAt(n, m.late), "warnings")
	}
}

// The same copy is put back twice. The second time, the node crashes as soon as it has noticed.
func (m *losing) oldVolume() {
	m.startReady()
	n := m.nodes[2]
	m.write(n)
	rollBack := m.saveVolume(n)

	m.write(m.nodes[0])
	rollBack()
	m.startAndWatch(n)
	require.Equal(m.t, 1, m.lossesOf(n))
	m.requireWhole()

	m.write(n)
	rollBack()
	m.start(n)
	for m.lossesOf(n) == 0 {
		require.False(m.t, m.passesProbe(n))
		time.Sleep(5 * time.Millisecond)
	}
	m.kill(m.faults, 0, n)
	m.startAndWatch(n)
	m.requireWhole()
}

func (m *losing) oldVolumeStartsFirst() {
	m.startReady()
	n := m.nodes[2]
	m.write(n)
	rollBack := m.saveVolume(n)
	m.write(n)
	time.Sleep(6 * time.Second) // The peers save the stamp.
	m.kill(m.faults, 0, m.nodes...)
	rollBack()

	m.startServing(n)
	require.Regexp(m.t, `"status":"success".*"warnings"`, m.countAt(n, m.late))
	time.Sleep(30 * time.Second) // It is isolated by then.
	require.Regexp(m.t, `"status":"success".*"warnings"`, m.countAt(n, m.late))

	m.start(m.nodes[0])
	m.startAndWatch(m.nodes[1])
	m.requireWhole()
}

func (m *losing) oldVolumeBesideADeadNode() {
	m.startReady()
	survivor, dead, n := m.nodes[0], m.nodes[1], m.nodes[2]
	rollBack := m.saveVolume(n)
	m.write(n)
	time.Sleep(6 * time.Second) // The peers save the stamp.
	m.kill(m.faults, 0, dead)
	rollBack()

	// The probe waits for a slow repair, but not for the dead node.
	n.cfg.Cluster.MoveRate = 32
	m.startServing(n)
	m.requireProbe(n)
	require.EqualValues(m.t, 2*someSeries, m.metric(n, "barograph_repair_samples_total"))
	require.Greater(m.t, time.Since(n.running().node.started), 40*time.Second, "the repair was not slow")

	m.write(survivor)
	require.True(m.t, m.answers(n, m.late))
	require.Contains(m.t, m.bodyOf(n, "/api/v1/query?query=count(last_over_time(some[10s]))"), fmt.Sprintf(`,"%d"]`, someSeries))
	require.Contains(m.t, m.countAt(n, time.Now()), `"cause":"on_down_node"`)

	m.start(dead)
	m.requireWhole()
	require.Equal(m.t, 1, m.lossesOf(n), "the stamp of the dead node is from before the repair")
}

func (m *losing) oldVolumeLosesHints() {
	m.startReady()
	away, n := m.nodes[1], m.nodes[2]
	rollBack := m.saveVolume(n)
	m.stop(away)
	m.write(n)
	time.Sleep(15 * time.Second)
	rollBack()

	m.startServing(n)
	m.startAndWatch(away)
	m.requireWhole()
}

// Two batches are deleted, and the first is written again.
func (m *losing) deletionsStay(save func(*simNode) (rollBack func())) {
	m.startReady()
	n := m.nodes[2]
	m.write(n)
	m.write(n)
	rollBack := save(n)
	m.admin(n, "delete_series?match[]=some")
	m.batches = 0
	m.write(n)
	time.Sleep(5 * time.Second) // The leader trims the list of deletions every second.
	m.stopEach()
	m.startReady()

	rollBack()
	m.startAndWatch(n)
	m.requireWhole()
	m.stop(n)
	require.Len(m.t, m.held(n), 2*someSeries)
}

// The manual's rollback undoes writes and deletions, and leaves no warning.
func (m *losing) allSnapshots() {
	m.startReady()
	m.write(m.nodes[0])
	var rollBacks []func()
	for _, n := range m.nodes {
		rollBacks = append(rollBacks, m.saveSnapshot(n))
	}
	m.admin(m.nodes[0], "delete_series?match[]=some")
	m.put(m.nodes[0], time.Now(), 1)
	time.Sleep(5 * time.Second)

	for _, rollBack := range rollBacks {
		rollBack()
	}
	m.startServing(m.nodes[:2]...)
	m.kill(m.faults, 0, m.nodes[0])
	m.startServing(m.nodes[0], m.nodes[2])
	m.requireWhole()
}

func (m *losing) nothingInvented() {
	requireNoLoss := func() {
		m.requireWhole()
		for _, n := range m.nodes {
			require.Zero(m.t, m.lossesOf(n), n.name)
		}
	}
	n := m.nodes[2]
	n.cfg.Storage.WALSync = "off"
	m.restartAs(protocol.Oldest, 0)
	for _, version := range []uint8{protocol.Current, protocol.Oldest, protocol.Current, protocol.Oldest, protocol.Current} {
		m.write(n)
		m.stop(n)
		n.cfg.protocol = version
		m.startAndWatch(n)
		requireNoLoss()
	}

	// The node loses whole records of its WAL, and gets them back.
	m.restartAs(protocol.Current, 0)
	m.write(n)
	time.Sleep(6 * time.Second)
	m.kill(m.faults, 0, m.nodes...)
	m.startAll(m.nodes)
	requireNoLoss()
	require.EqualValues(m.t, 2*someSeries, m.metric(n, "barograph_repair_samples_total"))
}
