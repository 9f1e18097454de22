package node

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// beyondRetention is an error of a clock by which all samples would have expired.
const beyondRetention = 60 * 24 * time.Hour

func TestWrongClocks(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"one ahead":         {3, 3, withClocks(beyondRetention, (*wrongClocks).oneIsWrong)},
		"one behind":        {3, 3, withClocks(-beyondRetention, (*wrongClocks).oneIsWrong)},
		"all":               {3, 3, withClocks(3*time.Hour, (*wrongClocks).allAreWrong)},
		"disputed":          {3, 3, withClocks(beyondRetention, (*wrongClocks).nobodyKnows)},
		"standalone":        {1, 1, withClocks(beyondRetention, (*wrongClocks).standalone)},
		"set while stopped": {1, 1, withClocks(beyondRetention, (*wrongClocks).setWhileStopped)},
		"corrected":         {1, 1, withClocks(beyondRetention, (*wrongClocks).corrected)},
	})
}

// wrongClocks are nodes that scrape targets, evaluate a rule and send notifications, and whose clocks can be set.
//
// The simulated time is that of a wrong clock, so that code that reads time.Now in place of the node's clock fails too.
type wrongClocks struct {
	*simulation
	by      time.Duration // how far a wrong clock is ahead
	agreed  time.Duration // how far the cluster's time is ahead
	ahead   map[*simNode]*atomic.Int64
	webhook *simWebhook
	round   atomic.Int64 // the value that the targets expose
}

const clockTargets = 12

func withClocks(by time.Duration, play func(*wrongClocks)) func(*simulation) {
	return func(s *simulation) {
		m := &wrongClocks{simulation: s, by: by, ahead: map[*simNode]*atomic.Int64{}, webhook: s.newWebhook()}
		defer m.webhook.close()
		m.webhook.configure(m.nodes...)
		stopTargets := m.serveTargets()
		defer stopTargets()

		for _, n := range m.nodes {
			ahead := &atomic.Int64{}
			m.ahead[n] = ahead
			n.cfg.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load()) - by) }
		}
		play(m)
	}
}

func (m *wrongClocks) serveTargets() (stop func()) {
	host := m.net.Host("targets")
	listener, err := host.Listen(m.t.Context(), ":80")
	require.NoError(m.t, err)
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "scraped", m.round.Load())
	})}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // It ends by being closed.

	file := []byte("barograph: {" + quiet + "}\nscrape_configs:\n- job_name: targets\n  scrape_interval: 10s\n  static_configs:\n")
	for i := range clockTargets {
		file = fmt.Appendf(file, "  - {targets: ['%s:80'], labels: {i: '%d'}}\n", host.IP(), i)
	}
	require.NoError(m.t, os.WriteFile(m.nodes[0].cfg.ConfigFile, file, 0o600))
	return func() {
		_ = server.Close()
		serving.Wait()
	}
}

// now returns the time that the nodes should use.
func (m *wrongClocks) now() time.Time { return time.Now().Add(m.agreed - m.by) }

func (m *wrongClocks) set(ahead time.Duration, nodes ...*simNode) {
	for _, n := range nodes {
		m.note("FAULT: the clock of %s is %s ahead", n.name, ahead)
		m.ahead[n].Store(int64(ahead))
	}
}

func (m *wrongClocks) postTo(n *simNode, path, body string) {
	m.t.Helper()
	w := n.running().do(m.t.Context(), http.MethodPost, path, strings.NewReader(body))
	require.Less(m.t, w.Code, 300, "%s: %s", path, w.Body)
}

// requireWorks changes the value of all targets, and uses a node to push it, alert on it, silence a second alert, and read it.
func (m *wrongClocks) requireWorks(n *simNode) {
	m.t.Helper()
	round := m.round.Add(1)
	paged, muted := fmt.Sprint("Paged", round), fmt.Sprint("Muted", round)
	expr := fmt.Sprintf("count(scraped == %d) == %d and on() pushed == %[1]d", round, clockTargets)

	m.postTo(n, "/metrics/job/batch", fmt.Sprintln("pushed", round))
	m.postTo(n, "/api/v2/silences", fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q}],"endsAt":%q}`, muted, m.now().Add(time.Hour).Format(time.RFC3339)))
	m.postTo(n, "/config/v1/rules/team", fmt.Sprintf("{name: alerts, interval: 5s, rules: [{alert: %s, expr: %q}, {alert: %s, expr: %[2]q}]}", paged, expr, muted))
	began := time.Now()
	require.True(m.t, m.eventually(2*time.Minute, func() bool { return len(m.webhook.statuses(paged)) > 0 }), "%s was not sent", paged)
	m.note("%s took %s", paged, time.Since(began))

	time.Sleep(3 * time.Second) // Longer than group_interval.
	require.Equal(m.t, []string{"firing"}, m.webhook.statuses(paged))
	require.Empty(m.t, m.webhook.statuses(muted))
	m.requireReads(n)
}

func (m *wrongClocks) requireReads(n *simNode) {
	m.t.Helper()
	body := m.bodyOf(n, "/api/v1/query?query=sum(scraped)")
	require.Contains(m.t, body, fmt.Sprintf(`,"%d"]`, clockTargets*m.round.Load()))
	require.NotContains(m.t, body, "warnings")
	require.Equal(m.t, clockTargets, strings.Count(m.bodyOf(n, "/federate?match[]=scraped"), "scraped{"))
}

func (m *wrongClocks) restartNode(n *simNode) {
	m.stop(n)
	m.startServing(n)
	require.WithinDuration(m.t, m.now(), n.running().node.clock.Now(), wallclock.Tolerance)
	time.Sleep(10 * time.Second) // For an election.
}

func (m *wrongClocks) oneIsWrong() {
	m.startReady()
	i := slices.IndexFunc(m.nodes, func(n *simNode) bool { return peers.IsLeader(n.running().node.membership.Load().cluster) })
	leader, follower, third := m.nodes[i], m.nodes[(i+1)%3], m.nodes[(i+2)%3]
	m.requireWorks(leader)

	for _, n := range []*simNode{leader, follower} {
		m.set(0, m.nodes...)
		time.Sleep(5 * time.Second) // Two wrong clocks would be a majority.
		m.set(m.by, n)
		m.requireReads(n) // No other node has been asked yet.
		m.requireWorks(n)
		require.Contains(m.t, m.problemsOf(n), "clock-wrong")
	}
	m.restartNode(follower)
	m.requireWorks(follower)

	// Beside a dead node, each of the other two restarts while their clocks disagree.
	m.set(0, follower)
	m.kill(m.faults, 100, third)
	time.Sleep(15 * time.Second)
	m.set(m.by, leader)
	m.requireWorks(leader)
	for _, n := range []*simNode{leader, follower} {
		m.restartNode(n)
		m.requireWorks(n)
	}
}

func (m *wrongClocks) allAreWrong() {
	m.startReady()
	for i, n := range m.nodes {
		m.set(time.Duration(i+1)*m.by, n)
	}
	m.requireWorks(m.nodes[0])

	for _, ahead := range []time.Duration{m.by, 0, -m.by, 0} {
		m.set(ahead, m.nodes...)
		m.agreed = ahead
		time.Sleep(5 * time.Second)
		m.requireWorks(m.nodes[0])
		require.NotContains(m.t, m.problemsOf(m.nodes[0]), "clock-")
	}
}

func (m *wrongClocks) nobodyKnows() {
	m.startReady()
	m.stopEach()
	m.set(m.by, m.nodes[0])
	m.startServing(m.nodes[:2]...)
	time.Sleep(10 * time.Second)
	for _, n := range m.nodes[:2] {
		require.Contains(m.t, m.bodyOf(n, "/api/v1/query?query=scraped"), "the clocks of the nodes differ")

		federated := n.running().do(m.t.Context(), http.MethodGet, "/federate?match[]=scraped", nil)
		require.Equal(m.t, http.StatusOK, federated.Code)
		require.Contains(m.t, federated.Header().Get("X-Barograph-Coverage"), "clock_disputed")
	}

	m.startReady()
	m.requireWorks(m.nodes[0])
}

func (m *wrongClocks) standalone() {
	n := m.standaloneNode()
	var db atomic.Pointer[storage.DB]
	n.cfg.opened = db.Store
	m.startReady()
	old := m.now().Add(-5 * 24 * time.Hour)
	m.put(n, old, 1)
	require.NoError(m.t, db.Load().Flush(m.t.Context()))

	m.set(m.by, n)
	m.stop(n)
	m.startReady()
	time.Sleep(wallclock.Trial + time.Minute)
	require.Contains(m.t, m.problemsOf(n), "clock-jumped")

	m.set(0, n)
	time.Sleep(time.Minute)
	require.NotContains(m.t, m.problemsOf(n), "clock-jumped")
	require.Contains(m.t, m.bodyOf(n, fmt.Sprint("/api/v1/query?query=sum(some)&time=", old.Unix()+1)), fmt.Sprintf(`,"%d"]`, someSeries))
	m.requireWorks(n)
}

// The second start finds samples with the wrong date.
func (m *wrongClocks) setWhileStopped() {
	n := m.standaloneNode()
	var db atomic.Pointer[storage.DB]
	n.cfg.opened = db.Store
	m.startReady()
	old := m.now().Add(-5 * 24 * time.Hour)
	m.put(n, old, 1)
	require.NoError(m.t, db.Load().Flush(m.t.Context()))

	for range 2 {
		m.stop(n)
		m.set(m.by, n)
		m.startReady()
		time.Sleep(time.Minute)
	}
	time.Sleep(wallclock.Trial + 10*time.Minute)
	require.NotContains(m.t, m.problemsOf(n), "clock-jumped")

	m.set(0, n)
	require.Contains(m.t, m.bodyOf(n, fmt.Sprint("/api/v1/query?query=sum(some)&time=", old.Unix()+1)), fmt.Sprintf(`,"%d"]`, someSeries))
}

// A jump ahead looks like an outage, which lies in the future once the clock is corrected.
func (m *wrongClocks) corrected() {
	n := m.standaloneNode()
	m.startReady()
	m.requireWorks(n)

	for _, lasts := range []time.Duration{5 * time.Second, 3 * time.Minute} {
		m.set(m.by, n)
		time.Sleep(lasts)
		m.set(0, n)
		m.requireWorks(n)
		m.restartNode(n)
		m.requireWorks(n)
	}
}
