package node

import (
	"flag"
	"testing"
	"time"

	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simCalm = flag.Bool("sim.calm", false, "run the simulation of many nodes that start together in this process, and print its history")

// TestStartTakesFewCalls starts a cluster. Each node that becomes ready changes the view of all others, and they must
// not send each of those views to every node. A large cluster without pushed groups leaves that to gossip.
func TestStartTakesFewCalls(t *testing.T) {
	testenv.NoRace(t)
	if *simCalm {
		for nodes, maxPerPair := range map[int]float64{share.MaxAlwaysNotify: 3, share.MaxAlwaysNotify + 1: 0} {
			bubble.Test(t, func(t *testing.T) {
				m := newScenario(t, nodes, 3)
				defer m.report()
				defer m.end()
				m.startAll(m.nodes)
				for _, n := range m.nodes {
					for !n.running().node.Ready() {
						time.Sleep(100 * time.Millisecond)
					}
				}
				m.countViewsSent(maxPerPair)
			})
		}
		return
	}
	t.Parallel()
	apart(t, "TestStartTakesFewCalls", simLimit, "-sim.calm")
}

func (m *simulation) countViewsSent(maxPerPair float64) {
	time.Sleep(5 * time.Second) // The last changes are sent after a pause.
	calls := 0.0
	for _, n := range m.nodes {
		families, err := n.running().node.gatherer.Gather()
		if err != nil {
			m.fail("metrics of %s: %v", n.name, err)
		}
		for _, f := range families {
			for _, metric := range f.GetMetric() {
				labels := map[string]string{}
				for _, l := range metric.GetLabel() {
					labels[l.GetName()] = l.GetValue()
				}
				if labels["method"] == "share.Tell" && labels["side"] == "dial" {
					calls += metric.GetCounter().GetValue()
				}
			}
		}
	}
	perPair := calls / float64(len(m.nodes)*(len(m.nodes)-1))
	m.note("%.1f calls from each node to each other one", perPair)
	if perPair > maxPerPair || perPair == 0 && maxPerPair > 0 {
		m.fail("each node has sent its view %.1f times to each other one", perPair)
	}
}
