package browser

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const alertLinksRules = `groups:
- name: disks
  interval: 1s
  rules:
  - alert: DiskFull
    expr: disk_used > 90
    for: 1s
    labels: {severity: page}
    annotations: {summary: 'The disk of {{ $labels.host }} is full', runbook_url: 'https://runbooks.example/{{ $labels.host }}'}
  - {alert: DiskStaysFull, expr: disk_used > 90, for: 1h}
  - {alert: Garbled, expr: disk_used > 96, annotations: {summary: '{{ $labels.host | humanize }}'}}
`

const alertLinksConfig = `
global: {external_labels: {site: ams}}
rule_files: ['*.rules']
barograph:
  access:
    users:
    - {name: ops, password: '%[1]s', roles: [admin]}
    - {name: payments, password: '%[1]s', roles: [read, rules], scope: {labels: {team: payments}}}
    - {name: web, password: '%[1]s', roles: [read], scope: {labels: {team: web}}}
    anonymous: {roles: [write]}
`

// alertLinks is a node below a prefix, at which the rule DiskFull has fired for pay-1, and then for web-10.
type alertLinks struct {
	*node
	inbox *inbox
	root  string
}

func newAlertLinks(t *testing.T) alertLinks {
	const prefix = "/monitoring"
	box := newInbox(t)
	n := prepare(t, "n1", fmt.Sprintf(alertLinksConfig, signInHash))
	routes := "route: {receiver: none, group_by: [alertname, host], group_wait: 10ms, routes: [{matchers: [alertname=DiskFull], receiver: all}]}\n" +
		"receivers: [{name: none}, {name: all, " + box.receiver() + "}]"
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "alertmanager.yml"), []byte(routes), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "disks.rules"), []byte(alertLinksRules), 0o600))
	n.args[slices.Index(n.args, "--web.external-url="+n.url)] += prefix
	n.args = append(n.args, "--web.route-prefix="+prefix, "--alertmanager.config.file="+filepath.Join(n.dir, "alertmanager.yml"))
	n.env = []string{"AWS_EC2_METADATA_DISABLED=true"}
	n.start()
	n.ready()

	a := alertLinks{n, box, n.url + prefix}
	a.send("payments", "/config/v1/rules/own", "{name: own, interval: 1s, rules: [{alert: TeamDisk, expr: disk_used > 90}]}")
	a.send("ops", "/api/v2/silences", fmt.Sprintf(`{"matchers":[{"name":"alertname","value":"TeamDisk","isRegex":false}],`+
		`"startsAt":%q,"endsAt":%q,"createdBy":"ops","comment":"known"}`, time.Now().Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339)))
	for _, disk := range []struct{ host, team, used string }{{"pay-1", "payments", "97"}, {"web-10", "web", "95"}} {
		n.write(fmt.Sprintf("disk_used{host=%q,team=%q} %s %d\n", disk.host, disk.team, disk.used, time.Now().Add(-time.Minute).UnixMilli()))
		eventually(t, patience, disk.host+" is notified", func() bool { return box.find("webhook", disk.host) != "" })
	}
	return a
}

// send posts a body as a user.
func (a alertLinks) send(user, path, body string) {
	a.t.Helper()
	r, err := http.NewRequestWithContext(a.t.Context(), http.MethodPost, a.root+path, strings.NewReader(body))
	require.NoError(a.t, err)
	r.SetBasicAuth(user, signInPassword)
	r.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(r)
	require.NoError(a.t, err)
	resp.Body.Close()
	require.Less(a.t, resp.StatusCode, 300, path)
}

// tab returns a tab in which a user has signed in.
func (a alertLinks) tab(t *testing.T, user string) *tab {
	w := newTab(t, desk)
	w.signIn(a.root, user, signInPassword)
	return w
}

// read requests a path of API v1 as the user of a tab, and evaluates an expression with the variable data.
func (alertLinks) read(w *tab, path, js string) string {
	w.t.Helper()
	w.await(fmt.Sprintf("fetch('api/v1/%s').then((r) => r.json()).then(({ data }) => { window.read = %s; done() })", path, js))
	return w.eval("window.read")
}

// graphOf returns the generatorURL of the alert DiskFull for a host.
func (a alertLinks) graphOf(host string) string {
	return regexp.MustCompile(`\S+/graph\?\S+`).FindString(a.inbox.find("webhook", host))
}

func TestAlertLinks(t *testing.T) {
	t.Parallel()
	a := newAlertLinks(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"default messages", a.defaultMessages},
		{"row and backtest", a.rowAndBacktest},
		{"dashboard", a.dashboard},
		{"scoped users", a.scopedUsers},
		{"failed template", a.failedTemplate},
		{"failed requests", a.failedRequests},
		{"resolved", a.resolved}, // This one ends web-10's alert.
	} {
		t.Run(test.name, test.run)
	}
}

// showsWeb10 waits for the graph of web-10's alert, with nothing of pay-1's.
func (a alertLinks) showsWeb10(w *tab) {
	w.t.Helper()
	w.shows("The disk of web-10 is full")
	w.until(`document.querySelector('.query-alert a.button').href === 'https://runbooks.example/web-10'`)
	w.until("document.querySelector('.query-result .u-over')")
	require.Equal(w.t, "1", w.eval("document.querySelectorAll('.query-alert').length"))
	require.NotContains(w.t, w.eval("document.querySelector('.query-alert').innerHTML"), "pay-1")

	// The time that it shows is web-10's.
	const alert = "data.alerts.find((a) => a.labels.alertname === 'DiskFull' && a.labels.host === 'web-10')"
	since := a.read(w, "alerts", "new Date("+alert+".activeAt).toTimeString().slice(0, 8)")
	require.Contains(w.t, w.eval("document.querySelector('.query-since').innerText"), since)
}

// The default message of each integration has a link to its own alert, which also arrives for a user who has to sign in first.
func (a alertLinks) defaultMessages(t *testing.T) {
	selecting := regexp.MustCompile(regexp.QuoteMeta(a.root) + `/[^\s"]*&(g0\.alert|filter)=[^\s"]*`)
	links := map[string]bool{}
	for kind := range inboxReceivers {
		eventually(t, patience, kind+" has a message", func() bool { return a.inbox.find(kind, "web-10") != "" })
		message := a.inbox.find(kind, "web-10")
		found := selecting.FindAllString(message, -1)
		require.NotEmpty(t, found, "%s has no link to its alert: %s", kind, message)
		for _, link := range found {
			links[link] = true
		}
	}
	require.Len(t, links, 2, "one link leads to the graph, and one to Notifications")

	for _, link := range slices.Sorted(maps.Keys(links)) {
		w := newPromptTab(t, signInPassword)
		w.open(link)
		w.clickText("main a", "Sign in")
		if link == a.graphOf("web-10") {
			a.showsWeb10(w)
			w.looks("linked-alert")
			continue
		}
		const rows = `[...document.querySelectorAll('[aria-label="Firing alerts"] tbody tr')]`
		w.until(rows + ".length === 1 && " + rows + "[0].innerText.includes('The disk of web-10 is full')")
		w.clickText("main a", "DiskFull")
		w.until(`document.querySelector('main a[href="https://runbooks.example/web-10"]')`)
	}
}

func (a alertLinks) rowAndBacktest(t *testing.T) {
	w := a.tab(t, "ops")
	w.open(a.root + "/alerts?search=web-10")
	w.clickText(".rows a", "DiskFull")
	a.showsWeb10(w)
	w.click(".query-since") // The URL is written anew, and still names the alert.
	w.until("/range_input=\\d+m/.test(location.search)")
	w.open(w.eval("location.href"))
	a.showsWeb10(w)

	w.clickText(".query-panel a", "Backtest")
	w.until("document.querySelector('input[name=for]').value === '1s' && document.querySelector('[name=labels]').value === 'severity=page'")
	w.eval("history.back()")
	a.showsWeb10(w)

	// A link without an alert shows none, and fits two rules.
	w.open(a.root + "/graph?g0.tab=1&g0.expr=" + url.QueryEscape("disk_used > 90"))
	w.shows("DiskFull is firing for 2 series.")
	require.NotContains(t, w.eval("document.querySelector('main').innerText"), "The disk of")
	w.clickText(".query-panel a", "Backtest")
	w.shows("Several rules have this expression")
	w.clickText("main a", "DiskStaysFull")
	w.until("document.querySelector('input[name=for]').value === '1h'")
	w.shows("Not loaded.") // A week has too many evaluations at this rule's interval.
	w.forgiveStatus(http.StatusUnprocessableEntity)
}

func (a alertLinks) dashboard(t *testing.T) {
	w := newPromptTab(t, signInPassword)
	w.open(a.root + "/d/machines/any-title?from=now-3h&to=now")
	w.clickText("main a", "Sign in")
	w.until("document.querySelector('.topbar-user').innerText === 'ops'")
	w.shows("Machines")
	w.shows("Last 3 hours")
	require.Equal(t, a.root+"/dashboards?uid=machines&from=now-3h&to=now", w.eval("location.href"))
}

func (a alertLinks) scopedUsers(t *testing.T) {
	w := a.tab(t, "payments")
	w.open(a.root + "/alerts?search=TeamDisk")
	w.until("/silenced\\s+Nobody is notified/.test(document.querySelector('.rows').innerText)")
	w.clickText(".rows a", "Notifications")
	w.until("location.search.startsWith('?alert=') && /TeamDisk[^]*known/.test(document.querySelector('main').innerText)")
	w.open(a.root + "/")
	w.shows("of your 1 rule")

	w.open(a.graphOf("web-10"))
	w.shows("not among the active alerts that you may see")

	// This user has no rules, but alerts of central ones.
	w = a.tab(t, "web")
	w.open(a.graphOf("web-10"))
	w.shows("DiskFull is firing.")
	require.NotContains(t, w.eval("document.querySelector('main').innerText"), "The disk of")
	w.open(a.root + "/")
	w.shows("none of your own")
	require.NotContains(t, w.eval("document.querySelector('main').innerText"), "no rules yet")
}

func (a alertLinks) failedTemplate(t *testing.T) {
	const failure = "the template of the annotation summary has failed"
	w := a.tab(t, "ops")
	w.open(a.root + "/alerts?search=Garbled")
	w.shows("1 firing")
	w.shows(failure)
	w.open(a.root + "/notifications?search=Garbled") // It is still sent.
	w.shows("<error expanding template")
	require.Equal(t, "ok", a.read(w, "rules?rule_name[]=Garbled", "data.groups[0].rules[0].health"))
	require.Equal(t, "1", a.read(w, "status/overview", "data.rules.failing"))

	w.open(a.root + "/rules?health=err")
	w.shows("1 failing")
	w.shows(failure)

	// The URL says which details are shown.
	const toggle = `[aria-label="Details of Garbled"]`
	w.click(toggle)
	w.until("location.search.includes('closed=')")
	w.open(w.eval("location.href"))
	w.until(fmt.Sprintf("document.querySelector(%q).ariaExpanded === 'false'", toggle))
}

func (a alertLinks) failedRequests(t *testing.T) {
	const repeat = "document.dispatchEvent(new Event('visibilitychange'))"
	w := a.tab(t, "ops")
	for _, link := range []string{a.root + "/alerts", a.root + "/rules", a.graphOf("web-10")} {
		w.fail(noFault, "")
		w.open(link)
		w.shows("DiskFull")
		w.fail(unreachable, "GET .*api/v1/rules")
		w.eval(repeat)
		w.shows("Outdated since")
		w.shows("DiskFull")
	}

	// Without its rule, the form would lack the rule's settings.
	w.open(a.root + "/backtest?file=" + url.QueryEscape(filepath.Join(a.dir, "disks.rules")) + "&rule_group=disks&rule_name=DiskFull")
	w.shows("Not loaded.")
	require.Equal(t, "null", w.eval("document.querySelector('.backtest-form')"))

	w.fail(unreachable, "GET .*api/v2/alerts")
	w.open(a.root + "/alerts")
	w.shows("It is unknown which alerts are silenced")

	w.fail(incomplete, "GET .*api/v1/query_range")
	w.open(a.root + "/backtest?range=1h&expr=absent_metric")
	w.until("document.querySelector('.backtest-graph').innerText.includes('incomplete')")
	w.shows("This alert would not have fired.")

	// Every evaluation of this one fails.
	w.fail(noFault, "")
	w.open(a.root + "/backtest?range=1m&interval=10s&expr=" + url.QueryEscape(`label_replace(vector(1), "a", "", "", "(")`))
	w.shows("evaluations failed")
	require.NotContains(t, w.eval("document.querySelector('main').innerText"), "would not have fired")
	w.shows("Not loaded.") // So does its graph.
	w.forgiveStatus(http.StatusUnprocessableEntity)
}

func (a alertLinks) resolved(t *testing.T) {
	a.of(t).write(fmt.Sprintf("disk_used{host=\"web-10\",team=\"web\"} 10 %d\n", time.Now().Add(-30*time.Second).UnixMilli()))
	w := a.tab(t, "ops")
	eventually(t, patience, "web-10's alert has resolved", func() bool {
		w.open(a.graphOf("web-10"))
		w.until("document.querySelector('.query-alert')")
		return strings.Contains(w.eval("document.querySelector('.query-alert').innerText"), "has resolved")
	})
	w.shows("DiskFull is firing for 1 other series.")
	line := w.eval("document.querySelector('.query-alert').innerHTML")
	require.NotRegexp(t, "pay-1|query-since", line)
	require.Regexp(t, `notifications\?alert=.*web-10.*Runbook`, line)
}
