package browser

import (
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var outsideDashboard = flag.String("dashboard", "", "a dashboard file for node_exporter, such as Node Exporter Full, for TestOutsideDashboard")

// panelsSettled is true when all panels in the window have their data, and the graphs among them are drawn.
const panelsSettled = `document.querySelector('.dash-panel') && [...document.querySelectorAll('.dash-panel')].every((p) => {
	const { top, bottom } = p.getBoundingClientRect()
	return top > innerHeight || bottom < 0 ||
		p.dataset.state !== 'waiting' && p.ariaBusy !== 'true' && (!p.querySelector('.chart') || p.querySelector('canvas'))
})`

func dashboardPanel(title string) string {
	return fmt.Sprintf("[...document.querySelectorAll('.dash-panel')].find((p) => p.querySelector('h3').textContent === %q)", title)
}

// panelShows waits until the text of a panel, without its title, is the given one. White space counts as one space.
func (w *tab) panelShows(title, text string) {
	w.t.Helper()
	w.until(fmt.Sprintf(`%s.querySelector('.dash-body').innerText.replace(/\s+/g, ' ').trim() === %q`, dashboardPanel(title), text))
}

func (w *tab) openRows() {
	w.t.Helper()
	w.eval("document.querySelectorAll('.dash-row [aria-expanded=false]').forEach((b) => b.click())")
	w.until("!document.querySelector('.dash-row [aria-expanded=false]')")
}

// writeMachines stores an hour of samples for machines with four CPUs.
func writeMachines(n *node, count int, end time.Time) {
	for m := range count {
		var b strings.Builder
		series := func(name, labels string, value func(seconds int) int) {
			for s := 0; s <= 3900; s += 15 {
				at := end.Add(time.Duration(s-3900) * time.Second)
				fmt.Fprintf(&b, "node_%s{cluster=\"prod\",instance=\"web-%d\"%s} %d %d\n", name, m, labels, value(s), at.UnixMilli())
			}
		}
		for cpu := range 4 {
			for i, mode := range strings.Fields("idle user system iowait irq softirq nice steal") {
				series("cpu_seconds_total", fmt.Sprintf(`,cpu="%d",mode=%q`, cpu, mode), func(s int) int { return s / (2 + i*i + m%3) })
			}
		}
		for i, name := range strings.Fields("load1 load5 load15 memory_MemAvailable_bytes memory_MemFree_bytes memory_Buffers_bytes memory_Cached_bytes filesystem_avail_bytes") {
			series(name, "", func(s int) int { return 10 + (s*(m+i+1)/15)%17 })
		}
		for _, name := range strings.Fields("uname_info boot_time_seconds memory_MemTotal_bytes filesystem_size_bytes") {
			series(name, "", func(int) int { return 100 })
		}
		for _, name := range strings.Fields("vmstat_pswpin vmstat_pswpout") {
			series(name, "", func(s int) int { return s * m })
		}
		n.write(b.String())
	}
}

const shopDashboard = `{
"uid": "shop", "title": "<img src=x onerror=alert(1)>", "time": {"from": "now-1h", "to": "now"},
"links": [{"title": "Script", "url": "javascript:alert(1)"}, {"title": "Runbook", "url": "https://runbooks.example/$shop"}],
"templating": {"list": [
	{"name": "city", "label": "City", "query": "label_values(stock_bytes, city)", "sort": 1},
	{"name": "shop", "label": "Shop", "query": "label_values(stock_bytes{city=\"$city\"}, shop)", "multi": true, "includeAll": true}
]},
"panels": [
	{"id": 1, "type": "stat", "title": "Stock", "description": "<script>alert(1)</script>", "gridPos": {"x": 0, "y": 0, "w": 6, "h": 4},
		"targets": [{"expr": "sum(stock_bytes{shop=~\"$shop\"})", "instant": true}], "transformations": [{"id": "transpose"}],
		"fieldConfig": {"defaults": {"unit": "bytes", "thresholds": {"steps": [{"color": "green"}, {"color": "red", "value": 4000}]}}}},
	{"type": "gauge", "title": "Full", "gridPos": {"x": 6, "y": 0, "w": 6, "h": 4},
		"targets": [{"expr": "0.25", "instant": true}], "fieldConfig": {"defaults": {"unit": "percentunit"}}},
	{"type": "geomap", "title": "Map", "gridPos": {"x": 12, "y": 0, "w": 6, "h": 4}, "targets": [{"expr": "stock_bytes{city=\"$city\"}"}]},
	{"type": "stat", "title": "Broken", "gridPos": {"x": 18, "y": 0, "w": 6, "h": 4}, "targets": [{"expr": "sum("}]},
	{"type": "row", "title": "Details", "collapsed": true, "gridPos": {"y": 4}, "panels": [
		{"type": "bargauge", "title": "Bars", "gridPos": {"x": 0, "w": 8, "h": 6},
			"targets": [{"expr": "sort(stock_bytes{city=\"Bonn\"})", "legendFormat": "<b>{{shop}}</b>", "instant": true}],
			"fieldConfig": {"defaults": {"mappings": [{"type": "value", "options": {"1024": {"text": "Low"}}}]}}},
		{"type": "table", "title": "Table", "gridPos": {"x": 8, "w": 8, "h": 6}, "targets": [{"expr": "stock_bytes{city=\"Ulm\"}", "instant": true}]},
		{"type": "timeseries", "title": "Graph", "gridPos": {"x": 16, "w": 8, "h": 6},
			"targets": [{"expr": "stock_bytes{city=\"Ulm\"}", "legendFormat": "{{shop}}"}], "options": {"legend": {"calcs": ["max"]}},
			"fieldConfig": {"overrides": [{"matcher": {"id": "byRegexp", "options": "/a/"}, "properties": [{"id": "unit", "value": "bytes"}]}]}}
	]}
]}`

// It measures CPU time, so it does not run beside other tests.
func TestDashboards(t *testing.T) {
	n := newNode(t, "global: {scrape_interval: 15s}\nbarograph: {ui: {dashboards: boards}}")
	end := time.Now().Truncate(time.Second)
	writeMachines(n, 10, end)
	const queries = "performance.getEntriesByType('resource').filter((r) => r.name.includes('/api/v1/query')).map((r) => decodeURIComponent(r.name)).join()"

	t.Run("machines", func(t *testing.T) {
		// Other processes may delay it, so with -budgets the best of three attempts counts.
		var w *tab
		best, opening := time.Hour, budget{"opening the dashboard", time.Second}
		for try := 0; try == 0 || try < 3 && opening.exceeded(best); try++ {
			w = newTab(t, desk)
			before := n.worked()
			opened := w.trace(func() {
				w.openUntil(fmt.Sprintf("%s/dashboards?uid=machines&refresh=off&from=%d&to=%d", n.url, end.Add(-time.Hour).UnixMilli(), end.UnixMilli()), panelsSettled)
			})
			answered := n.worked() - before
			t.Logf("the node worked %s, the page %s", answered, opened.all)
			best = min(best, answered+opened.all)
		}
		opening.report(t, best)
		w.panelShows("Machines", "10")
		require.Equal(t, "CPU usage: graph of 10 series", w.eval("document.querySelector('.graph-plot').ariaLabel"))
		require.Equal(t, "0", w.eval("document.querySelectorAll('.dash-panel:is([data-state=empty], [data-state=failed])').length"))
		require.NotContains(t, w.eval(queries), "node_pressure", "a panel far below the window was queried")
		w.eval("scrollTo(0, document.body.scrollHeight)")
		w.until(queries + ".includes('node_pressure')")

		w.open(n.url + "/dashboards?uid=machines&var-instance=web-1&var-instance=web-2&var-cluster=$__all&from=now-15m&to=now")
		w.panelShows("Machines", "2")
		w.shows("Last 15 minutes")
		w.looks("dashboard")
		w.open(n.url + "/dashboards?uid=machines&from=now-2d/d&to=now-2d/d")
		w.shows("No data in this range")
		const visible = "document.querySelector('.dash-panel').checkVisibility()"
		w.until("!" + visible)
		w.click(".dash-reveal button")
		w.until(visible)
		w.panelShows("Machines", "No data")
	})

	t.Run("folder", func(t *testing.T) {
		const odd = `a"}) or vector(1) #\`
		n.of(t).write(fmt.Sprintf("stock_bytes{city=\"Bonn\",shop=\"a.b\"} 1024\nstock_bytes{city=\"Bonn\",shop=%q} 2048\nstock_bytes{city=\"Ulm\",shop=\"axb\"} 4096\n", odd))
		require.NoError(t, os.Mkdir(filepath.Join(n.dir, "boards"), 0o755))
		for name, text := range map[string]string{"shop.json": shopDashboard, "broken.json": "{\n  \"title\": oops\n}"} {
			require.NoError(t, os.WriteFile(filepath.Join(n.dir, "boards", name), []byte(text), 0o644))
		}
		w := newTab(t, desk)
		w.open(n.url + "/dashboards")
		w.shows("broken.json: line 2, column 12: invalid JSON")
		w.click(`a[href="dashboards?uid=shop"]`)
		w.panelShows("Stock", "3 KiB")
		w.panelShows("Full", "25%")
		w.shows("<img src=x onerror=alert(1)>")
		w.shows("Ignored transformations: transpose.")
		w.shows("Panels of the type “geomap” are not supported.")
		w.until(dashboardPanel("Broken") + ".innerText.includes('parse error')")
		require.Equal(t, `stock_bytes{city="Bonn"}`, w.eval("new URL("+dashboardPanel("Map")+".querySelector('.dash-body a').href).searchParams.get('g0.expr')"))
		w.click(`[aria-label="About Stock"]`)
		w.shows("<script>alert(1)</script>")
		w.click(".dash-links button")
		w.shows("Script")
		require.Equal(t, "runbooks.example", w.eval("[...document.querySelectorAll('.dash-links a')].map((a) => a.host).join()"))
		w.press(kb.Escape)

		require.NotContains(t, w.eval(queries), "Ulm", "a collapsed row was queried")
		w.click(".dash-row button")
		w.panelShows("Bars", "<b>a.b</b> Low <b>"+odd+"</b> 2048")
		w.panelShows("Table", "city shop Value Ulm axb 4096")
		w.until(dashboardPanel("Graph") + ".innerText.includes('4 KiB')")

		// The dot in a.b must not match axb.
		for value, want := range map[string]string{odd: "2 KiB", "a.b": "1 KiB", "closed": "No data"} {
			w.open(n.url + "/dashboards?uid=shop&var-shop=" + url.QueryEscape(value))
			w.panelShows("Stock", want)
		}
		// Another city has other shops.
		w.click(`.dash-variable[title="City"]`)
		w.until("document.activeElement.type === 'search'")
		w.press("ul" + kb.Enter)
		w.panelShows("Stock", "4 KiB ≥ 3.91 KiB")
		w.until("location.search === '?uid=shop&var-city=Ulm&var-shop=%24__all'")

		w.open(n.url + "/dashboards?uid=shop&viewPanel=1&from=soon&refresh=5s")
		w.shows("The time range from “soon” to “now” is not valid.")
		w.until("document.querySelectorAll('.dash-panel').length === 1")
		w.panelShows("Stock", "3 KiB")
		n.of(t).write("stock_bytes{city=\"Bonn\",shop=\"new\"} 512\n")
		w.panelShows("Stock", "3.5 KiB") // The refresh also finds the new shop.
		w.open(n.url + "/dashboards?uid=gone")
		w.shows("There is no dashboard with the UID “gone”.")
		for _, e := range w.forgive() {
			require.Regexp(t, "status of 40[04]", e)
		}
	})
}

// Every panel of a published dashboard whose queries return data from a real node_exporter is drawn.
func TestOutsideDashboard(t *testing.T) {
	if *outsideDashboard == "" {
		t.Skip("needs -dashboard")
	}
	text, err := os.ReadFile(*outsideDashboard)
	require.NoError(t, err)
	dir, addr := t.TempDir(), loopback.Address()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "outside.json"), text, 0o644))
	exporter := exec.CommandContext(t.Context(), testenv.Program(t, "prometheus-node-exporter", "node_exporter"),
		"--web.listen-address="+addr, "--collector.processes", "--collector.interrupts", "--collector.tcpstat")
	require.NoError(t, exporter.Start())
	t.Cleanup(func() { _ = exporter.Wait() }) // It is killed when the test ends.
	n := newNode(t, fmt.Sprintf("global: {scrape_interval: 2s}\nscrape_configs: [{job_name: node, static_configs: [{targets: [%q]}]}]\nbarograph: {ui: {dashboards: %q}}", addr, dir))
	eventually(t, 2*time.Minute, "enough scrapes for rates", func() bool {
		var data struct{ Result []any }
		n.get("/api/v1/query", url.Values{"query": {"count_over_time(node_uname_info[1m]) > 3"}}, &data)
		return len(data.Result) > 0
	})

	w := newTab(t, desk)
	w.open(n.url + "/dashboards?search=outside.json")
	w.click(".dash-list a")
	w.until(panelsSettled)
	w.open(w.eval("location.href") + "&from=now-5m&refresh=off")
	w.until(panelsSettled)
	w.openRows()
	const waiting = "document.querySelector('.dash-panel[data-state=waiting]')"
	for w.eval("!!"+waiting) == "true" {
		w.eval(waiting + ".scrollIntoView()")
		w.until(panelsSettled)
	}
	titles := func(selector string) string {
		return w.eval("[...document.querySelectorAll('.dash-panel" + selector + " h3')].map((h) => h.textContent).join('; ')")
	}
	count := func(selector string) string {
		return w.eval("document.querySelectorAll('.dash-panel" + selector + "').length")
	}
	t.Logf("%s of %s panels are drawn; without data: %s", count("[data-state=drawn]"), count(""), titles("[data-state=empty]"))
	require.NotEqual(t, "0", count("[data-state=drawn]"))
	require.Empty(t, titles(":is([data-state=failed], [data-state=other], :has(.dash-remark))"))
	require.Empty(t, titles("[data-state=drawn]:not(:has(canvas, .dash-value, .dash-gauge, td))"))
	for link := range strings.FieldsSeq(w.eval("[...document.querySelectorAll('[data-state=empty] h3 a')].map((a) => a.search.slice(1)).join(' ')")) {
		params, err := url.ParseQuery(link)
		require.NoError(t, err)
		for i := 0; params.Has(fmt.Sprintf("g%d.expr", i)); i++ {
			var data struct{ Result []any }
			expr := params.Get(fmt.Sprintf("g%d.expr", i))
			require.NotRegexp(t, `\$[{a-zA-Z_]`, expr)
			n.get("/api/v1/query", url.Values{"query": {expr}}, &data)
			require.Empty(t, data.Result, expr)
		}
	}
}
