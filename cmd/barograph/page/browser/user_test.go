package browser

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The page shows the user, and neither offers nor requests what the user may not use. A refused request would be an error in the
// console, which fails the test.
func TestUsers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	token := func(user string) string { return user + "-0123456789abcdef0123456789abcdef" }
	for _, user := range []string{"ops", "payments", "teams"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, user), []byte(token(user)), 0o600))
	}
	n := newNode(t, fmt.Sprintf(`
barograph:
  access:
    tenant_label: team
    users:
      - {name: ops, token_file: %[1]s/ops, roles: [admin]}
      - {name: payments, token_file: %[1]s/payments, roles: [read, rules], scope: {labels: {team: payments}}}
      - {name: teams, token_file: %[1]s/teams, roles: [read], tenants: [payments, shop]}
    anonymous: {roles: [write]}
`, dir))
	n.write("orders{team=\"payments\"} 1\norders{team=\"shop\"} 2\n")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, n.url+"/config/v1/rules/checkout",
		strings.NewReader("name: latency\nrules:\n  - {alert: Slow, expr: orders > 5}\n"))
	require.NoError(t, err)
	r.SetBasicAuth("payments", token("payments"))
	resp, err := client.Do(r)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusAccepted, resp.StatusCode)

	const links = "[...document.querySelectorAll('nav a')].map((a) => a.innerText).join()"
	signIn := func(w *tab, user string) {
		w.open(strings.Replace(n.url, "//", "//"+user+":"+token(user)+"@", 1) + "/login")
		w.open(n.url + "/query?g0.expr=orders")
		w.shows("User " + user)
	}

	w := newTab(t, desk)
	w.open(n.url + "/query")
	w.shows("Sign in to view the Query page.")
	w.until("document.querySelector('a[href=login]').innerText === 'Sign in'")

	signIn(w, "payments")
	w.shows(`Scope {team="payments"}`)
	w.shows(`orders{team="payments"}`)
	w.looks("scoped-user")
	require.Equal(t, "Query,Alerts,Rules,Metrics,Cardinality,Running queries,Status", w.eval(links))
	for page, text := range map[string]string{
		"query?g0.expr=orders&g0.tab=explain": "answered within", "alerts": "Slow", "rules": "latency", "explore": "orders", "tsdb-status": "1 series",
		"queries": "No query runs.", "status": "Prometheus API", "flags": "does not have permission", "problems": "does not have permission",
	} {
		w.open(n.url + "/" + page)
		w.shows(text)
	}

	w = newTab(t, desk)
	signIn(w, "teams")
	w.shows(`Scope {team="payments"}`)
	w.tabTo(".userline select")
	w.press("s")
	w.shows(`Scope {team="shop"}`)
	w.until("document.querySelector('main').innerText.includes('shop')")

	w = newTab(t, desk)
	signIn(w, "ops")
	require.Contains(t, w.eval(links), "Configuration")
	w.open(n.url + "/rules")
	w.shows("latency of payments")
}
