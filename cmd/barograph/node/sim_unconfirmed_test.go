package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestRestartWhileAWriterIsAway(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"backfill":          {3, 3, (*simulation).backfillBehindAStoppedNode},
		"no other replica":  {3, 3, (*simulation).onlyRestartedReplicaHasTheDay},
		"dropped meanwhile": {3, 3, (*simulation).dayDroppedBesideAStoppedNode},
	})
}

// awaitResponseWith waits until the response to a GET contains a text, and returns it.
func (m *simulation) awaitResponseWith(n *simNode, path, text string) (body string) {
	m.t.Helper()
	found := m.eventually(3*time.Minute, func() bool {
		body = m.bodyOf(n, path)
		return strings.Contains(body, text)
	})
	require.True(m.t, found, "%s of %s lacks %s: %s", path, n.name, text, body)
	return body
}

func pathOfSum(at time.Time) string {
	return fmt.Sprintf("/api/v1/query?query=sum(some)&time=%d", at.Unix())
}

func (m *simulation) backfillBehindAStoppedNode() {
	m.startReady()
	all := m.nodes
	writer, survivor, restarted := all[0], all[1], all[2]
	old := time.Now().Add(-5 * oneDay).Truncate(time.Minute)
	m.stop(restarted)
	m.put(writer, old, 1)
	m.stop(writer)

	m.nodes = all[1:]
	m.startServing(restarted)
	m.requireProbe(restarted)
	require.Greater(m.t, storageOf(restarted).OldestRetained(), old.UnixMilli(), "it must lack the backfill")
	m.requireWholeSum(old)

	// Alone, it responds with a warning, also right after another restart.
	m.stop(survivor)
	m.nodes = all[2:]
	m.requireWarning(old, string(coverage.OnDownNode))
	m.stop(restarted)
	m.startServing(restarted)
	m.requireWarning(old, string(coverage.OnDownNode))

	// Two restarted replicas are a quorum.
	m.nodes = all[1:]
	m.startServing(survivor)
	m.requireProbe(survivor)
	m.requireWholeSum(old)

	m.nodes = all
	m.startReady()
	m.requireWholeSum(old)
	require.True(m.t, m.eventually(time.Minute, func() bool { return len(writer.member().cluster.Unconfirmed()) == 0 }))
}

func (m *simulation) onlyRestartedReplicaHasTheDay() {
	m.startReady()
	writer, small, restarted := m.nodes[0], m.nodes[1], m.nodes[2]
	old := m.fillTwoDays()
	m.dropOldDay(small, func() {})
	problems := m.awaitResponseWith(writer, "/api/v1/status/problems", "days-under-replicated")
	require.Contains(m.t, problems, "has dropped them on "+small.name+".")

	m.stop(writer)
	m.nodes = m.nodes[1:]
	m.requireWholeSum(old)

	m.stop(restarted)
	m.startServing(restarted)
	m.requireProbe(restarted)
	m.requireWarning(old, string(coverage.OnDownNode))
	require.NotContains(m.t, m.problemsOf(small), "queries-fail")

	const group = "{name: week, interval: 5s, rules: [{record: weekly, expr: 'sum(sum_over_time(some[7d]))'}]}"
	require.True(m.t, m.eventually(time.Minute, func() bool { return small.request(http.MethodPost, "/config/v1/rules/team", group, nil) == nil }))
	m.awaitResponseWith(small, "/api/v1/query?query=weekly", fmt.Sprintf(`,"%d"]`, 2*someSeries))
}

// dayDroppedBesideAStoppedNode has a size limit drop a time for which the third replica has a real gap.
func (m *simulation) dayDroppedBesideAStoppedNode() {
	m.startReady()
	pushed := time.Now()
	require.NoError(m.t, m.nodes[0].request(http.MethodPut, "/metrics/job/batch", "pushed 7\n", nil))
	time.Sleep(5 * time.Second)
	m.stopEach()
	time.Sleep(2 * oneDay)

	m.nodes = m.nodes[1:]
	small := m.nodes[0]
	m.startServing(m.nodes...)
	m.requireProbe(small)
	m.put(small, time.Now().Add(-oneDay), 1)
	m.awaitResponseWith(small, "/api/v1/query?query=pushed", `,"7"]`)
	require.NoError(m.t, storageOf(small).Seal(m.t.Context()))
	m.stop(small)
	m.limitToOneByte(small)
	m.startServing(small)
	require.True(m.t, m.eventually(time.Minute, func() bool { return len(storageOf(small).Stats(0).Parts) == 1 }))

	// After four hours, the search for the group's last values reaches back into the dropped days.
	m.stopEach()
	time.Sleep(4 * time.Hour)
	m.startServing(m.nodes...)
	for _, n := range m.nodes {
		m.awaitResponseWith(n, "/api/v1/query?query=pushed", `,"7"]`)
		err := n.request(http.MethodGet, pathOfSum(pushed), "", nil)
		require.True(m.t, hasStatus(err, http.StatusServiceUnavailable), "%s: %v", n.name, err)
	}
}
