package node

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// zoneHold is how long dead nodes keep their place in these simulations.
const zoneHold = time.Minute

// TestZones has five nodes in two zones lose the smaller one: what was acknowledged is read all the time, since no write was
// without the other zone, and writes are taken again once the hold time is over.
func TestZones(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestZones", simLimit, "-sim.scenario=zones")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 5, 3)
		for i, n := range s.nodes {
			n.cfg.Cluster.Zone = []string{"a", "b"}[i%2]
			n.cfg.Cluster.HoldTime = config.Duration(zoneHold)
		}
		s.run((*simulation).loseZone)
	})
}

func (m *simulation) loseZone() {
	all := m.nodes
	defer func() { m.nodes = all }()
	left, gone := []*simNode{all[0], all[2], all[4]}, []*simNode{all[1], all[3]}
	m.busy(10 * time.Second)
	began := time.Now()
	m.note("FAULT: the zone of %s and %s is gone", gone[0].name, gone[1].name)
	m.kill(m.faults, 100, gone...)
	m.nodes = left
	time.Sleep(5 * time.Second)
	m.readAll("without the zone")
	m.stop(left[1])
	m.start(left[1])
	if !m.eventually(20*time.Second, left[1].running().node.Ready) {
		m.fail("%s does not start", left[1].name)
		return
	}
	time.Sleep(2 * time.Second)
	m.readAll("after a restart")
	for !m.takesAll() {
		if time.Since(began) > zoneHold+3*time.Minute {
			m.fail("no writes %s after the loss of the zone", time.Since(began))
			return
		}
		m.readAll("while shards move")
		time.Sleep(time.Second)
	}
	m.note("all writes are taken %s after the loss of the zone", time.Since(began))
	m.busy(10 * time.Second)
	time.Sleep(2 * seenAfter)
	m.readAll("by the other zone alone")
	m.nodes = all
	m.startAll(gone)
	if m.settle("the return") {
		time.Sleep(2 * seenAfter)
		m.readAll("after the return")
	}
}

// readAll has every node answer, with all that was acknowledged.
func (m *simulation) readAll(when string) {
	for _, n := range m.nodes {
		ok, wrong := m.query(n.running(), m.ledger, time.Now(), time.Since(m.began)+simLateMax)
		if !ok || len(wrong) > 0 {
			m.fail("%s: %s answers %t:\n\t%s", when, n.name, ok, strings.Join(head(wrong, 8), "\n\t"))
		}
	}
}

// takesAll reports whether each node takes samples of all series.
func (m *simulation) takesAll() bool {
	rng := rand.New(rand.NewPCG(m.faults.Uint64(), 1))
	for _, n := range m.nodes {
		for range 10 {
			_, keys, body := m.ledger.batch(rng, time.Now())
			if !m.send(n, body) {
				return false
			}
			m.ledger.acknowledge(keys)
		}
	}
	return true
}

// send has a node take samples, and reports whether it did.
func (m *simulation) send(n *simNode, body string) bool {
	limit, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return n.running().do(limit, http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body)).Code == http.StatusOK
}

// eventually waits for something to become true, and reports whether it did.
func (m *simulation) eventually(within time.Duration, is func() bool) bool {
	for end := time.Now().Add(within); !is(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
