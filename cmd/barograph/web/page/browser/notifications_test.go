package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

const notifyingRules = `groups:
- name: machines
  interval: 1s
  query_offset: 8s
  rules:
  - alert: DiskFull
    expr: label_replace(vector(1), "instance", "web-1:9100", "", "") or label_replace(vector(1), "instance", "web-2:9100", "", "")
    labels: {severity: critical, team: payments}
    annotations: {summary: 'The disk of {{ $labels.instance }} is 97 % full', runbook_url: 'https://runbooks.example/disk'}
  - {alert: QueueBacklog, expr: vector(1), labels: {severity: warning, team: shop, site: ams}, annotations: {summary: 'The queue of orders is growing'}}
`

const notifyingRoutes = `
global: {resolve_timeout: 1h}
route:
  receiver: operations
  group_by: [alertname]
  group_wait: 1s
  group_interval: 1s
  routes: [{matchers: [team=payments], receiver: payments.chat}]
inhibit_rules: [{source_matchers: [alertname=SiteDown], target_matchers: [severity=warning], equal: [site]}]
receivers:
- {name: operations, webhook_configs: [{url: '%[1]s/hook'}], dingtalk_configs: [{url: '%[1]s/robot'}]}
- {name: payments.chat, webhook_configs: [{url: '%[1]s/hook'}]}
`

// choose clicks the link or button of the page with a text.
func (w *tab) choose(text string) {
	w.t.Helper()
	w.clickText("main :is(a, button)", text)
}

// fill replaces the text of a field.
func (w *tab) fill(name, text string) {
	w.t.Helper()
	w.click("input[name=" + name + "]")
	w.press("a", chromedp.ModifierCtrl)
	w.press(text)
}

func TestNotifications(t *testing.T) {
	t.Parallel()
	receivers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"errcode":310000,"errmsg":"keywords not in content"}`)
	}))
	t.Cleanup(receivers.Close)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"rules.yml": notifyingRules, "alertmanager.yml": fmt.Sprintf(notifyingRoutes, receivers.URL), "ops": showcaseToken("ops"), "payments": showcaseToken("payments"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	access := strings.Replace(showcaseAccess, "rules]", "silences]", 1)
	n := newNode(t, strings.ReplaceAll("global: {external_labels: {region: eu}}\nrule_files: [DIR/rules.yml]\nbarograph:\n"+access, "DIR", dir),
		"--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"), "--web.route-prefix="+showcasePrefix)
	showcase{node: n}.send("/api/v2/alerts", "ops", `[{"labels":{"alertname":"SiteDown","severity":"critical","site":"ams"},`+
		`"annotations":{"summary":"<img src=x onerror=alert(1)> is unreachable","link":"javascript:alert(1)"}}]`)

	w := newTourTab(t)
	w.signIn(n.url, "ops", showcaseToken("ops"))
	w.run("list", func() {
		eventually(w.t, patience, "the rules' alerts are notified", func() bool {
			w.open(n.url + "/notifications")
			w.settled()
			return w.eval("/inhibited[^]*QueueBacklog[^]*sent\\s+payments.chat/.test(document.querySelector('main').innerText)") == "true"
		})
		w.shows("error 310000: keywords not in content")
		w.shows("operations dingtalk[0] failed")
		w.shows("nobody: inhibited by SiteDown")
		if *tourPictures != "" {
			w.illustrate("notifications")
		}
		w.inspect("notifications")
		w.choose("QueueBacklog")
		w.until("/Inhibited by\\s+SiteDown/.test(document.querySelector('main').innerText)")
		w.choose("SiteDown")
		w.shows("<img src=x onerror=alert(1)>")
		w.shows("keywords not in content")
		require.Equal(w.t, "0", w.eval(`document.querySelectorAll('main img, main a[href^="javascript"]').length`))
		w.inspect("notifications-failed")
	})
	w.run("acknowledge", func() {
		w.open(n.url + showcasePrefix + "/#/alerts?receiver=" + url.QueryEscape(`payments\.chat`))
		w.shows("Showing only the receiver payments.chat")
		w.choose("DiskFull")
		require.NotContains(w.t, w.eval("document.querySelector('main').innerText"), "SiteDown")
		w.until("/The disk of web-/.test(document.querySelector('.story').innerText)")
		w.until("document.querySelector('.story a[href=\"https://runbooks.example/disk\"]')")
		w.choose("Graph")
		w.until("location.pathname.endsWith('/graph') && new URLSearchParams(location.search).get('g0.expr').includes('web-1:9100')")
		w.eval("history.back()")
		w.choose("Acknowledge")
		w.shows("Acknowledged by ops. Nobody is notified until the alert resolves.")
		w.inspect("notifications-alert")
		w.open(n.url + "/alerts")
		w.until("document.querySelector('main').innerText.match(/acknowledged/g)?.length === 1")
		w.shows("inhibited")
		w.shows("also lists 1 alert from other servers")
		w.inspect("notifications-alerts")
	})
	w.run("silence", func() {
		w.open(n.url + "/silences")
		w.choose("New silence")
		w.fill("matchers", `instance=~"web-.*"`)
		w.shows("2 firing alerts")
		w.fill("comment", "Replacing the disks")
		w.fill("length", "soon"+kb.Enter)
		w.shows("The duration must be")
		w.fill("length", "3h")
		w.inspect("silences-new")
		w.choose("Create silence")
		w.shows("1 active")
		id := w.eval("location.search")
		w.choose("Extend…")
		w.until("document.querySelector('input[name=length]')?.value === '3h'")
		w.fill("length", "5h")
		w.choose("Save")
		w.until(fmt.Sprintf("location.search === %q", id))
		w.open(n.url + "/silences")
		w.shows("2 active")
		w.inspect("silences")
	})
	w.run("routing", func() {
		w.open(n.url + "/routing")
		w.fill("labels", "alertname=A team=payments"+kb.Enter)
		w.shows(`root → {team="payments"}`)
		w.choose("Send a test")
		w.until("/sent\\s+webhook\\[0\\]\\s+test failed\\s+dingtalk\\[0\\].*310000/.test(document.querySelector('main').innerText)")
		w.inspect("routing")
	})

	team := newTourTab(t)
	team.signIn(n.url, "payments", showcaseToken("payments"))
	team.run("team", func() {
		for path, text := range map[string]string{"/notifications": "2 silenced", "/silences": "belongs to someone else", "/routing": "payments.chat"} {
			team.open(n.url + path)
			team.shows(text)
			team.settled()
			require.NotRegexp(team.t, `SiteDown|QueueBacklog|operations|Send a test|web-\.\*|Extend`, team.eval("document.querySelector('main').innerText"))
		}
	})
	w.run("end", func() {
		w.open(n.url + "/silences?search=Replacing")
		w.choose("End now")
		w.shows("1 expired")
		w.shows("Recreate")
	})
}
