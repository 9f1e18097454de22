package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// namedUsers returns the section barograph for users with these rights. Their tokens are their names.
func namedUsers(rights map[string]string) string {
	text := "barograph:\n  access:\n    tenant_label: tenant\n    users:\n"
	for name, keys := range rights {
		text += fmt.Sprintf("    - {name: %s, token_sha256: '%x', %s}\n", name, sha256.Sum256([]byte(name)), keys)
	}
	return text
}

// asTenant sends a request as a user of namedUsers, and requires its status. tenant may be empty.
func (r *running) asTenant(user, tenant string, status int, method, path, body string) string {
	r.t.Helper()
	resp, text := r.do(method, path, body, "Authorization", "Bearer "+user, "X-Scope-OrgID", tenant)
	require.Equal(r.t, status, resp.StatusCode, text)
	return text
}

// A user sees an alert of a rule without an owner exactly if it may read its series ALERTS, and learns nothing else from it.
func TestCentralAlerts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	want := map[string][]string{
		`{ns=~"shop.*"}`:                   {"Firing shop", "Pending shop"},
		`{ns="shop", alertstate="firing"}`: {"Firing shop"},
		`{alertname="Pending"}`:            {"Pending bank", "Pending shop"},
		`{ns="shop", empty=""}`:            {"Firing shop"}, // The series has the template in place of an empty label.
		`{ns="shop", __name__="restarts"}`: nil,
		`{ns="other"}`:                     nil,
	}
	rights, users := map[string]string{"ops": "roles: [admin]"}, map[string]string{}
	for match := range want {
		users[match] = fmt.Sprint("u", len(users))
		rights[users[match]] = "roles: [read], scope: {match: '" + match + "'}"
	}
	cfg := testConfig(t, "rule_files: [secret-*.yml]\n"+namedUsers(rights))
	put(t, cfg, "secret-1.yml", `groups: [{name: pods, interval: 1s, rules: [{alert: Firing, expr: 'restarts{a!="secret"}', annotations: {a: secret}}, {record: secret, expr: vector(1)}]}]`)
	put(t, cfg, "secret-2.yml", `groups: [{name: pods, interval: 1s, rules: [{alert: Pending, expr: restarts, for: 1h, labels: {empty: '{{ $labels.none }}'}}]}]`)
	r := start(t, cfg)
	get := func(user, path string) string { return r.asTenant(user, "", http.StatusOK, http.MethodGet, path, "") }
	r.asTenant("ops", "", http.StatusOK, http.MethodPost, "/api/v1/import/prometheus", "restarts{ns=\"shop\"} 77777\nrestarts{ns=\"bank\"} 77777\n")
	eventually(t, func() bool { return strings.Count(get("ops", "/api/v1/alerts"), "7.7777e+04") == 4 })

	for match, user := range users {
		var alerts, groups, series struct {
			Data struct {
				Alerts []api.Alert
				Groups []api.RuleGroup
				Result []struct{ Metric map[string]string }
			}
		}
		for path, to := range map[string]any{"alerts": &alerts, "rules": &groups, "query?query=ALERTS": &series} {
			text := get(user, "/api/v1/"+path)
			require.NotRegexp(t, `secret|restarts|7\.7777e|"node"`, text, match)
			require.NoError(t, json.Unmarshal([]byte(text), to))
		}
		var listed, inRules, stored []string
		for _, a := range alerts.Data.Alerts {
			require.Empty(t, a.Value)
			listed = append(listed, a.Labels.Get("alertname")+" "+a.Labels.Get("ns"))
		}
		require.LessOrEqual(t, len(groups.Data.Groups), 1, "groups with one name appear as one")
		for _, g := range groups.Data.Groups {
			require.True(t, g.Central)
			for _, rule := range g.Rules {
				for _, a := range rule.Alerts {
					inRules = append(inRules, rule.Name+" "+a.Labels.Get("ns"))
				}
			}
		}
		for _, s := range series.Data.Result {
			stored = append(stored, s.Metric["alertname"]+" "+s.Metric["ns"])
		}
		for _, got := range [][]string{listed, inRules, stored} {
			require.ElementsMatch(t, want[match], got, match)
		}
		pending := len(slices.DeleteFunc(listed, func(a string) bool { return a == "Firing shop" }))
		overview := get(user, "/api/v1/status/overview")
		require.Contains(t, overview, fmt.Sprintf(`"firing":%d,"pending":%d`, len(want[match])-pending, pending), match)
		require.Contains(t, overview, `"groups":0,"rules":0`)
	}
}

func TestSeveralTenants(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, namedUsers(map[string]string{"u": "roles: [read, write, rules], tenants: [shop, bank, board]"})))
	const (
		both = "shop|bank"
		// A list is put together from the texts of its groups, so these must keep their indentation.
		annotation = " two\n\nlines\u2028 "
	)
	for i, tenant := range []string{"shop", "bank", "board"} {
		r.asTenant("u", tenant, http.StatusOK, http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintln("m", 1<<i))
		for _, namespace := range []string{"true", "a:%20b"} {
			r.asTenant("u", tenant, http.StatusAccepted, http.MethodPost, "/config/v1/rules/"+namespace,
				fmt.Sprintf("{name: g, rules: [{alert: of_%s, expr: none, annotations: {a: %q}}]}", tenant, annotation))
		}
	}
	get := func(status int, path string) string { return r.asTenant("u", both, status, http.MethodGet, path, "") }
	require.Contains(t, get(http.StatusOK, "/api/v1/query?query=sum(m)"), `"3"]`)
	require.Contains(t, get(http.StatusOK, "/api/v1/label/tenant/values"), `["bank","shop"]`)
	overview := get(http.StatusOK, "/api/v1/status/overview")
	require.Contains(t, overview, `"groups":4`)
	require.NotContains(t, overview, `"samplesPerSecond":0,`)
	for _, path := range []string{"/api/v1/rules", "/config/v1/rules"} {
		text := get(http.StatusOK, path)
		require.Regexp(t, `(?s)u/bank.*u/shop`, text)
		require.NotContains(t, text, "board")
	}
	var listed map[string][]struct {
		Owner string
		Rules []struct{ Annotations map[string]string }
	}
	require.NoError(t, yaml.Unmarshal([]byte(get(http.StatusOK, "/config/v1/rules")), &listed))
	require.Len(t, listed["true"], 2)
	require.Len(t, listed["a: b"], 2)
	require.Equal(t, annotation, listed["a: b"][1].Rules[0].Annotations["a"])

	get(http.StatusBadRequest, "/config/v1/rules/true/g")
	require.Contains(t, get(http.StatusOK, "/config/v1/rules/true/g?owner=u/bank"), "of_bank")
	get(http.StatusForbidden, "/config/v1/rules/true/g?owner=u/board")
	r.asTenant("u", "shop|other", http.StatusForbidden, http.MethodGet, "/api/v1/labels", "")
	r.asTenant("u", both, http.StatusBadRequest, http.MethodPost, "/api/v1/import/prometheus", "m 1\n")
	r.asTenant("u", both, http.StatusBadRequest, http.MethodDelete, "/config/v1/rules/true", "")
}
