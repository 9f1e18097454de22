package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// uiAccess returns barograph.access with an anonymous admin, and with users whose tokens are those of isolationToken.
func uiAccess() string {
	var users []string
	for _, u := range [][2]string{
		{"blue", "roles: [read, write, rules], scope: {labels: {team: blue}}"},
		{"regional", "roles: [read], scope: {labels: {region: east}}"},
		{"writer", "roles: [write]"},
	} {
		users = append(users, fmt.Sprintf("{name: %s, token_sha256: ['%x'], %s}", u[0], sha256.Sum256([]byte(isolationToken(u[0]))), u[1]))
	}
	return "access: {anonymous: {roles: [admin]}, users: [" + strings.Join(users, ", ") + "]}"
}

// requestAs sends a request of a user of uiAccess, or an anonymous one for "".
func requestAs(t *testing.T, h http.Handler, user, method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+isolationToken(user))
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// dataAs returns the data and the warnings of a GET that must succeed.
func dataAs[T any](t *testing.T, h http.Handler, user, path string) (T, []string) {
	t.Helper()
	w := requestAs(t, h, user, http.MethodGet, path, "")
	require.Equal(t, http.StatusOK, w.Code, "%s: %s", path, w.Body)
	var body struct {
		Data     T
		Warnings []string
	}
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &body))
	return body.Data, body.Warnings
}

type overviewData struct {
	SamplesPerSecond float64
	ActiveSeries     *int
	Targets          map[string]int
	Alerts           struct {
		Firing, Pending int
		BySeverity      map[string]int
	}
	Rules map[string]int
}

type replicationData struct {
	Regions  []regions.Status
	Backup   *backup.Status
	Standbys []struct {
		Name       string
		LagSeconds *float64
	}
}

type pushedGroupsData struct {
	Groups []struct {
		Path                  string
		Labels                map[string]string
		LastPush, LastFailure time.Time
		LastFailureReason     string
		Series                int
	}
	Total int
	Next  string
}

// A standalone node describes itself and its surroundings, and tells users with a scope less.
func TestUIOfANode(t *testing.T) {
	t.Parallel()
	var received atomic.Pointer[map[string]string]
	alertmanager := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alerts []struct{ Labels map[string]string }
		if body, err := io.ReadAll(r.Body); err == nil && json.Unmarshal(body, &alerts) == nil && len(alerts) > 0 {
			received.Store(&alerts[0].Labels)
		}
	}))
	t.Cleanup(alertmanager.Close)
	west := startRegion(t, "west", "barograph: {"+quiet+"}")
	down, backups := loopback.Address(), t.TempDir()
	text := fmt.Sprintf(`
global: {external_labels: {site: a, replica: b}, scrape_interval: 1s}
rule_files: [r.yml]
scrape_configs: [{job_name: j, static_configs: [{targets: ['%[1]s', '%[2]s']}]}]
alerting:
  alert_relabel_configs: [{action: labeldrop, regex: replica}, {action: drop, source_labels: [alertname], regex: Dropped}]
  alertmanagers: [{path_prefix: /am, basic_auth: {username: u, password: secret}, static_configs: [{targets: ['%[3]s']}]}]
barograph:
  retention: {time: 2d, tiers: {5m: 10d, 15m: 0, 1h: 20d}}
  regions: [{name: west, urls: ['%[4]s'], copies: ['http://%[2]s']}, {name: east, urls: ['http://%[2]s']}]
  backup: {url: '%[5]s'}
  %[6]s
`, strings.TrimPrefix(west.url, "http://"), down, alertmanager.Listener.Addr(), west.url, backups, uiAccess())
	cfg := testConfig(t, text)
	cfg.Cluster.Region = "east"
	put(t, cfg, "r.yml", `groups: [{name: g, interval: 1s, query_offset: 8s, rules: [
		{alert: Sent, expr: 'vector(1)', labels: {severity: page}}, {alert: Dropped, expr: 'vector(1)'}, {alert: Pending, expr: 'vector(1)', for: 1h}]}]`)
	r := start(t, cfg)
	h := r.node.root()

	installation := func(user string) access.Installation {
		i, _ := dataAs[access.Installation](t, h, user, "/api/v1/status/user")
		return i
	}
	eventually(t, func() bool { return received.Load() != nil })
	const day = 24 * 60 * 60
	want := access.Installation{
		Site: &access.Site{Node: "test", Region: "east"}, Regions: []string{"east", "west"}, AlertmanagerURL: alertmanager.URL + "/am",
		Retention: &access.Retention{RawSeconds: 2 * day, Tiers: []access.Tier{{ResolutionSeconds: 300, Seconds: 10 * day}, {ResolutionSeconds: 3600, Seconds: 20 * day}}},
	}
	require.Equal(t, want, installation(""))
	want.AlertmanagerURL = ""
	require.Equal(t, want, installation("blue"))
	want.Regions = nil
	require.Equal(t, want, installation("regional"))
	require.Equal(t, access.Installation{Site: want.Site}, installation("writer"))

	var o overviewData
	eventually(t, func() bool {
		o, _ = dataAs[overviewData](t, h, "", "/api/v1/status/overview")
		return o.Targets["up"] == 1 && o.Targets["down"] == 1 && o.Alerts.Firing == 2 && o.SamplesPerSecond > 0
	})
	require.Equal(t, map[string]int{"page": 1, "": 1}, o.Alerts.BySeverity)
	require.Equal(t, 1, o.Alerts.Pending)
	require.Equal(t, map[string]int{"groups": 1, "rules": 3, "failing": 0}, o.Rules)

	type alertList struct {
		Alerts []struct{ Labels, SentLabels map[string]string }
	}
	alerts, _ := dataAs[alertList](t, h, "", "/api/v1/alerts?sent_labels=true")
	rules, _ := dataAs[struct{ Groups []struct{ Rules []alertList } }](t, h, "", "/api/v1/rules?sent_labels=true")
	require.Len(t, alerts.Alerts, 3)
	require.Equal(t, map[string]string{"alertname": "Sent", "severity": "page", "site": "a"}, *received.Load())
	for i, sent := range []map[string]string{*received.Load(), nil, nil} {
		require.Equal(t, sent, alerts.Alerts[i].SentLabels)
		require.Equal(t, sent, rules.Groups[0].Rules[i].Alerts[0].SentLabels)
	}
	for _, path := range []string{"/api/v1/alerts", "/api/v1/rules"} {
		require.NotContains(t, requestAs(t, h, "", http.MethodGet, path, "").Body.String(), "sentLabels")
		require.Equal(t, http.StatusBadRequest, r.status(http.MethodGet, path+"?sent_labels=maybe"))
	}

	var s replicationData
	eventually(t, func() bool {
		s, _ = dataAs[replicationData](t, h, "", "/api/v1/status/replication")
		return s.Regions[0].State == "up" && s.Regions[0].Standby.State == "down" && !s.Backup.LastComplete.IsZero()
	})
	require.Len(t, s.Regions, 1)
	require.Positive(t, s.Regions[0].LatencySeconds)
	require.Contains(t, s.Regions[0].Standby.LastError, down)
	require.Equal(t, "file://"+backups, s.Backup.Destination)

	put(t, cfg, "barograph.yml", text+"  ui: {alertmanager_url: 'https://alerts.example/', dashboards: boards}\n")
	require.NoError(t, r.node.Reload())
	require.Equal(t, "https://alerts.example", installation("blue").AlertmanagerURL)
	require.Contains(t, requestAs(t, h, "blue", http.MethodGet, "/api/v1/dashboards", "").Body.String(), `"scrapeIntervalSeconds":1`)
}

// TestUIOfACluster reads the overview, the pushed groups and the standbys on each node of a cluster, and on its standby.
func TestUIOfACluster(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		region, standby := c.region, c.copy
		region.configureAll(uiAccess())
		standby.follow(region)
		region.startAll(region.nodes)
		standby.startAll(standby.nodes)
		require.True(t, region.settle("the first start") && standby.settle("the first start"))
		time.Sleep(15 * time.Second) // The nodes agree on the owners of groups.
		var nodes []http.Handler
		for _, n := range region.nodes {
			nodes = append(nodes, n.running().handler)
		}
		send := func(node int, user, method, path, body string) {
			w := requestAs(t, nodes[node%len(nodes)], user, method, path, body)
			require.Less(t, w.Code, 300, "%s %s: %s", method, path, w.Body)
		}

		for i := range 70 {
			send(i, "", http.MethodPost, "/api/v1/import/prometheus", sequence("a{i=\"%d\"} 1\n", 20))
			send(i+1, "blue", http.MethodPost, "/api/v1/import/prometheus", sequence("b{i=\"%d\"} 1\n", 5))
			time.Sleep(time.Second)
		}
		for _, h := range nodes {
			all, warnings := dataAs[overviewData](t, h, "", "/api/v1/status/overview")
			require.Empty(t, warnings)
			require.InDelta(t, 25, all.SamplesPerSecond, 2, "replicas must not count")
			require.Equal(t, 25, *all.ActiveSeries)
			own, _ := dataAs[overviewData](t, h, "blue", "/api/v1/status/overview")
			require.InDelta(t, 5, own.SamplesPerSecond, 0.5)
			require.Equal(t, 5, *own.ActiveSeries)
			require.Nil(t, own.Targets)

			s, _ := dataAs[replicationData](t, h, "", "/api/v1/status/replication")
			require.Len(t, s.Standbys, 1)
			require.Equal(t, "copy", s.Standbys[0].Name)
			require.Less(t, *s.Standbys[0].LagSeconds, 15.0)
		}

		var paths []string
		for i := range 20 {
			paths = append(paths, fmt.Sprintf("job/batch/instance/%02d", i))
			send(i, "", http.MethodPut, "/metrics/"+paths[i], "x 1\n")
		}
		const own = "job/copy/path@base64/L3Zhcg/team/blue"
		paths = append(paths, own)
		send(0, "blue", http.MethodPut, "/metrics/job/copy/path@base64/L3Zhcg==", "# HELP z Size.\n# TYPE z gauge\nz 2.5\ny{a=\"b\"} NaN\n")
		require.Equal(t, http.StatusBadRequest, requestAs(t, nodes[0], "", http.MethodPost, "/metrics/"+own, "# TYPE z gauge\nz 1\nz 2\n").Code)
		for _, h := range nodes {
			var listed []string
			for after := "a"; after != ""; {
				page, warnings := dataAs[pushedGroupsData](t, h, "", "/api/v1/pushed_groups?limit=7&after="+after)
				require.Empty(t, warnings)
				require.Equal(t, len(paths), page.Total)
				require.Len(t, page.Groups, 7)
				for _, g := range page.Groups {
					listed = append(listed, g.Path)
				}
				after = page.Next
			}
			require.Equal(t, paths, listed)
			found, _ := dataAs[pushedGroupsData](t, h, "", "/api/v1/pushed_groups?search="+url.QueryEscape(`BATCH instance="1`))
			require.Equal(t, 10, found.Total)

			page, _ := dataAs[pushedGroupsData](t, h, "blue", "/api/v1/pushed_groups")
			require.Equal(t, 1, page.Total)
			g := page.Groups[0]
			require.Equal(t, map[string]string{"job": "copy", "path": "/var", "team": "blue"}, g.Labels)
			require.Equal(t, 2, g.Series)
			require.WithinDuration(t, time.Now(), g.LastPush, time.Minute)
			require.False(t, g.LastFailure.Before(g.LastPush))
			require.Empty(t, g.LastFailureReason, "it may quote the push of a user without a scope")
			unscoped, _ := dataAs[pushedGroupsData](t, h, "", "/api/v1/pushed_groups?search=copy")
			require.Contains(t, unscoped.Groups[0].LastFailureReason, "z")
			first, _ := dataAs[json.RawMessage](t, h, "blue", "/api/v1/pushed_groups/series?limit=1&path="+own)
			require.JSONEq(t, `{"total": 2, "series": [{"type": "untyped", "value": "NaN",
				"labels": {"__name__": "y", "a": "b", "job": "copy", "path": "/var", "team": "blue"}}]}`, string(first))
			require.Equal(t, http.StatusNotFound, requestAs(t, h, "blue", http.MethodGet, "/api/v1/pushed_groups/series?path="+paths[0], "").Code)
		}
		for _, query := range []string{"?limit=0", "?limit=1001", "?search=" + strings.Repeat("a", 257), "/series", "/series?path=job/a/b"} {
			require.Equal(t, http.StatusBadRequest, requestAs(t, nodes[0], "", http.MethodGet, "/api/v1/pushed_groups"+query, "").Code, query)
		}
		send(1, "blue", http.MethodDelete, "/metrics/"+own, "")
		page, _ := dataAs[pushedGroupsData](t, nodes[2], "blue", "/api/v1/pushed_groups")
		require.Empty(t, page.Groups)
		require.Zero(t, page.Total)

		h := standby.nodes[0].running().handler
		i, _ := dataAs[access.Installation](t, h, "", "/api/v1/status/user")
		require.True(t, i.Site.Standby)
		copied, _ := dataAs[overviewData](t, h, "", "/api/v1/status/overview")
		require.GreaterOrEqual(t, *copied.ActiveSeries, 25)
		page, warnings := dataAs[pushedGroupsData](t, h, "", "/api/v1/pushed_groups")
		require.Empty(t, page.Groups)
		require.Len(t, warnings, 1)
		backtest := requestAs(t, h, "", http.MethodPost, fmt.Sprint("/api/v1/rules/backtest?expr=sum(a)&start=", time.Now().Add(-5*time.Minute).Unix()), "")
		require.Contains(t, backtest.Body.String(), `"state":"firing"`)
	})
}
