package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestCutOffNodeDistrustsItself(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"removed from three":      {3, 2, (*simulation).removalOfCutOffNode},
		"removed from seven":      {7, 1, (*simulation).removalOfCutOffNode},
		"backfill":                {3, 3, (*simulation).backfillWithoutAReplica},
		"backfill, with one link": {3, 3, (*simulation).backfillOverABrokenLink},
	})
}

// cutOffLast separates the last node from the others, and returns it.
func (m *simulation) cutOffLast() *simNode {
	last := m.nodes[len(m.nodes)-1]
	for _, n := range m.nodes[:len(m.nodes)-1] {
		m.net.Cut(n.name, last.name)
		m.net.Cut(last.name, n.name)
	}
	return last
}

func (m *simulation) removalOfCutOffNode() {
	m.startReady()
	m.put(m.nodes[0], time.Now(), 1)

	away := m.cutOffLast()
	require.True(m.t, m.eventually(2*time.Minute, func() bool {
		return m.nodes[0].running().do(m.t.Context(), http.MethodPost, "/api/v1/cluster/remove?force=true&node="+away.name, nil).Code == http.StatusOK
	}))
	require.Contains(m.t, m.bodyOf(away, "/api/v1/query?query=some&partial_response=true"), `"cause":"isolated"`)
}

// sumAt returns the response to a query for the samples that put has written with a timestamp.
func (m *simulation) sumAt(n *simNode, at time.Time) string {
	return m.bodyOf(n, fmt.Sprint("/api/v1/query?query=sum(some)&time=", at.Unix()+1))
}

func (m *simulation) backfillWithoutAReplica() {
	m.startReady()
	time.Sleep(time.Minute)
	old := time.Now().Add(-10 * time.Hour)

	away := m.cutOffLast()
	time.Sleep(6 * time.Second) // It is not isolated yet.
	m.put(m.nodes[0], old, 1)
	require.Contains(m.t, m.sumAt(away, old), `"cause":"on_down_node"`)

	// The node with the hints does not come back, but the other one has the samples.
	m.crash(100, m.nodes[:1])
	m.net.HealAll()
	m.requireBackfill(away, old)
}

func (m *simulation) backfillOverABrokenLink() {
	m.startReady()
	time.Sleep(time.Minute)
	old := time.Now().Add(-10 * time.Hour)

	writer, away := m.nodes[0], m.nodes[2]
	m.net.Cut(writer.name, away.name)
	m.net.Cut(away.name, writer.name)
	m.put(writer, old, 1)
	time.Sleep(3 * time.Second)
	m.crash(100, m.nodes[:1])
	m.requireBackfill(away, old)
}

// requireBackfill requires that a node has or reads all samples of a time, from when it has met the others until repair is done.
func (m *simulation) requireBackfill(n *simNode, at time.Time) {
	for range 20 {
		time.Sleep(30 * time.Second)
		body := m.sumAt(n, at)
		require.Contains(m.t, body, fmt.Sprintf(`,"%d"]`, someSeries))
	}
}
