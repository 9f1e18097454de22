package node

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// gossipRound is how long it takes at most until all nodes list a problem that one of them has found.
const gossipRound = 15 * time.Second

// runAloneAndInCluster plays a scenario on a standalone node, and on a cluster of three. The scenario starts the nodes.
func runAloneAndInCluster(t *testing.T, play func(*simulation)) {
	runOperations(t, map[string]operation{
		"standalone": {1, 1, func(m *simulation) {
			m.standaloneNode()
			play(m)
		}},
		"cluster": {3, 3, func(m *simulation) {
			for _, n := range m.nodes {
				n.cfg.Cluster.Shards = returnShards
			}
			play(m)
		}},
	})
}

func (m *simulation) lastNode() *simNode { return m.nodes[len(m.nodes)-1] }

// requireListed requires that every node lists exactly these problems, each as its severity, ID and node. It returns their texts.
func (m *simulation) requireListed(want ...string) (texts string) {
	m.t.Helper()
	for _, n := range m.nodes {
		list, ok := data[struct{ Problems []problems.Problem }](n.running(), http.MethodGet, "/api/v1/status/problems")
		require.True(m.t, ok, n.name)
		var got []string
		texts = ""
		for _, p := range list.Problems {
			got = append(got, fmt.Sprint(p.Severity, " ", p.ID, " ", p.Node))
			texts += p.Text + " " + p.Mend + "\n"
		}
		require.ElementsMatch(m.t, want, got, "according to %s: %s", n.name, texts)
	}
	return texts
}

func TestRefusedSendersAreNamed(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runAloneAndInCluster(t, (*simulation).refuseSenders)
}

// keepBeingRefused writes to a node from a host for some time, and requires a status each time. header has pairs of names and values.
func (m *simulation) keepBeingRefused(n *simNode, host string, d time.Duration, status int, header ...string) {
	m.t.Helper()
	const interval = 5 * time.Second
	for range d / interval {
		r, w := httptest.NewRequestWithContext(m.t.Context(), http.MethodPost, "/api/v1/write", nil), httptest.NewRecorder()
		r.RemoteAddr = host + ":1234"
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		n.running().handler.ServeHTTP(w, r)
		require.Equal(m.t, status, w.Code, w.Body.String())
		time.Sleep(interval)
	}
}

func (m *simulation) refuseSenders() {
	const stranger, reader, persistently = "192.0.2.7", "192.0.2.8", refused.RetryTime + 2*gossipRound
	token := filepath.Join(m.t.TempDir(), "token")
	require.NoError(m.t, os.WriteFile(token, []byte("grafana-token"), 0o600))
	m.configureAll(fmt.Sprintf("problems: {mute: [access-without-tls]}, access: {anonymous: {roles: [read]}, users: [{name: grafana, token_file: %q, roles: [read]}]}", token))
	m.startReady()
	time.Sleep(gossipRound)
	n := m.lastNode()
	var usual []string
	if len(m.nodes) > 1 {
		usual = []string{"info access-without-tls "}
	}
	requireProblem := func(problem, text string) {
		m.t.Helper()
		require.Contains(m.t, m.requireListed(append(usual, problem+" "+n.name)...), text)
		time.Sleep(refused.Memory + gossipRound)
		m.requireListed(usual...)
	}

	m.keepBeingRefused(n, stranger, refused.RetryTime/2, http.StatusUnauthorized, "Authorization", "Bearer rotated-away")
	time.Sleep(gossipRound)
	m.requireListed(usual...)

	// Information pages nobody.
	m.keepBeingRefused(n, stranger, persistently, http.StatusUnauthorized, "Authorization", "Bearer rotated-away")
	requireProblem("info writers-unknown", "401 to writes from "+stranger)
	m.keepBeingRefused(n, stranger, persistently, http.StatusUnauthorized)
	requireProblem("info writers-unknown", "401 to writes from "+stranger)

	m.keepBeingRefused(n, reader, persistently, http.StatusForbidden, "Authorization", "Bearer grafana-token")
	requireProblem("warning writers-forbidden", "403 to writes from "+reader)
}

func TestOnlyLastingRefusalsOfQueriesAreAProblem(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runAloneAndInCluster(t, (*simulation).refuseQueries)
}

func (m *simulation) refuseQueries() {
	const interval = 7 * time.Second
	m.startReady()
	time.Sleep(gossipRound)
	n := m.lastNode()
	askTooMuch := func(times int) {
		for range times {
			now := time.Now()
			path := fmt.Sprintf("/api/v1/query_range?query=some&step=1m&start=%d&end=%d", now.AddDate(0, 0, -30).Unix(), now.Unix())
			require.Contains(m.t, m.bodyOf(n, path), `"status":"error"`)
			time.Sleep(interval)
		}
	}

	askTooMuch(2)
	for range 3 * time.Minute / interval {
		m.requireListed()
		time.Sleep(interval)
	}

	askTooMuch(int(150 * time.Second / interval))
	m.requireListed("warning queries-refused " + n.name)
}

func TestCountingSeriesIsNoUse(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runAloneAndInCluster(t, (*simulation).countAllSeries)
}

func (m *simulation) countAllSeries() {
	const window, untilCommitted = 2 * time.Minute, 70 * time.Second
	m.startReady()
	for _, age := range []time.Duration{3 * oneDay, 2 * oneDay, oneDay + time.Hour, 0} {
		m.put(m.nodes[0], time.Now().Add(-age), 1)
	}
	time.Sleep(window)

	for _, step := range []struct {
		query  string
		result int
		status string
	}{
		{`count({__name__=~".+"})`, someSeries, "unused"},
		{`group by (job) ({i=~".+"})`, 1, "unused"},
		{`sum({__name__=~".+"})`, someSeries, "unknown"},
		{`count(some)`, someSeries, "used"},
	} {
		m.put(m.nodes[0], time.Now(), 1)
		require.Contains(m.t, m.valuesAt(m.lastNode(), step.query), fmt.Sprintf(`,"%d"]`, step.result))
		time.Sleep(untilCommitted)
		for _, n := range m.nodes {
			type metric struct{ Name, Status string }
			report, ok := data[struct{ Metrics []metric }](n.running(), http.MethodGet, "/api/v1/status/usage?window="+url.QueryEscape(window.String()))
			require.True(m.t, ok)
			require.Equal(m.t, []metric{{"some", step.status}}, report.Metrics, "on %s after %s", n.name, step.query)
		}
	}
}

func TestOnlyADrasticSizeLimitNeedsConfirmation(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runAloneAndInCluster(t, (*simulation).limitSize)
}

func (m *simulation) limitSize() {
	const days, perDay = 10, 2000
	var db *storage.DB
	m.nodes[0].cfg.opened = func(opened *storage.DB) { db = opened }
	m.startReady()
	today := time.Now().Truncate(oneDay)
	for day := range days {
		var text strings.Builder
		for i := range perDay { // Square roots take about eight bytes each.
			fmt.Fprintf(&text, "roots %v %d\n", math.Sqrt(float64(i)), today.AddDate(0, 0, -3-day).Add(time.Duration(i)*time.Second).UnixMilli())
		}
		require.NoError(m.t, m.nodes[0].request(http.MethodPost, "/api/v1/import/prometheus", text.String(), nil))
	}
	time.Sleep(seenAfter)
	for _, n := range m.nodes {
		require.NoError(m.t, n.request(http.MethodPost, "/api/v1/admin/storage/flush", "", nil))
		require.NoError(m.t, n.request(http.MethodPost, "/api/v1/admin/storage/seal", "", nil))
	}
	stored := db.Extent().Bytes

	// restartWith gives all nodes a limit, and requires the days that are left and a problem of each node.
	restartWith := func(percent int64, confirmed bool, daysLeft int, problem string) {
		m.t.Helper()
		size := config.RetentionSize{Bytes: config.Bytes(stored * percent / 100)}
		m.rollOut(func(c *Config) {
			c.Storage.RetentionSize = size.Bytes
			if confirmed {
				require.NoError(m.t, c.Storage.RetentionConfirm.Set(size.String()))
			}
		})
		time.Sleep(90 * time.Second) // Retention runs every minute.

		var want []string
		for _, n := range m.nodes {
			require.Contains(m.t, m.valuesAt(n, "count_over_time(roots[20d])"), fmt.Sprintf(`,"%d"]`, daysLeft*perDay), n.name)
			want = append(want, problem+" "+n.name)
		}
		texts := m.requireListed(want...)
		require.Equal(m.t, daysLeft == days, strings.Contains(texts, "--storage.retention-confirm="+size.String()), texts)
	}
	restartWith(45, false, days, "warning retention-unconfirmed")
	restartWith(55, false, 5, "warning retention-size-reached")
	restartWith(15, true, 1, "warning retention-size-reached")
}

func TestEveryNodeTellsOfANeededRestart(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runAloneAndInCluster(t, (*simulation).reloadKeyOfTheStart)
}

func (m *simulation) reloadKeyOfTheStart() {
	const atStart, changed = "query: {lookback_delta: 5m}", "query: {lookback_delta: 10m}"
	m.configureAll(atStart)
	for _, n := range m.nodes {
		n.cfg.Web.EnableLifecycle = true
	}
	m.startReady()
	m.put(m.nodes[0], time.Now().Add(-5*time.Minute), 1)
	seesOldSamples := func(n *simNode) bool { return strings.Contains(m.valuesAt(n, "some"), `"some"`) }

	file := m.nodes[0].cfg.ConfigFile
	original, err := os.ReadFile(file)
	require.NoError(m.t, err)
	for _, keys := range []string{changed, atStart, changed, changed} {
		require.NoError(m.t, os.WriteFile(file, []byte(strings.Replace(string(original), atStart, keys, 1)), 0o600))
		var want []string
		for _, n := range m.nodes {
			w := n.running().do(m.t.Context(), http.MethodPost, "/-/reload", nil)
			require.Equal(m.t, http.StatusOK, w.Code, w.Body.String())
			require.Equal(m.t, keys == changed, strings.Contains(w.Body.String(), "need a restart: barograph.query"), w.Body.String())
			if keys == changed {
				want = append(want, "warning config-needs-restart "+n.name)
			}
		}
		time.Sleep(gossipRound)
		m.requireListed(want...)
		require.False(m.t, seesOldSamples(m.lastNode()))
	}

	m.rollOut(func(*Config) {})
	m.requireListed()
	require.True(m.t, seesOldSamples(m.lastNode()))
}
