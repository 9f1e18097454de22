package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// simWebhook receives the notifications of the built-in Alertmanager. Each alert has a group of its own, and is never due for a repeat.
type simWebhook struct {
	file   string // alertmanager.yml
	server http.Server
	served sync.WaitGroup
	down   atomic.Bool

	mu struct {
		sync.Mutex
		statuses map[string][]string // by alertname, and by alertname/note
	}
}

func (m *simulation) newWebhook() *simWebhook {
	w, host := &simWebhook{file: filepath.Join(m.t.TempDir(), "alertmanager.yml")}, m.net.Host("webhook")
	w.mu.statuses = map[string][]string{}
	l, err := host.Listen(context.Background(), ":80")
	require.NoError(m.t, err)
	w.server.Handler = http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		if w.down.Load() {
			response.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var n struct {
			Status, ExternalURL string
			GroupLabels         struct{ Alertname, Note string }
		}
		if json.NewDecoder(r.Body).Decode(&n) != nil {
			return
		}
		if r.URL.Path == "/hang" {
			_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice that the client has given up.
			<-r.Context().Done()
			return
		}
		m.note("notification from %s: %s is %s", n.ExternalURL, n.GroupLabels.Alertname, n.Status)
		w.mu.Lock()
		w.mu.statuses[n.GroupLabels.Alertname] = append(w.mu.statuses[n.GroupLabels.Alertname], n.Status)
		if n.GroupLabels.Note != "" {
			group := n.GroupLabels.Alertname + "/" + n.GroupLabels.Note
			w.mu.statuses[group] = append(w.mu.statuses[group], n.Status)
		}
		w.mu.Unlock()
		pause(r.Context(), 500*time.Millisecond) // So that faults meet notifications that are not in the log yet.
	})
	w.served.Go(func() { _ = w.server.Serve(l) }) // It ends by being closed.
	require.NoError(m.t, os.WriteFile(w.file, fmt.Appendf(nil, `
route: {receiver: hook, group_by: [alertname, team, note], group_wait: 1s, group_interval: 2s, repeat_interval: 100d}
inhibit_rules: [{source_matchers: [alertname=Source], target_matchers: [alertname=Inhibited]}]
receivers: [{name: hook, webhook_configs: [{url: 'http://%s/'}]}]
`, host.IP()), 0o600))
	return w
}

func (w *simWebhook) configure(nodes ...*simNode) {
	for _, n := range nodes {
		n.cfg.AlertmanagerFile = w.file
	}
}

func (w *simWebhook) close() {
	_ = w.server.Close()
	w.served.Wait()
}

func (w *simWebhook) statuses(name string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.mu.statuses[name])
}

func (w *simWebhook) forget(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.mu.statuses, name)
}

func postedAlert(name string, endsIn time.Duration) string {
	return fmt.Sprintf(`{"labels":{"alertname":%q},"endsAt":%q}`, name, time.Now().Add(endsIn).Format(time.RFC3339Nano))
}

func silenceOf(name string) string {
	return fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q}],"endsAt":%q}`, name, time.Now().Add(24*time.Hour).Format(time.RFC3339))
}

// simPoster is another Prometheus. Its alerts BriefN end after some seconds, and the others never do.
type simPoster struct {
	*simulation
	nodes []*simNode
	turn  int
	names []string
}

// post repeats a request until a node has confirmed it.
func (p *simPoster) post(path string, body func() string) {
	for began := time.Now(); time.Since(began) < faultTime+settleTime; time.Sleep(500 * time.Millisecond) {
		p.turn++
		n := p.nodes[p.turn%len(p.nodes)]
		if running := n.running(); running != nil {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			w := running.do(ctx, http.MethodPost, "/api/v2/"+path, strings.NewReader(body()))
			if cancel(); w.Code == http.StatusOK && n.runs(running) {
				return
			}
		}
	}
	p.fail("no node takes a POST to %s", path)
}

func (p *simPoster) alerts(endsIn time.Duration, names ...string) {
	p.post("alerts", func() string {
		var all []string
		for _, name := range names {
			all = append(all, postedAlert(name, endsIn))
		}
		return "[" + strings.Join(all, ",") + "]"
	})
}

func (p *simPoster) run(ctx context.Context) {
	p.post("silences", func() string { return silenceOf("Silenced") })
	p.alerts(24*time.Hour, "Source", "Inhibited", "Silenced")
	for i := 0; i == 0 || ctx.Err() == nil; i++ {
		kept, brief := fmt.Sprint("Kept", i), fmt.Sprint("Brief", i)
		p.names = append(p.names, kept, brief)
		p.alerts(24*time.Hour, kept, brief)
		p.alerts(40*time.Second, "Renewed") // After an outage, only the grace period keeps it.
		time.Sleep(time.Duration(1+i%3) * time.Second)
		p.alerts(0, brief)
	}
	p.alerts(24*time.Hour, "Renewed")
}

// verifyNotifications checks the promises of docs/guides/notifications.md.
func (p *simPoster) verifyNotifications(w *simWebhook, outside *simAlertmanager) {
	time.Sleep(20 * time.Second)
	var status struct{ Dispatcher string }
	if err := json.Unmarshal([]byte(p.call(http.MethodGet, "/api/v2/status", "")), &status); err != nil || status.Dispatcher == "" {
		p.fail("no node sends notifications: %v", err)
	}
	failovers := -1
	p.mu.Lock()
	for _, line := range p.mu.history {
		if strings.Contains(line, "This node sends notifications from now on") || strings.Contains(line, "stands still") {
			failovers++ // A node that is frozen misses responses, even if no other takes over.
		}
	}
	p.mu.Unlock()
	for _, name := range append(p.names, "Source", "Renewed", "Always", "Wave", "Inhibited", "Silenced") {
		got := w.statuses(name)
		first := slices.Index(got, "firing")
		fired, ended := first >= 0, slices.Contains(got[max(first, 0):], "resolved")
		if repeats := len(got) - len(slices.Compact(slices.Clone(got))); repeats > failovers {
			p.fail("%s was repeated %d times in %d failovers: %v", name, repeats, failovers, got)
		}
		switch {
		case name == "Inhibited" || name == "Silenced":
			if len(got) > 0 {
				p.fail("the muted alert %s was notified", name)
			}
		case strings.HasPrefix(name, "Brief"):
			if fired && !ended {
				p.fail("the end of %s was not notified: %v", name, got)
			}
		case name == "Wave":
		case !fired:
			p.fail("%s fires, but was not notified", name)
		case ended && !outside.heardOf(name, true):
			p.fail("%s was resolved, although it fires: %v", name, got)
		}
	}
}

// notifying runs a scenario with two clusters, of which no node has started.
func notifying(t *testing.T, scenario func(t *testing.T, first, second *simulation, w *simWebhook)) {
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		w := c.region.newWebhook()
		defer w.close()
		c.region.configureAll("")
		c.copy.configureAll("")
		scenario(t, c.region, c.copy, w)
	})
}

func (m *simulation) fire(names ...string) {
	m.t.Helper()
	for _, name := range names {
		m.call(http.MethodPost, "/api/v2/alerts", "["+postedAlert(name, 24*time.Hour)+"]")
	}
}

// fireUsual has the alerts Own and Posted notified, and adds the alert Silenced.
func (m *simulation) fireUsual(w *simWebhook) {
	m.t.Helper()
	m.call(http.MethodPost, "/config/v1/rules/team", "{name: alerts, interval: 5s, rules: [{alert: Own, expr: vector(1), for: 10s}]}")
	m.call(http.MethodPost, "/api/v2/silences", silenceOf("Silenced"))
	m.fire("Posted", "Silenced")
	time.Sleep(time.Minute)
	w.requireUsual(m.t)
}

func (w *simWebhook) requireUsual(t *testing.T) {
	t.Helper()
	require.Equal(t, [][]string{{"firing"}, {"firing"}, nil}, [][]string{w.statuses("Own"), w.statuses("Posted"), w.statuses("Silenced")})
}

func (m *simulation) restartAll(change func(*simNode)) {
	for _, n := range m.nodes {
		m.stop(n)
		change(n)
		m.start(n)
		require.True(m.t, m.settle("a restart"))
	}
}

func TestNotificationsNodeByNode(t *testing.T) {
	testenv.NoRace(t)
	notifying(t, func(t *testing.T, m, _ *simulation, w *simWebhook) {
		last := m.nodes[len(m.nodes)-1]
		w.configure(last)
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		time.Sleep(time.Minute)
		m.fireUsual(w)
		m.restartAll(func(n *simNode) { w.configure(n) })
		m.restartAll(func(*simNode) {})
		time.Sleep(time.Minute)
		w.requireUsual(t)
		require.NotContains(t, m.call(http.MethodGet, "/api/v1/status/problems", ""), `"alertmanager-`)
	})
}

func TestNotificationsWithoutTheLeader(t *testing.T) {
	testenv.NoRace(t)
	notifying(t, func(t *testing.T, m, _ *simulation, w *simWebhook) {
		w.configure(m.nodes...)
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		m.fireUsual(w)
		rng := rand.New(rand.NewPCG(1, 1))
		for i := range 6 {
			var status struct{ Dispatcher string }
			require.NoError(t, json.Unmarshal([]byte(m.call(http.MethodGet, "/api/v2/status", "")), &status))
			s, err := m.nodes[0].running().status()
			require.NoError(t, err)
			leader := s.Nodes[slices.IndexFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == s.Leader })].Name
			name, victim := fmt.Sprint("Failover", i), []string{status.Dispatcher, leader}[i%2]
			m.fire(name)
			killed := time.Now()
			m.kill(rng, 100, m.nodes[slices.IndexFunc(m.nodes, func(n *simNode) bool { return n.name == victim })])
			require.Eventually(t, func() bool { return len(w.statuses(name)) > 0 }, 15*time.Second, 100*time.Millisecond)
			m.note("notifications resumed after %s", time.Since(killed))
			m.startAll(m.nodes)
			require.True(t, m.settle("a crash"))
		}

		m.kill(rng, 100, m.nodes...)
		m.start(m.nodes[0]) // It can't become ready.
		time.Sleep(50 * time.Minute)
		require.Equal(t, []string{"firing"}, w.statuses("BarographNoLeader"))
		m.startAll(m.nodes)
		require.True(t, m.settle("the outage"))
		time.Sleep(time.Minute)
		require.Equal(t, []string{"firing", "resolved"}, w.statuses("BarographNoLeader"))
		w.requireUsual(t)
	})
}

func TestPromotionRepeatsNoNotification(t *testing.T) {
	testenv.NoRace(t)
	notifying(t, func(t *testing.T, first, second *simulation, w *simWebhook) {
		second.follow(first)
		w.configure(slices.Concat(first.nodes, second.nodes)...)
		first.startAll(first.nodes)
		second.startAll(second.nodes)
		require.True(t, first.settle("the first start") && second.settle("the first start"))
		first.fire("Ended")
		first.fireUsual(w)
		require.Contains(t, second.call(http.MethodGet, "/api/v2/silences", ""), "Silenced")

		first.kill(rand.New(rand.NewPCG(1, 1)), 100, first.nodes...)
		time.Sleep(10 * time.Minute)
		second.changeRole("promote")
		second.fire("Posted", "Silenced", "New")
		time.Sleep(20 * time.Minute)
		w.requireUsual(t)
		require.Equal(t, []string{"firing"}, w.statuses("New"))
		require.Equal(t, []string{"firing", "resolved"}, w.statuses("Ended"))
	})
}

func TestRestoreRepeatsNoNotification(t *testing.T) {
	testenv.NoRace(t)
	notifying(t, func(t *testing.T, first, second *simulation, w *simWebhook) {
		first.configureAll(simBackupKey)
		second.configureAll("notifications: {enabled: false}")
		source := shareBackupDisk(t, first.nodes...)
		w.configure(slices.Concat(first.nodes, second.nodes)...)
		first.startAll(first.nodes)
		second.startAll(second.nodes)
		require.True(t, first.settle("the first start") && second.settle("the first start"))
		first.fireUsual(w)
		first.backUpNow()
		first.kill(rand.New(rand.NewPCG(1, 1)), 100, first.nodes...)

		clusters, err := source.Clusters(t.Context())
		require.NoError(t, err)
		b, _ := readBackup(t, clusters[0], math.MaxInt64, series.Always())
		p, err := b.Plan(t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
		require.NoError(t, err)
		require.Contains(t, second.call(http.MethodPost, catalog.Path, string(p.Catalog.Encode())), `"alerting":{"added":6,`)
		second.fire("Posted", "Silenced", "New")
		time.Sleep(2 * time.Minute)
		require.Empty(t, w.statuses("New"), "this is a drill")
		require.Contains(t, second.call(http.MethodGet, "/api/v1/status/problems", ""), `"notifications-off"`)

		second.configureAll("")
		second.restartAll(func(*simNode) {})
		time.Sleep(time.Minute)
		w.requireUsual(t)
		require.Equal(t, []string{"firing"}, w.statuses("New"))
	})
}

func TestStandaloneNodeBringsItsSilences(t *testing.T) {
	testenv.NoRace(t)
	notifying(t, func(t *testing.T, m, _ *simulation, w *simWebhook) {
		w.configure(m.nodes...)
		all, first := m.nodes, m.nodes[0]
		clustered := first.cfg.Cluster
		m.nodes, first.cfg.Cluster = all[:1], config.ClusterFlags{}
		m.start(first)
		require.Eventually(t, first.running().node.Ready, time.Minute, time.Second)
		m.fireUsual(w)
		m.stop(first)
		m.nodes, first.cfg.Cluster = all, clustered
		m.startAll(all)
		require.True(t, m.settle("the start of the cluster"))
		m.fire("Posted", "Silenced")
		time.Sleep(5 * time.Minute)
		w.requireUsual(t)
	})
}
