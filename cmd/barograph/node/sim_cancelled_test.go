package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestCancelledMove has a node finish a copy whose move was cancelled while it was down. Writes miss it, and the same move
// starts again while the node waits for a leader to record the old copy as complete. It must copy the shards again.
func TestCancelledMove(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestCancelledMove", simLimit, "-sim.scenario=cancelled")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 4, 3)
		for i, n := range s.nodes {
			n.cfg.Cluster.Zone = fmt.Sprint("z", i%2)
			n.cfg.Cluster.BootstrapExpect, n.cfg.Cluster.OutboxSize = 3, 0
			// The order of the IDs decides which replicas move first. Only moves out of the first zone are cancelled.
			id := placement.NodeID{15: byte(i + 1)}
			require.NoError(t, durable.Replace(n.mem, filepath.Join(n.cfg.Storage.Path, "node-id"), []byte(id.String())))

			// A node that has an ID but no store has lost its samples.
			db, err := storage.Open(n.cfg.Storage.Path, storage.Options{FS: n.mem})
			require.NoError(t, err)
			require.NoError(t, db.Close())
		}
		late := s.nodes[3]
		s.nodes = s.nodes[:3]
		s.run(func(m *simulation) { m.cancelMove(late) })
	})
}

func (m *simulation) cancelMove(late *simNode) {
	m.nodes = append(m.nodes, late)
	first, second := []*simNode{m.nodes[0], m.nodes[2]}, []*simNode{m.nodes[1], late}
	moving := func(n *simNode) int {
		s, err := n.running().status()
		require.NoError(m.t, err)
		return s.Moving
	}
	m.start(late)
	if !m.eventually(time.Minute, func() bool { return late.running().node.Ready() && moving(late) > 0 }) {
		m.fail("no move starts")
		return
	}
	m.busy(3 * time.Second)
	before := moving(late)
	m.kill(m.faults, 100, second...)
	if !m.eventually(time.Minute, func() bool { return max(moving(first[0]), moving(first[1])) < before }) {
		m.fail("no move is cancelled")
		return
	}
	m.kill(m.faults, 100, first...)

	// The second zone has everything, and still knows of the moves. It has no quorum of voters.
	m.startAll(second)
	copied := func(n cluster.NodeStatus) bool {
		return n.Name == late.name && n.Copy != nil && n.Copy.DaysDone > 0 && n.Copy.DaysLeft == 0
	}
	if !m.eventually(time.Minute, func() bool {
		s, err := late.running().status()
		return err == nil && slices.ContainsFunc(s.Nodes, copied)
	}) {
		m.fail("the old copy is not finished")
		return
	}
	m.startAll(first)
	m.busy(5 * time.Second)
	if m.settle("the return") {
		time.Sleep(2 * seenAfter)
		m.readAll("after the moves")
	}
}
