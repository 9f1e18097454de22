package node

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestTwoDisks has two of three nodes lose all they have, one soon after the other. The third one has everything, and
// the cluster heals itself: each comes back under its name and at its address, which says that what was there is lost.
func TestTwoDisks(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestTwoDisks", simLimit, "-sim.scenario=disks")
		return
	}
	bubble.Test(t, func(t *testing.T) { newScenario(t, 3, 3).run((*simulation).loseDisks) })
}

func (m *simulation) loseDisks() {
	all := m.nodes
	defer func() { m.nodes = all }()
	m.busy(10 * time.Second)
	time.Sleep(2 * seenAfter)
	for _, n := range m.nodes[1:] {
		m.note("FAULT: %s loses its disk", n.name)
		m.kill(m.faults, 100, n)
		if err := n.mem.RemoveAll(n.cfg.Storage.Path); err != nil {
			m.fail("%v", err)
		}
		if err := n.mem.MkdirAll(n.cfg.Storage.Path, 0o700); err != nil {
			m.fail("%v", err)
		}
		syncAbove(m.t, n.mem, n.cfg.Storage.Path)
		time.Sleep(time.Second)
		m.start(n)
		if !m.eventually(20*time.Second, n.running().node.Ready) {
			m.fail("%s does not become ready", n.name)
			return
		}
		time.Sleep(25 * time.Second)
	}
	if !m.eventually(time.Minute, m.takesAll) {
		m.fail("writes are not taken")
	}

	// The cluster can't know that no sample was on these two disks alone.
	require.Contains(m.t, m.instant("some"), "may have had the last copy")
	m.clusterCommand(m.nodes[0], "acknowledge-loss", http.StatusOK)
	time.Sleep(2 * seenAfter)
	m.readAll("after the loss of two disks")
	whole := func() bool {
		s, err := m.nodes[0].running().status()
		return err == nil && s.Moving+s.Waiting+s.Thin == 0
	}
	if !m.eventually(settleTime, whole) {
		m.fail("shards lack replicas")
	}
	m.kill(m.faults, 100, m.nodes[0])
	m.nodes = m.nodes[1:]
	answered := func() bool { // Its death may have to be noticed first.
		for _, n := range m.nodes {
			if ok, _ := m.query(n.running(), m.ledger, time.Now(), time.Since(m.began)+simLateMax); !ok {
				return false
			}
		}
		return true
	}
	if !m.eventually(20*time.Second, answered) {
		m.fail("no answers without the node that had everything")
	}
	m.readAll("without the node that had everything")
}
