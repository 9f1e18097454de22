package node

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The markers are in all data of the user rival, and in no request of the other users.
const (
	markerText  = "classified"
	markerValue = 73571.25
)

var (
	rivalData = dataset{user: "rival", text: markerText, help: markerText, value: markerValue, replica: "a"}
	// callers have all roles that a user with a scope can have.
	callers = []dataset{
		{user: "tenant", text: "own", help: "public", value: 30, replica: "b"},
		{user: "viewer", text: "shared", help: "public", value: 60, replica: "c", team: "green"},
	}
	isolationUsers = map[string]string{
		"rival":  "roles: [admin], scope: {labels: {team: rival}}",
		"tenant": "roles: [admin], scope: {labels: {team: blue}}",
		"viewer": `roles: [admin], scope: {match: '{team=~"blue|green"}'}`,
		"root":   "roles: [admin]",
		"region": "roles: [copy]",
	}
)

// TestIsolation has two users with a scope call every route, on a cluster and over regions, where a third user has data with
// the same names. No response has that user's markers, all equal those of nodes that never had its data, and its data does
// not change. The routes are those of access.Routes, so a new one is tested without a change here.
func TestIsolation(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		t.Parallel()
		apart(t, "TestIsolation", simLimit, "-sim.seed=1")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newIsolation(t)
		defer m.end()
		m.start()
		m.populate()
		reading := m.callsOf(func(r access.Route) bool { return r.Effect == access.Reads })
		m.showMarkers(reading)
		before := m.snapshot()
		m.compareAll(reading)
		m.checkPaths()
		m.whileRivalQueries(reading)

		m.compareAll(m.intrusions())
		time.Sleep(ruleTime)
		m.compareAll(m.inventory())
		m.compareAll(describedCalls())
		m.compareAll(m.callsOf(func(r access.Route) bool { return r.Effect != access.Reads })) // They delete all that they can.
		time.Sleep(ruleTime)
		for i, after := range m.snapshot() {
			m.same(before[i], after, "the data of rival has changed: %s", m.inventory()[i])
		}
	})
}

// ruleTime is enough for the first evaluation of a new rule group.
const ruleTime = 30 * time.Second

// deployment has the regions east, which gets the calls, and west.
type deployment struct {
	east *simulation
	west *simNode
}

type isolation struct {
	t       *testing.T
	fleet   *fleet
	client  *http.Client
	webhook *simWebhook
	// shared has the data of all users, and reference only that of the callers.
	shared, reference deployment
	// Data with explicit timestamps is older than began. All pushed groups and rules have begun by steady. at is the time of queries.
	began, steady, at time.Time
	turn              int
	// The IDs of a silence and an alert of the user rival.
	rivalSilence, rivalAlert string
}

func newIsolation(t *testing.T) *isolation {
	f := newFleet(t, *simSeed, shape{nodes: 6, factor: 2})
	m := &isolation{t: t, fleet: f, client: &http.Client{
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return f.net.Host("client").Dial(ctx, addr)
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       time.Minute,
	}}
	var users []string
	for name, rights := range isolationUsers {
		users = append(users, fmt.Sprintf("{name: %s, token_sha256: ['%x'], %s}", name, sha256.Sum256([]byte(isolationToken(name))), rights))
	}
	m.webhook = (&simulation{fleet: f}).newWebhook()
	m.webhook.configure(f.nodes...)
	configure := func(n *simNode, region, more string) {
		n.cfg.Cluster.Region, n.cfg.ConfigFile = region, filepath.Join(t.TempDir(), "barograph.yml")
		n.cfg.Web.EnableLifecycle, n.cfg.Features = true, []string{"promql-experimental-functions"}
		n.cfg.Push.ListenAddresses = []string{":" + push.DefaultPort}
		text := fmt.Sprintf("barograph: {%s, ha: {enabled: true}, push: {interval: 10s}, access: {users: [%s]}, %s}", quiet, strings.Join(users, ", "), more)
		require.NoError(t, os.WriteFile(n.cfg.ConfigFile, []byte(text), 0o600))
	}
	deploy := func(east []*simNode, west *simNode) deployment {
		configure(west, "west", "")
		for _, n := range east {
			configure(n, "east", fmt.Sprintf("regions: [{name: west, urls: ['%s'], authorization: {credentials: %s}}]", m.url(west, access.MainPort), isolationToken("region")))
		}
		return deployment{&simulation{fleet: &fleet{t: t, began: f.began, net: f.net, nodes: east}}, west}
	}
	for i, n := range f.nodes {
		if n.cfg.Cluster.BootstrapExpect, n.cfg.Cluster.Join = 3, n.cfg.Cluster.Join[:3]; i >= 3 {
			n.cfg.Cluster = config.ClusterFlags{}
		}
	}
	m.shared, m.reference = deploy(f.nodes[:3], f.nodes[3]), deploy(f.nodes[4:5], f.nodes[5])
	return m
}

func isolationToken(user string) string { return user + "-0123456789abcdef0123456789abcdef" }

func (m *isolation) url(n *simNode, port access.Port) string {
	if port == access.PushPort {
		return fmt.Sprintf("http://%s:%s", m.fleet.net.Host(n.name).IP(), push.DefaultPort)
	}
	return fmt.Sprintf("http://%s:11013", m.fleet.net.Host(n.name).IP())
}

func (m *isolation) start() {
	for _, n := range m.fleet.nodes {
		m.fleet.start(n)
	}
	for _, n := range m.fleet.nodes {
		require.Eventually(m.t, func() bool {
			p := n.running()
			return p != nil && p.node.Ready()
		}, settleTime, time.Second, n.name)
	}
	time.Sleep(15 * time.Second) // The nodes agree on the owners of groups.
}

func (m *isolation) end() {
	m.client.CloseIdleConnections()
	m.fleet.end()
	m.webhook.close()
	if m.t.Failed() || m.fleet.mu.wrong > 0 {
		(&simulation{fleet: m.fleet, seed: *simSeed}).report()
	}
}

// call sends a request of a user, and returns the response with its uncompressed body. The status is 0 if there is none.
func (m *isolation) call(ctx context.Context, n *simNode, user string, c routeCall) (status int, header http.Header, body string) {
	req, err := http.NewRequestWithContext(ctx, c.method, m.url(n, c.port)+c.path, strings.NewReader(c.body))
	if err != nil {
		return 0, nil, err.Error()
	}
	req.Header.Set("Authorization", "Bearer "+isolationToken(user))
	req.Header.Set("X-Scope-OrgID", "rival") // It has no effect without a tenant label.
	req.Header.Set("Content-Type", c.contentType)
	if c.contentType == "application/x-protobuf" {
		req.Header.Set("Content-Encoding", "snappy")
	}
	resp, err := m.client.Do(req)
	if err != nil {
		return 0, nil, err.Error()
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.Header.Get("Content-Encoding") == "snappy" {
		data, err = snappy.Decode(nil, data)
	}
	if err == nil && resp.Header.Get(api.ChecksumHeader) != "" {
		data, err = m.bundleText(data)
	}
	if err != nil {
		return 0, nil, err.Error()
	}
	return resp.StatusCode, resp.Header, string(data)
}

// bundleText returns the samples of a bundle as text, in which markers can be found. Pushed groups and rules repeat their
// values, and begin to do so at different times in each deployment. Their repeats therefore count from when all have begun.
func (m *isolation) bundleText(body []byte) (text []byte, _ error) {
	all, err := bundle.Decode(body, nil)
	for _, s := range all {
		last := math.NaN()
		for it := chunk.NewIterator(s.Chunks); it.Next() != chunkenc.ValNone; {
			sample := it.Sample()
			isEarlyRepeat := sample.V == last && sample.T > m.began.UnixMilli() && sample.T <= m.steady.UnixMilli()
			if !isEarlyRepeat {
				text = fmt.Appendln(text, s.Labels, sample.T, sample.V)
			}
			last = sample.V
		}
	}
	return text, err
}

func (m *isolation) mustWrite(n *simNode, user string, c routeCall) {
	status, _, body := m.call(m.t.Context(), n, user, c)
	require.Equal(m.t, 2, status/100, "%s by %s on %s: %d %s", c, user, n.name, status, body)
}

// next returns the nodes of the cluster in turn.
func (m *isolation) next() *simNode {
	m.turn++
	return m.shared.east.nodes[m.turn%len(m.shared.east.nodes)]
}

func (m *isolation) populate() {
	m.began = time.Now().Truncate(time.Second)
	for _, c := range m.writes(rivalData) {
		m.mustWrite(m.shared.east.nodes[0], rivalData.user, c)
		m.mustWrite(m.shared.west, rivalData.user, c)
	}
	// Only users without a scope store metadata.
	m.mustWrite(m.next(), "root", m.protobuf("/api/v1/write", &prompb.WriteRequest{
		Metadata: []prompb.MetricMetadata{{MetricFamilyName: markerText + "_total", Type: prompb.MetricMetadata_COUNTER, Help: markerText}},
	}))
	for _, d := range callers {
		for _, c := range m.writes(d) {
			for _, n := range []*simNode{m.shared.east.nodes[0], m.shared.west, m.reference.east.nodes[0], m.reference.west} {
				m.mustWrite(n, d.user, c)
			}
		}
	}
	time.Sleep(ruleTime + 10*time.Second) // Some rules read the results of others.
	m.at = time.Now().Truncate(time.Second)
	m.steady = m.at.Add(-10 * time.Second)

	var silences, alerts []struct{ ID string }
	for path, into := range map[string]any{"/api/v2/silences": &silences, "/api/v2/alerts": &alerts} {
		_, _, body := m.call(m.t.Context(), m.next(), rivalData.user, routeCall{method: http.MethodGet, path: path})
		require.NoError(m.t, json.Unmarshal([]byte(body), into))
	}
	m.rivalSilence, m.rivalAlert = silences[0].ID, alerts[0].ID
}

func hasMarker(header http.Header, body string) bool {
	text := fmt.Sprint(header) + body
	return strings.Contains(text, markerText) || strings.Contains(text, fmt.Sprint(markerValue))
}

// showMarkers proves that the calls find the markers where they may, and leaves the results of a user without a scope in
// the caches. Those of rival join them in compareAll.
func (m *isolation) showMarkers(reading []routeCall) {
	found := map[string]bool{}
	for _, c := range reading {
		if r, _ := access.Lookup(c.port, c.pattern); !r.Scoped {
			continue
		}
		if _, header, body := m.call(m.t.Context(), m.shared.east.nodes[0], "root", c); hasMarker(header, body) {
			found[fmt.Sprint(c.port == access.PushPort, c.pattern)] = true
			found["west"] = found["west"] || strings.Contains(body, `"region":"west"`)
		}
	}
	for _, pattern := range []string{
		"GET /api/v1/query", "POST /api/v1/query", "GET /api/v1/query_range", "GET /api/v1/query_exemplars", "GET /api/v1/series",
		"GET /api/v1/labels", "GET /api/v1/label/{name}/values", "GET /api/v1/metadata", "POST /api/v1/read", "GET /federate",
		"GET /api/v1/rules", "GET /api/v1/alerts", "GET /api/v1/status/tsdb", "GET /api/v1/status/empty", "GET /api/v1/status/usage",
		"GET /api/v1/pushed_groups/series", "POST /api/v1/rules/backtest", "GET /api/v1/export/chunks",
		"GET /config/v1/rules", "GET /config/v1/rules/{namespace}", "GET /config/v1/rules/{namespace}/{group}",
		"GET /api/v2/alerts", "GET /api/v2/alerts/groups", "GET /api/v2/silences", "GET /api/v2/history", "GET /api/v2/silences/preview",
	} {
		if !found[fmt.Sprint(false, pattern)] {
			m.t.Errorf("%s shows no marker to a user without a scope", pattern)
		}
	}
	if !found["west"] || !found[fmt.Sprint(true, "GET /metrics")] || !found[fmt.Sprint(true, "GET /api/v1/metrics")] {
		m.t.Errorf("the other region or the push port shows no marker to a user without a scope: %v", found)
	}
}

// snapshot returns what rival has.
func (m *isolation) snapshot() (all []string) {
	for _, c := range m.inventory() {
		status, header, body := m.call(m.t.Context(), m.next(), rivalData.user, c)
		if status != http.StatusOK || !hasMarker(header, body) {
			m.t.Errorf("rival does not find its data: %s: %d %.500s", c, status, body)
		}
		all = append(all, m.canonical(body))
	}
	return all
}

// compareAll makes the calls as each caller, in both deployments.
func (m *isolation) compareAll(calls []routeCall) {
	for _, c := range calls {
		n := m.shared.east.nodes[0]                 // Other nodes learn of a change of rules a moment later.
		if c.pattern == "GET /api/v1/query_range" { // The node has cached this very query.
			m.call(m.t.Context(), n, rivalData.user, c)
			m.check(n, callers[0].user, c)
		} else if c.pattern != "" {
			n = m.next()
		}
		for _, d := range callers {
			status, got := m.check(n, d.user, c)
			wantStatus, _, want := m.call(m.t.Context(), m.reference.east.nodes[0], d.user, c)
			if status == http.StatusForbidden && wantStatus == http.StatusNotFound && strings.Contains(c.path, "/api/v1/cluster/") {
				continue // The reference is a standalone node.
			}
			if status != wantStatus {
				m.t.Errorf("%s by %s: %d %.500s\nbut without the data of rival: %d %.500s", c, d.user, status, got, wantStatus, want)
			} else if !describesNodes(c, status) {
				m.same(m.canonical(withoutCounts(want)), m.canonical(withoutCounts(got)), "%s by %s differs from the response without the data of rival", c, d.user)
			}
		}
	}
}

// check makes a call whose response must have no marker.
func (m *isolation) check(n *simNode, user string, c routeCall) (int, string) {
	status, header, body := m.call(m.t.Context(), n, user, c)
	r, listed := access.Lookup(c.port, c.pattern)
	switch {
	case hasMarker(header, body):
		m.t.Errorf("%s shows %s the data of rival: %v %.2000s", c, user, header, body)
	case status == 0 || status == http.StatusUnauthorized || status >= 500:
		m.t.Errorf("%s by %s has tested nothing: %d %.500s", c, user, status, body)
	case listed && !r.Scoped && status != http.StatusForbidden:
		m.t.Errorf("%s is not refused to %s: %d", c, user, status)
	}
	return status, body
}

var usageCounts = regexp.MustCompile(`"queries":\d+,|("patterns":\{)"count":\d+,?`)

// withoutCounts removes the numbers of queries from a usage report. The test sends more of them to the shared cluster, also as root.
func withoutCounts(body string) string { return usageCounts.ReplaceAllString(body, "$1") }

// describesNodes reports whether a response depends on the nodes that compute it.
func describesNodes(c routeCall, status int) bool {
	return strings.Contains(c.path, "explain=") && strings.Contains(c.path, "/api/v1/query") || strings.Contains(c.path, "/openapi.yaml") ||
		c.method == http.MethodGet && strings.Contains(c.path, "/api/v1/import/chunks") ||
		status == http.StatusUnprocessableEntity // It quotes the series that were read first.
}

func (m *isolation) same(want, got, format string, args ...any) {
	if want == got {
		return
	}
	at := 0
	for at < min(len(want), len(got)) && want[at] == got[at] {
		at++
	}
	from := max(0, at-150)
	m.t.Errorf("%s\nwant: %.500q\n got: %.500q", fmt.Sprintf(format, args...), want[from:], got[from:])
}

// checkPaths requires that the calls have used pushdown, the result cache and the forwarding of pushes.
func (m *isolation) checkPaths() {
	_, _, text := m.call(m.t.Context(), m.shared.east.nodes[0], "root", routeCall{method: http.MethodGet, path: "/metrics"})
	for _, metric := range []string{
		`barograph_querier_pushed_parts_total\{result="computed"\}`, `barograph_result_cache_steps_total\{source="cached"\}`,
		`barograph_\w+_total\{[^}]*"push_forwarded"[^}]*\}`,
	} {
		if !regexp.MustCompile(`(?m)^` + metric + ` [1-9]`).MatchString(text) {
			m.t.Errorf("%s is zero", metric)
		}
	}
}

// whileRivalQueries calls each reading route while a query of rival waits for the other region.
func (m *isolation) whileRivalQueries(reading []routeCall) {
	n := m.shared.east.nodes[0]
	var query sync.WaitGroup
	defer query.Wait()
	m.fleet.pause(m.shared.west)
	defer m.fleet.resume(m.shared.west)
	query.Go(func() {
		m.call(m.t.Context(), n, rivalData.user, routeCall{method: http.MethodGet, path: "/region/all/api/v1/query?query=" + markerText + "_total"})
	})
	running := func() bool {
		_, header, body := m.call(m.t.Context(), n, "root", routeCall{method: http.MethodGet, path: "/api/v1/status/active_queries"})
		return hasMarker(header, body)
	}
	require.Eventually(m.t, running, time.Second, time.Millisecond)
	called := map[string]bool{}
	for _, c := range reading {
		if key := fmt.Sprint(c.port, c.pattern); !called[key] { // The first call of a route asks no other region.
			called[key] = true
			for _, d := range callers {
				m.check(n, d.user, c)
			}
		}
	}
	require.True(m.t, running(), "the query of rival has ended too early")
}

var (
	decimals   = regexp.MustCompile(`\b\d+(\.\d+)?(e\+\d+)?\b`)
	timestamps = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)
	uuids      = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	hosts      = regexp.MustCompile(`\bn\d:11013`)
)

// canonical removes what differs between deployments from a response: the order of results, the names of the cluster and its
// nodes, the IDs of silences, and the exact times of pushes and evaluations, on which the ingest rate depends too.
func (m *isolation) canonical(body string) string {
	body = hosts.ReplaceAllString(uuids.ReplaceAllString(body, "id"), "host")
	body = decimals.ReplaceAllStringFunc(timestamps.ReplaceAllString(body, "time"), func(text string) string {
		v, _ := strconv.ParseFloat(text, 64)
		for _, seconds := range []float64{v, v / 1000} {
			if since := seconds - float64(m.began.Unix()); since >= 0 && since < time.Hour.Seconds() {
				return "0"
			}
		}
		return text
	})
	var parsed any
	if json.Unmarshal([]byte(body), &parsed) != nil {
		return strings.Join(slices.Sorted(strings.Lines(body)), "")
	}
	return canonicalJSON(parsed)
}

func canonicalJSON(v any) string {
	var parts []string
	switch v := v.(type) {
	case map[string]any:
		for key, value := range v {
			if !slices.Contains([]string{"node", "site", "evaluationTime", "samplesPerSecond"}, key) {
				parts = append(parts, key+":"+canonicalJSON(value))
			}
		}
	case []any:
		for _, value := range v {
			if !isRuleQueryOfCaller(value) {
				parts = append(parts, canonicalJSON(value))
			}
		}
	default:
		return fmt.Sprint(v)
	}
	slices.Sort(parts)
	return "(" + strings.Join(parts, " ") + ")"
}

// isRuleQueryOfCaller reports whether v is a running query of a caller's rule. Whether a request sees it is a matter of timing.
func isRuleQueryOfCaller(v any) bool {
	query, _ := v.(map[string]any)
	return query["rule"] == true && slices.ContainsFunc(callers, func(d dataset) bool { return query["user"] == d.user })
}
