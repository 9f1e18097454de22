package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const ownedGroup = `
name: g
interval: 5s
rules:
- {record: total, expr: sum(load)}
- {alert: Long, expr: vector(1), for: 20s, annotations: {total: '{{ query "sum(load)" | first | value }}'}}
`

// ownerUser returns the configuration of a user whose token is its name.
func ownerUser(name, rights string) string {
	return fmt.Sprintf("{name: %s, token_sha256: ['%x'], %s}", name, sha256.Sum256([]byte(name)), rights)
}

// setUsers writes users into the configuration, and reloads the running nodes. Requests without credentials may do anything.
func (m *simulation) setUsers(users ...string) {
	const key = ", access: "
	file := m.nodes[0].cfg.ConfigFile
	text, err := os.ReadFile(file)
	require.NoError(m.t, err)
	rest, _, _ := strings.Cut(strings.TrimSuffix(string(text), "}"), key)
	require.NoError(m.t, os.WriteFile(file, []byte(rest+key+"{anonymous: {roles: [admin]}, users: ["+strings.Join(users, ", ")+"]}}"), 0o600))
	for _, n := range m.nodes {
		if p := n.running(); p != nil {
			require.NoError(m.t, p.node.Reload())
		}
	}
}

// callAs sends a request to a running node, with the token of a user unless it is "", and requires it to succeed.
func (m *simulation) callAs(user, method, path, body string) string {
	m.t.Helper()
	r, w := httptest.NewRequestWithContext(m.t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+user)
	}
	m.nodes[slices.IndexFunc(m.nodes, func(n *simNode) bool { return n.running() != nil })].running().handler.ServeHTTP(w, r)
	require.Less(m.t, w.Code, 300, "%s %s: %s", method, path, w.Body)
	return w.Body.String()
}

// rulesAs returns the data of /api/v1/rules or /api/v1/alerts.
func (m *simulation) rulesAs(user, path string) (data struct {
	Groups         []api.RuleGroup
	GroupNextToken string
	Alerts         []api.Alert
},
) {
	m.t.Helper()
	require.NoError(m.t, json.Unmarshal([]byte(m.callAs(user, http.MethodGet, path, "")), &struct{ Data any }{&data}))
	return data
}

func (m *simulation) alertsAs(user string) (all []string) {
	m.t.Helper()
	for _, a := range m.rulesAs(user, "/api/v1/alerts").Alerts {
		all = append(all, strings.TrimSpace(fmt.Sprint(a.Owner, " ", a.State, " ", a.Labels)))
	}
	return all
}

// requireOne requires that an expression over all series has one result with a value.
func (m *simulation) requireOne(expr string, v int) {
	m.t.Helper()
	require.Contains(m.t, m.callAs("", http.MethodGet, "/api/v1/query?query="+url.QueryEscape("scalar("+expr+")"), ""), fmt.Sprintf(`,"%d"]`, v), expr)
}

// TestOwnersOfRuleGroups takes the equal groups of two owners through a failover, the loss of a role, a promotion, a change of
// scope and the removal of an owner.
func TestOwnersOfRuleGroups(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		first, second := c.region, c.copy
		first.configureAll("scrape: {}")
		second.follow(first)
		a := ownerUser("a", "roles: [read, write, rules], scope: {labels: {team: a}}")
		b := ownerUser("b", "roles: [read, write, rules], scope: {labels: {team: b}}")
		for _, m := range []*simulation{first, second} {
			m.setUsers(a, b)
			m.startAll(m.nodes)
		}
		require.True(t, first.settle("the first start") && second.settle("the first start"))

		for i, user := range []string{"a", "b"} {
			first.callAs(user, http.MethodPut, "/metrics/job/j", fmt.Sprintln("load", i+1))
			first.callAs(user, http.MethodPost, "/config/v1/rules/ns", ownedGroup)
		}
		time.Sleep(45 * time.Second)
		both := []string{`a firing {alertname="Long", team="a"}`, `b firing {alertname="Long", team="b"}`}
		require.Equal(t, both, first.alertsAs(""))
		require.Equal(t, both[1:], first.alertsAs("b"))
		own := first.rulesAs("b", "/api/v1/rules?owner=a").Groups
		require.Len(t, own, 1)
		require.Empty(t, own[0].Node)
		require.Equal(t, "b", own[0].Owner)
		require.Equal(t, "2", own[0].Rules[1].Alerts[0].Annotations.Get("total"))
		page := first.rulesAs("", "/api/v1/rules?group_limit=1")
		require.Equal(t, "b", first.rulesAs("", "/api/v1/rules?group_limit=1&group_next_token="+page.GroupNextToken).Groups[0].Owner)

		rng := rand.New(rand.NewPCG(1, 1))
		evaluating := first.nodes[slices.IndexFunc(first.nodes, func(n *simNode) bool { return n.name == page.Groups[0].Node })]
		first.kill(rng, 100, evaluating)
		time.Sleep(40 * time.Second)
		require.Equal(t, both, first.alertsAs(""))
		first.requireOne(`sum_over_time(total{team="a"}[40s] offset 15s)`, 8)
		first.requireOne(`sum_over_time(total{team="b"}[40s] offset 15s)`, 16)

		first.setUsers(a, strings.Replace(b, ", rules]", "]", 1))
		time.Sleep(20 * time.Second)
		require.Contains(t, first.callAs("", http.MethodGet, "/api/v1/status/problems", ""), `"rules-paused"`)
		require.Contains(t, first.rulesAs("b", "/api/v1/rules").Groups[0].Rules[0].LastError, "paused")
		first.requireOne(`count(count_over_time(total[18s]))`, 1)
		first.setUsers(a, b)
		time.Sleep(25 * time.Second)
		require.Equal(t, both, first.alertsAs(""))
		require.NotContains(t, first.callAs("", http.MethodGet, "/api/v1/status/problems", ""), `"rules-paused"`)

		first.kill(rng, 100, first.nodes...)
		second.changeRole("promote")
		for began := time.Now(); len(second.alertsAs("")) < 2; time.Sleep(time.Second) {
			require.Less(t, time.Since(began), 2*time.Minute)
		}
		require.Equal(t, both, second.alertsAs(""), "the alerts are not pending again")
		time.Sleep(70 * time.Second) // Rules wait a minute for senders.

		second.setUsers(strings.Replace(a, "team: a", "team: a, env: prod", 1))
		time.Sleep(15 * time.Second)
		require.Equal(t, []string{`a firing {alertname="Long", env="prod", team="a"}`}, second.alertsAs("a"))
		require.Contains(t, second.callAs("", http.MethodGet, "/api/v1/status/problems", ""), `"rules-paused"`)
		second.callAs("", http.MethodDelete, "/config/v1/rules/ns?owner=b", "")
		require.Len(t, second.rulesAs("", "/api/v1/rules").Groups, 1)
	})
}

func TestCatalogImportWithOwners(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		m := &simulation{fleet: newFleet(t, 1, shape{nodes: 1, factor: 1}), seed: 1}
		defer m.report()
		defer m.end()
		m.configureAll("scrape: {}")
		m.setUsers(ownerUser("writer", "roles: [write]"), ownerUser("plain", "roles: [write, rules]"), ownerUser("a", "roles: [admin], scope: {labels: {team: a}}"))
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		for _, tc := range []struct {
			user             string
			groups, metadata catalog.Counts
		}{
			{"a", catalog.Counts{Added: 2}, catalog.Counts{Skipped: 1}},
			{"writer", catalog.Counts{Rejected: 2}, catalog.Counts{Added: 1}},
			{"plain", catalog.Counts{Added: 1, Rejected: 1}, catalog.Counts{Skipped: 1}},
			{"", catalog.Counts{Added: 1, Skipped: 1}, catalog.Counts{Skipped: 1}},
		} {
			c := &catalog.Catalog{Metadata: []frame.Metadata{{Metric: "m", Type: "gauge"}}, RuleGroups: []catalog.RuleGroup{
				{Namespace: "shared", Name: "g", Definition: ownedGroup}, {Owner: "b", Namespace: "owned", Name: "g", Definition: ownedGroup},
			}}
			var added catalog.Added
			require.NoError(t, json.Unmarshal([]byte(m.callAs(tc.user, http.MethodPost, catalog.Path, string(c.Encode()))), &added))
			require.Equal(t, []catalog.Counts{tc.groups, tc.metadata}, []catalog.Counts{added.RuleGroups, added.Metadata}, tc.user)
		}
		var got []string
		for _, g := range m.rulesAs("", "/api/v1/rules").Groups {
			got = append(got, g.Owner+":"+g.File)
		}
		require.Equal(t, []string{":shared", "a:owned", "a:shared", "b:owned"}, got)
	})
}
