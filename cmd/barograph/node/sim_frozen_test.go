package node

import (
	"context"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// frozenMost is how long a query may take while a node is frozen and not known to be.
const frozenMost = 1200 * time.Millisecond

// TestFrozenNode has a node stand still, which others notice after some seconds. Queries are answered by those that are left
// meanwhile, also those that are computed where the series are.
func TestFrozenNode(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestFrozenNode", simLimit, "-sim.scenario=frozen")
		return
	}
	bubble.Test(t, func(t *testing.T) { newScenario(t, 5, 3).run((*simulation).freezeOne) })
}

func (m *simulation) freezeOne() {
	m.busy(10 * time.Second)
	time.Sleep(2 * seenAfter)
	slowest := map[string]time.Duration{}
	for _, frozen := range m.nodes[1:] { // The first node needs only some of them for a query.
		m.pause(frozen)
		for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			for _, q := range []string{"count(sim)", "sim", "sum by (i) (rate(sim[1m]))"} {
				begin := time.Now()
				w := m.nodes[0].running().do(context.Background(), http.MethodGet, "/api/v1/query?"+url.Values{"query": {q}}.Encode(), nil)
				if w.Code != http.StatusOK {
					m.note("%s: %d %s", q, w.Code, w.Body)
				}
				slowest[q] = max(slowest[q], time.Since(begin))
			}
		}
		m.resume(frozen)
		if !m.settle("the thaw") {
			return
		}
	}
	for q, took := range slowest {
		m.note("%s took up to %s", q, took)
		if took > frozenMost {
			m.fail("%s took %s", q, took)
		}
	}
}
