package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const simQuota = 10_000

// A user's limit on active series holds within 10 % on nine nodes, however its writes arrive.
func TestSeriesLimitOfUsers(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestSeriesLimitOfUsers", simLimit, "-sim.scenario=quota")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 9, 3)
		s.setZones(3)
		for _, n := range s.nodes {
			n.cfg.Cluster.OutboxSize, n.cfg.Storage.ChunkMemory = 0, 0
		}
		s.setQuotas(simQuota)
		s.run((*simulation).fillQuotas)
	})
}

func (m *simulation) setQuotas(limit int) {
	var users []string
	for _, name := range []string{"burst", "steady"} {
		users = append(users, ownerUser(name, fmt.Sprintf("roles: [read, write], scope: {labels: {team: %s}}, limits: {active_series: %d}", name, limit)))
	}
	m.setUsers(users...)
}

// importSeries writes the series with the numbers in [from, to) as a user, and reports whether all were accepted.
func (m *simulation) importSeries(n *simNode, user string, from, to int) bool {
	var body strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&body, "m{i=\"%d\"} 1\n", i)
	}
	r, w := httptest.NewRequestWithContext(m.t.Context(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body.String())), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+user)
	n.running().handler.ServeHTTP(w, r)
	if w.Code != http.StatusOK && (w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), ingest.TooManyUserSeries.ID())) {
		m.fail("%s responds to %s with %d: %s", n.name, user, w.Code, w.Body)
	}
	return w.Code == http.StatusOK
}

// importAtOnce sends two requests to every node at the same time, which together have the series in [from, to).
func (m *simulation) importAtOnce(user string, from, to int) bool {
	var senders sync.WaitGroup
	var rejected atomic.Bool
	requests := 2 * len(m.nodes)
	for i := range requests {
		senders.Go(func() {
			if !m.importSeries(m.nodes[i/2], user, from+(to-from)*i/requests, from+(to-from)*(i+1)/requests) {
				rejected.Store(true)
			}
		})
	}
	senders.Wait()
	return !rejected.Load()
}

// requireSeries checks how many series a user has, by a query and by the metrics of the nodes.
func (m *simulation) requireSeries(user string, limit int) (stored int) {
	time.Sleep(seenAfter)
	replicas := 0.0
	for _, n := range m.nodes {
		replicas += m.metric(n, fmt.Sprintf("barograph_quota_active_series{user=%q}", user))
	}
	stored = int(replicas) / 3
	require.Contains(m.t, m.callAs(user, http.MethodGet, "/api/v1/query?query=count(m)", ""), fmt.Sprintf(`"%d"]`, stored))
	require.InEpsilon(m.t, limit, stored, 0.1)
	m.t.Logf("%s has %d series with a limit of %d", user, stored, limit)
	return stored
}

func (m *simulation) fillQuotas() {
	require.True(m.t, m.eventually(time.Minute, func() bool { return m.nodes[0].placement().Forwarding }))
	time.Sleep(time.Second)

	began := time.Now()
	require.False(m.t, m.importAtOnce("burst", 0, 4*simQuota))
	m.t.Logf("the burst took %s", time.Since(began))
	m.requireSeries("burst", simQuota)

	const within = simQuota * 9 / 10
	require.True(m.t, m.importAtOnce("steady", 0, within), "a burst within the limit is accepted")
	for from := within; from < simQuota*3/2; from += 1000 {
		m.importSeries(m.nodes[0], "steady", from, from+1000)
	}
	stored := m.requireSeries("steady", simQuota)

	restarted := m.nodes[0]
	m.stop(restarted)
	m.start(restarted)
	if !m.settle("a restart") {
		return
	}
	require.True(m.t, m.importSeries(restarted, "steady", 0, 1000), "known series are accepted")
	require.False(m.t, m.importSeries(restarted, "steady", 2*simQuota, 2*simQuota+1000))
	require.Equal(m.t, stored, m.requireSeries("steady", simQuota))

	m.setQuotas(simQuota * 13 / 10)
	require.False(m.t, m.importSeries(restarted, "steady", 3*simQuota, 3*simQuota+5000))
	m.requireSeries("steady", simQuota*13/10)
}
