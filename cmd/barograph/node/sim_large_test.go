package node

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// largeShapes are clusters in which most writes are forwarded.
var largeShapes = []shape{
	{nodes: 7, factor: 3},
	{nodes: 7, factor: 3, late: 1},
	{nodes: 7, factor: 2, late: 1},
	{nodes: 8, factor: 3, late: 1},
	{nodes: 9, factor: 3},
	{nodes: 9, factor: 3, late: 2},
	{nodes: 11, factor: 3, late: 1},
	{nodes: 12, factor: 3},
	{nodes: 10, factor: 5, late: 1},
}

// TestLargeCluster is TestSimulation with 7 to 12 nodes, in up to three zones. With every third seed, a rolling upgrade
// ends during the faults, and the cluster, which has the scattered layout, is then regrouped.
func TestLargeCluster(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		simulate(t, "TestLargeCluster", 2, 3*simLimit) // It has three times as many nodes.
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newSimulationOf(t, *simSeed, largeShapes)
		zones := []int{0, 2, 3, 3}[m.faults.IntN(4)]
		m.setZones(zones)
		if m.seed%3 == 1 {
			m.outdated = m.nodes[m.faults.IntN(m.first)]
			m.outdated.cfg.protocol = protocol.Oldest
			for _, n := range m.nodes {
				n.cfg.createAs020 = true
			}
		}
		m.note("%d zones; one node is not upgraded yet: %t", zones, m.outdated != nil)
		m.run()
	})
}

// setZones assigns the nodes to zones in turn.
func (f *fleet) setZones(zones int) {
	for i, n := range f.nodes {
		if zones > 0 {
			n.cfg.Cluster.Zone = fmt.Sprint("z", i%zones)
		}
	}
}

// upgrade restarts the last outdated node with the current protocol.
func (m *simulation) upgrade() func() {
	if n := m.outdated; n.running() != nil {
		m.note("FAULT: %s is upgraded", n.name)
		m.stop(n)
		n.cfg.protocol, m.outdated, m.upgraded = 0, nil, true
		m.start(n)
	}
	return nil
}

// regroup starts regrouping, and sometimes pauses it later.
func (m *simulation) regroup() func() {
	post := func(path string) {
		n := m.some(1)[0]
		if p := n.running(); p != nil {
			m.note("FAULT: POST %s to %s: %d", path, n.name, p.do(context.Background(), http.MethodPost, path, nil).Code)
		}
	}
	post("/api/v1/cluster/regroup")
	if m.faults.IntN(3) > 0 {
		return nil
	}
	return func() { post("/api/v1/cluster/regroup/pause") }
}
