package browser

import (
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// rows returns the texts of a list's rows, with a space between cells.
func (w *tab) rows() []string {
	return strings.Split(w.eval("[...document.querySelectorAll('.rows tbody tr')].map((r) => [...r.children].map((c) => c.textContent).join(' ')).join('\\n')"), "\n")
}

// A user gets from an alert to its cause by keyboard, with a search that the link keeps.
func alertsAndRules(t *testing.T, n *node) {
	w := newTab(t, desk)
	w.open(n.url + "/alerts")
	w.shows("3 firing")
	w.shows("1 failing")
	w.shows("3 pending")
	w.shows("1 inactive")
	rows := w.rows()
	require.Len(t, rows, 8)
	for i, want := range []string{"firing", "firing", "firing", "failing", "pending", "pending", "pending", "inactive"} {
		require.True(t, strings.HasPrefix(rows[i], want), rows[i])
	}
	require.Regexp(t, `^firing critical DiskFull /[ab] is 9[57] % full Free some space, or add a disk. disk="/[ab]" .* 9[57] .*Runbook`, rows[0])
	require.Contains(t, rows[3], "found duplicate series")
	require.Equal(t, "https://runbooks.example/disk", w.eval("[...document.links].find((a) => a.textContent === 'Runbook').href"))
	w.looks("alerts")

	w.search("disk=/b sev=x")
	w.shows("No alerts match.")
	for range 6 {
		w.press(kb.Backspace)
	}
	w.until("document.querySelectorAll('.rows tbody tr').length === 2")
	w.until("location.search === '?search=disk%3D%2Fb'")
	w.tabTo("button")
	w.press(kb.Enter)
	w.until("document.querySelectorAll('.rows tbody tr').length === 1")
	link := w.eval("location.href")
	w.open(link)
	w.until("document.querySelectorAll('.rows tbody tr').length === 1 && document.querySelector('[aria-pressed=true]').textContent === '1 firing'")
	w.tabTo(".rows a")
	w.press(kb.Enter)
	w.until("location.pathname === '/query' && new URLSearchParams(location.search).get('g0.expr') === 'disk_used > 90'")

	w.open(n.url + "/rules")
	w.shows("1 failing")
	rows = w.rows()
	require.Len(t, rows, 6)
	require.Regexp(t, `^disks /.*some.rules 1 failing 5 rules · every 1s · evaluated .* \(.*s\) · on n1 failing Pairs disk_used \* on ?\(\) disk_used > 1 found duplicate series .*s Backtest$`, rows[0])
	require.Regexp(t, `^load /.*some.rules +1 rule .* HighLoad`, rows[5])
	w.click(`[aria-label="Details of DiskFull"]`)
	w.shows("Free some space, or add a disk.")
	w.looks("rules")
	w.open(n.url + "/rules?health=ok&search=recording")
	w.shows("disk:used:sum")
	w.open(n.url + "/rules?health=err&search=recording")
	w.shows("No rules match.")
}

// A firing alert links to a silence for the labels that Alertmanager has got, and to the backtest of its rule.
func TestSilenceAndBacktest(t *testing.T) {
	t.Parallel()
	n := prepare(t, "n1", `
global: {external_labels: {site: 'a "b"'}}
rule_files: ['*.rules']
alerting: {alert_relabel_configs: [{regex: private, action: labeldrop}]}
barograph: {ui: {alertmanager_url: 'https://alertmanager.example/'}}
`)
	rules := `groups: [{name: g, interval: 1s, rules: [{alert: Hot, expr: heat > 5, labels: {severity: critical, private: x}}]}]`
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "g.rules"), []byte(rules), 0o644))
	n.start()
	n.ready()
	n.showFiles()
	// It was hot from 50 to 40 minutes ago and from 20 to 18 minutes ago, and it is now.
	var samples strings.Builder
	now := time.Now().Truncate(time.Second)
	for ago := 60; ago >= 0; ago-- {
		heat := 1
		if ago <= 50 && ago > 40 || ago == 20 || ago == 19 || ago == 0 {
			heat = 9
		}
		fmt.Fprintf(&samples, "heat{room=\"a\"} %d %d\n", heat, now.Add(-time.Duration(ago)*time.Minute).UnixMilli())
	}
	n.write(samples.String())

	w := newTab(t, desk)
	w.open(n.url + "/alerts")
	w.shows("1 critical")
	link := func(text string) string {
		return fmt.Sprintf("[...document.querySelectorAll('.rows a')].find((a) => a.textContent === %q).href", text)
	}
	require.Equal(t, `https://alertmanager.example/#/silences/new?filter={alertname="Hot",room="a",severity="critical",site="a \"b\""}`,
		w.eval("decodeURIComponent("+link("Silence")+")"))

	w.open(fmt.Sprintf("%s&range=1h&end=%d", w.eval(link("Backtest")), now.Add(-time.Minute).Unix()))
	w.shows("2 fired")
	require.Equal(t, "private=x\nseverity=critical", w.eval("document.querySelector('[name=labels]').value"))
	w.click("[name=for]")
	w.press("5m" + kb.Enter)
	w.shows("1 never fired")
	w.shows("modified")
	require.Equal(t, "5m", w.eval("new URLSearchParams(location.search).get('for')"))
	require.Regexp(t, `^fired .* 5m 9 .*room="a".*\npending .* 2m 9 `, strings.Join(w.rows(), "\n"))
	require.Equal(t, "2", w.eval("document.querySelectorAll('.timeline-track :is(.pending, .firing)').length"))
	w.until(`document.querySelector('.backtest-graph [aria-label*="graph of 1 series"]')`)
	w.shows("Threshold: > 5")
	w.looks("backtest")
	w.eval("document.querySelector('.rows').scrollIntoView()")
	w.painted()
	w.click(".rows a")
	w.until("location.pathname === '/query' && new URLSearchParams(location.search).get('g0.expr') === 'heat > 5'")
	end, err := time.Parse(time.DateTime, w.eval("new URLSearchParams(location.search).get('g0.end_input')"))
	require.NoError(t, err)
	require.WithinDuration(t, now.Add(-30*time.Minute), end, 2*time.Second, "the graph ends ten minutes after the alert")

	// This backtest takes a query for each step, and each of them is slow.
	w.open(n.url + "/backtest?interval=2s&expr=" + url.QueryEscape("sum_over_time(vector(time())[1h:1s] @ end()) < 0"))
	w.shows("Evaluating")
	w.shows("evaluations")
	w.clickAtOnce(".backtest-progress button")
	w.shows("The backtest was cancelled.")
	eventually(t, time.Minute, "the node has stopped the backtest", func() bool {
		resp, err := client.Get(n.url + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return strings.Contains(string(text), `barograph_backtest_requests_total{outcome="canceled"} 1`)
	})
}

// search focuses the search by its key, and types.
func (w *tab) search(text string) {
	w.t.Helper()
	w.press("/")
	w.until("document.activeElement.type === 'search'")
	w.press(text)
}

// The page explains why a target is missing.
func targetsAndDiscovery(t *testing.T, n *node) {
	w := newTab(t, desk)
	w.open(n.url + "/targets?pool=web")
	w.shows("1 down")
	w.shows("connection refused")
	require.Regexp(t, `^down web web-1:80 zone="a" .*connection refused`, w.rows()[0])
	w.open(n.url + "/targets?search=db-1")
	why := `relabel_configs, rule 1 keeps only role =~ "primary"; here it is "standby"`
	w.shows(why)
	w.looks("targets-none")
	w.click("main p a")
	w.until("location.pathname === '/service-discovery'")
	w.shows(why)
	w.shows("source_labels")
	w.looks("service-discovery-one")
	for _, name := range []string{"targets", "service-discovery"} {
		w.open(n.url + "/" + name)
		w.until("document.querySelector('.rows tbody tr')")
		w.looks(name)
	}
}

// When a list is refreshed the focus stays on its row, even if the row has moved.
func TestFocusStaysWithRow(t *testing.T) {
	t.Parallel()
	n := prepare(t, "n1", "rule_files: ['*.rules']")
	var rules strings.Builder
	rules.WriteString("groups: [{name: g, interval: 1s, rules: [")
	for i := range 40 { // More than are drawn at once.
		fmt.Fprintf(&rules, "{alert: Load%02d, expr: 'load%02d > 5'},", i, i)
	}
	rules.WriteString("]}]")
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "g.rules"), []byte(rules.String()), 0o644))
	n.start()
	n.ready()
	n.showFiles()
	w := newTab(t, desk)
	w.open(n.url + "/alerts")
	w.shows("40 inactive")
	link := "[...document.querySelectorAll('.rows a')].find((a) => a.textContent === 'Load35')"
	w.until(link)
	w.eval(link + ".focus()")
	n.write("load35 9\n")
	w.shows("1 firing") // It is the first row now.
	w.until("document.activeElement.textContent === 'Load35' && document.activeElement.closest('tr').textContent.startsWith('firing')")

	// Rows that a search hides are not copied, and not reached by Tab. They return when the search ends.
	w.search("Load35")
	w.until("document.querySelector('main').innerText.includes('1 firing') && document.querySelector('main').innerText.includes('0 inactive')")
	w.painted()
	w.eval("getSelection().selectAllChildren(document.querySelector('.rows'))")
	require.Equal(t, "Load35", w.eval("String(getSelection()).match(/Load\\d+/g).join()"))
	w.tabTo(".rows a")
	w.press(kb.Tab) // To the link to its backtest.
	w.press(kb.Tab)
	require.Equal(t, "false", w.eval("document.activeElement.matches('.rows a')"))
	w.search("")
	w.press(kb.Backspace)
	w.until("document.querySelectorAll('.rows tbody:not([hidden]) tr').length === 40 && document.querySelector('.rows').innerText.includes('Load39')")
}

const (
	manyTargets = 5000
	manyRules   = 1000
)

// Budgets of the page's CPU time.
var (
	listBudget = budget{"showing the list", time.Second}
	keyBudget  = budget{"the slowest key", 100 * time.Millisecond}
)

// Thousands of rows are shown at once, the browser's search finds all of them, and typing stays fast.
func TestLongLists(t *testing.T) {
	t.Parallel()
	addr := loopback.Address() // No server listens there.
	var config, rules strings.Builder
	config.WriteString("rule_files: ['*.rules']\nscrape_configs:\n- job_name: many\n  scrape_interval: 30s\n  static_configs:\n")
	for i := range manyTargets {
		fmt.Fprintf(&config, "  - {targets: [%q], labels: {instance: 'web-%04d:9100', zone: z%d}}\n", addr, i, i%3)
	}
	rules.WriteString("groups:\n")
	for i := range manyRules {
		if i%20 == 0 {
			fmt.Fprintf(&rules, "- name: group%d\n  interval: 30s\n  rules:\n", i/20)
		}
		fmt.Fprintf(&rules, "  - {alert: Alert%04d, expr: 'rate(http_requests_total{code=\"500\", part=\"%d\"}[5m]) > 0.5', labels: {severity: warning}}\n", i, i)
	}
	n := prepare(t, "n1", config.String())
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "many.rules"), []byte(rules.String()), 0o644))
	n.start()
	n.ready()
	n.write("http_requests_total 1\n")                                   // Otherwise each rule has a warning in a line of its own.
	eventually(t, time.Minute, "most targets are scraped", func() bool { // This costs less than asking for all of them.
		var up struct{ Result []struct{ Value [2]any } }
		n.get("/api/v1/query", url.Values{"query": {`count(up{job="many"})`}}, &up)
		return len(up.Result) == 1 && up.Result[0].Value[1] == strconv.Itoa(manyTargets)
	})
	eventually(t, time.Minute, "all targets are scraped", func() bool { // Until then the rows change places.
		var targets struct{ ActiveTargets []struct{ Health string } }
		n.get("/api/v1/targets", url.Values{"state": {"active"}, "exclude_discovered_labels": {"true"}}, &targets)
		return len(targets.ActiveTargets) == manyTargets && !slices.Contains(targets.ActiveTargets, struct{ Health string }{"unknown"})
	})
	eventually(t, time.Minute, "all rules are evaluated", func() bool {
		var all struct {
			Groups []struct{ Rules []struct{ Health string } }
		}
		n.get("/api/v1/rules", nil, &all)
		for _, g := range all.Groups {
			if slices.Contains(g.Rules, struct{ Health string }{"unknown"}) {
				return false
			}
		}
		return len(all.Groups) > 0
	})
	for _, list := range []struct {
		name, search string
		rows         int
	}{
		{"targets", "web-4321", manyTargets},
		{"rules", "alert0321", manyRules},
	} {
		t.Run(list.name, func(t *testing.T) {
			t.Parallel()
			w := newTab(t, desk)
			w.hold()
			w.open(n.url + "/" + list.name)
			w.until("window.shown")
			took, shown := w.busy(), w.number("window.shown")
			seen := w.number("[...document.querySelectorAll('.rows tbody tr')].filter((r) => r.getBoundingClientRect().bottom <= innerHeight).length")
			w.eval("release()")
			w.until(fmt.Sprintf("document.querySelectorAll('.rows tbody tr').length === %d", list.rows))
			w.picture("long-" + list.name)

			// After a refresh the list has the same scroll position and the same focus.
			w.eval("at = document.querySelectorAll('.rows tbody tr')[500].querySelector('a'), at.scrollIntoView(), at.focus()")
			w.painted()
			place := w.number("at.getBoundingClientRect().top")
			asked := "performance.getEntriesByType('resource').filter((e) => e.name.includes('/api/v1/')).length"
			before := w.number(asked)
			w.eval("document.dispatchEvent(new Event('visibilitychange'))")
			w.until(fmt.Sprintf("%s > %f", asked, before))
			w.painted()
			require.Equal(t, "true", w.eval("document.activeElement === at"))
			require.InDelta(t, place, w.number("at.getBoundingClientRect().top"), 1) // Windows scroll by whole pixels, but rows have any height.

			w.search("") // The search is visible at once, although the list was scrolled, since the header stays on top.
			require.Equal(t, "true", w.eval("(({ left, top, height }) => document.elementFromPoint(left + 9, top + height / 2) === document.activeElement)(document.activeElement.getBoundingClientRect())"))
			keys := append(strings.Split(list.search, ""), slices.Repeat([]string{kb.Backspace}, len(list.search))...)
			times := w.keyTimes(keys, list.search)
			if keyBudget.exceeded(millis(slices.Max(times))) { // Garbage collection in the browser, or another process, may delay a key once.
				for i, again := range w.keyTimes(keys, list.search) {
					times[i] = min(times[i], again)
				}
			}
			t.Logf("shown after %.0f ms; %.0f rows seen", shown, seen)
			listBudget.report(t, millis(took))
			keyBudget.report(t, millis(slices.Max(times)))
			if list.name != "targets" { // These targets are down, so each has an error in a line of its own.
				require.GreaterOrEqual(t, seen, 25.0)
			}
		})
	}
}

// keyTimes types keys into the search, and returns the CPU time of each until its effect is visible. Once the whole
// search is typed one row is left.
func (w *tab) keyTimes(keys []string, search string) (times []float64) {
	w.t.Helper()
	for _, key := range keys {
		times = append(times, w.cost(key))
		if w.eval("document.activeElement.value") == search {
			require.Equal(w.t, "1", w.eval("document.querySelectorAll('.rows tbody:not([hidden]) tr').length"))
		}
	}
	return times
}

// holding notes when the first row is painted. It delays all later drawing until release is called, so that this is not
// measured.
const holding = `
window.shown = 0
window.held = []
window.requestIdleCallback = (f) => setTimeout(() => held ? held.push(f) : f(), 4)
window.cancelIdleCallback = clearTimeout
window.release = () => { const all = held; held = undefined; all.forEach((f) => f()) }
const look = () => document.querySelector('.rows tbody tr') ? setTimeout(() => window.shown = performance.now()) : requestAnimationFrame(look)
requestAnimationFrame(look)
`

// hold prepares the tab for measuring.
func (w *tab) hold() {
	w.t.Helper()
	call(w, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: holding})
	w.measure()
}

// measure makes the tab measure its CPU time.
func (w *tab) measure() {
	w.t.Helper()
	call(w, performance.Enable, performance.EnableParams{TimeDomain: performance.EnableTimeDomainThreadTicks})
}

// cost returns the CPU time in milliseconds that the page takes for a key until its effect is visible.
func (w *tab) cost(key string) float64 {
	w.t.Helper()
	w.eval("held = []")
	w.painted() // The rows that were drawn since the last key are no cost of this one.
	before := w.busy()
	w.press(key)
	w.painted()
	took := w.busy() - before
	w.eval("release()")
	return took
}

// busy returns the CPU time that the page has used, in milliseconds.
func (w *tab) busy() float64 {
	w.t.Helper()
	for _, m := range call(w, performance.GetMetrics, cdp.Empty{}).Metrics {
		if m.Name == "TaskDuration" {
			return m.Value * 1000
		}
	}
	w.t.Fatal("no TaskDuration")
	return 0
}

func (w *tab) number(js string) float64 {
	w.t.Helper()
	v, err := strconv.ParseFloat(w.eval(js), 64)
	require.NoError(w.t, err)
	return v
}
