package browser

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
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

	signIn := func(w *tab, user string) {
		w.signIn(n.url, user, token(user))
		w.open(n.url + "/query?g0.expr=orders")
		w.tabTo("button[title=Account]")
		w.press(kb.Enter)
		w.shows("User\n" + user)
	}

	w := newTab(t, desk)
	w.open(n.url + "/query")
	w.shows("Sign in to view the Query page.")
	w.until("document.querySelector('header a[href^=login]').innerText === 'Sign in'")

	signIn(w, "payments")
	w.shows("Scope\n" + `{team="payments"}`)
	w.press(kb.Escape)
	w.until("!document.querySelector('header [role=dialog]') && document.activeElement.title === 'Account'")
	w.until("/payments/.test(document.querySelector('main').innerText) && !/shop/.test(document.querySelector('main').innerText)")
	for page, text := range map[string]string{
		"query?g0.expr=orders&g0.tab=explain": "answered in", "alerts": "Slow", "rules": "latency", "flags": "does not have permission",
	} {
		w.open(n.url + "/" + page)
		w.shows(text)
	}

	w = newTab(t, desk)
	signIn(w, "teams")
	w.shows("Scope\n" + `{team="payments"}`)
	w.tabTo("header select")
	w.press("s")
	w.shows("teams · shop")
	w.until("document.querySelector('main').innerText.includes('shop')")

	w = newTab(t, desk)
	signIn(w, "ops")
	w.shows("Scope\nAll series")
	w.open(n.url + "/rules")
	w.until("/latency[^]*payments/.test(document.querySelector('main').innerText)")
}

// signIn gives the browser the credentials for a node.
func (w *tab) signIn(node, user, password string) {
	w.t.Helper()
	w.open(strings.Replace(node, "//", "//"+user+":"+password+"@", 1) + "/login")
}
