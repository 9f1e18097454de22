package browser

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// TestResults checks that the query page and Cardinality show the answer to what their controls say, and nothing else.
func TestResults(t *testing.T) {
	t.Parallel()
	n := newNode(t, "barograph: {self_scrape: {enabled: false}}")
	midnight := time.Now().UTC().Truncate(24 * time.Hour)
	end := midnight.Add(-time.Hour)

	// During the hour before the end, ramp rises by one each tick, from 112 to 352.
	var b strings.Builder
	for i := range 241 {
		at := end.Add(time.Duration(i-240) * tick).UnixMilli()
		fmt.Fprintf(&b, "ramp %d %d\n", 112+i, at)
		for host := range 4 {
			fmt.Fprintf(&b, "load{instance=\"host%d\"} %d %d\n", host, host, at)
		}
	}
	// More than a thousand metrics have the same series on both days. One that is smaller than all of them has grown.
	for day, at := range []time.Time{end.AddDate(0, 0, -1), end} {
		series := func(name string, count int) {
			for i := range count {
				fmt.Fprintf(&b, "%s{job=\"many\",i=\"%d\"} 1 %d\n", name, i, at.UnixMilli())
			}
		}
		for i := range 1100 {
			series(fmt.Sprint("steady_", i), 3)
		}
		series("large", 700)
		series("grown", 1+day)
	}
	n.write(b.String())

	for name, test := range map[string]func(*tab, *node, time.Time){
		"OtherRequest": resultOfOtherRequest, "LastPoint": resultReachesEnd, "Selection": resultSelection, "Empty": resultIsEmpty,
		"Format": resultOfFormat, "TimeLabels": resultTimeLabels, "Cardinality": resultOfCardinality,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newTab(t, desk), n.of(t), end)
		})
	}
}

// resultTable is the text of the table below the graph, without its colours.
const resultTable = "[..." + tableRows + "].map((r) => [...r.cells].slice(1).map((c) => c.innerText.trim()).join('|')).join('; ')"

// resultAction chooses an item of the query's menu.
func resultAction(w *tab, item string) {
	w.t.Helper()
	w.click("button[aria-label='More actions']")
	w.clickText("button:enabled", item)
}

// resultExports returns the exports that the query's menu offers.
func resultExports(w *tab) string {
	w.t.Helper()
	w.click("button[aria-label='More actions']")
	w.until("document.querySelector('.query-menu')")
	defer w.click("button[aria-label='More actions']")
	return w.eval("[...document.querySelectorAll('.query-menu :enabled')].map((b) => b.innerText).filter((t) => t.includes('CSV')).join()")
}

// The result of one time range is neither shown nor exported under another.
func resultOfOtherRequest(w *tab, n *node, end time.Time) {
	const mainText = "document.querySelector('main').innerText"
	w.open(graphLink(n, "ramp", end, "&g0.step_input=5&g0.show_tree=1"))
	w.until(resultTable + " === 'ramp|112|352|352'")
	w.shows("This node answered in")
	require.NotEmpty(w.t, resultExports(w))

	w.fail(heldResponse, "GET .*/query")
	w.click("[aria-label=Earlier]")
	w.holds()
	w.until("!" + mainText + ".includes('352')")
	require.Empty(w.t, resultExports(w))
	require.Empty(w.t, w.eval("document.querySelector('.explain tbody tr').cells[1].innerText"))
	w.fail(noFault, "")
	w.release()
	w.until(resultTable + " === 'ramp|112|232|232'")

	// Run tries again. A repeat that fails leaves the result, and says so.
	w.fail(unreachable, "GET .*/query_range")
	w.open(graphLink(n, "ramp", end, ""))
	w.shows("Not loaded. The node is not responding.")
	require.NotContains(w.t, w.eval(mainText), "No data")
	w.fail(noFault, "")
	w.click(".query-line .main")
	w.until("document.querySelector('.graph canvas')")
	w.fail(unreachable, "GET .*/query_range")
	w.click(".query-line .main")
	w.shows("Outdated since")
	w.fail(noFault, "")

	w.open(graphLink(n, "ramp", end, "&g0.step_input=5"))
	w.until("document.querySelector('.graph canvas')")
	w.click(".timepicker-name")
	w.clickText(".timepicker-presets button", "Last 24 hours")
	w.shows("exceeded maximum resolution")
	require.Equal(w.t, "null", w.eval("document.querySelector('.graph, .graph-to-come, .query-values')"))
	require.Empty(w.t, resultExports(w))
	w.forgive() // The console reports the refusal.
}

// The graph reaches the end of its range at any step, and its export has what the query returns.
func resultReachesEnd(w *tab, n *node, end time.Time) {
	export := func() [][]string {
		w.eval(`(URL.createObjectURL = (blob) => (blob.text().then((text) => { window.file = text }), ''), HTMLAnchorElement.prototype.click = () => {})`)
		resultAction(w, "Export graph as CSV")
		w.until("window.file")
		records, err := csv.NewReader(strings.NewReader(w.eval("window.file"))).ReadAll()
		require.NoError(w.t, err)
		return records[1:]
	}
	row := func(before time.Duration, value string) []string {
		return []string{end.Add(-before).Format(time.DateTime), value}
	}

	w.open(strings.Replace(graphLink(n, "ramp", end, ""), "range_input=1h", "range_input=47m23s", 1))
	w.until(resultTable + " === 'ramp|163|352|352'")
	w.open(graphLink(n, "ramp", end, "&g0.step_input=25m"))
	w.until(resultTable + " === 'ramp|152|352|352'")
	require.Equal(w.t, [][]string{row(50*time.Minute, "152"), row(25*time.Minute, "252"), row(0, "352")}, export())

	w.open(graphLink(n, "ramp > 335", end, ""))
	w.until(resultTable + " === 'ramp|112|352|352'")
	rows := export()
	require.Len(w.t, rows, 17)
	require.Equal(w.t, row(16*tick, "336"), rows[0])
}

// The link holds the series that are shown, and the order of the table.
func resultSelection(w *tab, n *node, end time.Time) {
	const drawn = "[...document.querySelectorAll('.graph-swatch[aria-pressed=true]')].map((b) => b.closest('tr').cells[1].innerText).join()"
	const second = ".query-values tbody tr:nth-child(2) .graph-swatch"
	staysAfterReload := func(hosts string) {
		w.t.Helper()
		w.until(fmt.Sprintf("%s === %q", drawn, hosts))
		w.open(w.eval("location.href"))
		w.until(fmt.Sprintf("%s === %q", drawn, hosts))
		w.until(fmt.Sprintf("document.querySelector('.graph-plot').ariaLabel === 'Graph of %d series'", strings.Count(hosts, "host")))
	}
	w.open(graphLink(n, "load", end, ""))
	w.click(second)
	staysAfterReload("host2")
	w.clickText("button", "Show all lines")
	w.until("!location.search.includes('only')")
	w.eval("document.querySelector('" + second + "').dispatchEvent(new MouseEvent('click', { shiftKey: true }))")
	w.clickText(".query-values th button", "instance")
	staysAfterReload("host0,host1,host3")

	// Another expression has other series.
	w.clickText(".query-value", "host1")
	w.until(tableRows + ".length === 1 && !/hide|sort/.test(location.search)")
}

func resultIsEmpty(w *tab, n *node, end time.Time) {
	w.open(graphLink(n, `load{instance="typo"}[5m]`, end, ""))
	w.shows("No data in this time range.")
	w.shows(`No series of load has instance="typo".`)

	w.open(graphLink(n, "rammp + rammp", end, ""))
	w.shows("There is no metric named rammp.")
	require.Equal(w.t, "ramp", w.eval("[...document.querySelectorAll('.query-empty button')].map((b) => b.innerText).join()"))
	w.click(".query-empty button")
	w.until(fmt.Sprintf(inLink, "g0.expr=ramp + ramp&"))

	w.fail(incomplete, "GET .*/query")
	w.open(graphLink(n, "rammp", end, ""))
	w.shows("Nothing was found, but the answer is incomplete.")

	w.fail(unreachable, "GET .*/metadata")
	w.open(n.url + "/explore?search=zebra")
	w.shows("Types and descriptions could not be loaded")
	w.shows("Nothing was found, but the answer is incomplete.")
}

func resultOfFormat(w *tab, n *node, end time.Time) {
	w.open(graphLink(n, "# all hosts\nsum(load)by(instance) # by host", end, ""))
	resultAction(w, "Format expression")
	w.until(fmt.Sprintf(inLink, "g0.expr=# all hosts\n# by host\nsum by (instance) (load)&"))

	w.click(".timepicker-name")
	w.tabTo("input[name=to]")
	w.press("2026-11-31" + kb.Enter)
	w.shows("There is no such date or time as 2026-11-31.")
	w.eval("document.activeElement.select()")
	w.press("now")
	w.press(kb.Tab, chromedp.ModifierShift)
	w.press("2h ago" + kb.Enter)
	w.until("document.querySelector('.timepicker-name').innerText.includes('Last 2 hours')")
}

// Time labels stay within the canvas and apart from each other, in low and high graphs of many widths.
func resultTimeLabels(w *tab, n *node, end time.Time) {
	// The labels of the last drawing are recorded.
	const record = `(() => {
		const { clearRect, fillText } = CanvasRenderingContext2D.prototype
		Object.assign(CanvasRenderingContext2D.prototype, {
			clearRect(...args) {
				this.canvas.labels = []
				clearRect.apply(this, args)
			},
			fillText(text, x, y) {
				const half = this.measureText(text).width / 2
				if (/^\d+[:-]\d/.test(text)) this.canvas.labels?.push({ text, y, left: x - half, right: x + half })
				fillText.call(this, text, x, y)
			},
		})
	})()`
	const canvas = "document.querySelector('.graph .u-wrap > canvas')"
	const faults = canvas + `.labels.filter((a, _, all) => a.left < -1 || a.right > ` + canvas + `.width + 1 ||
		all.some((b) => b.y === a.y && b.left > a.left && b.left < a.right + 10)).map((a) => a.text).join()`

	for _, length := range []string{"2m", "5m"} {
		w.resize(desk, 800)
		w.open(strings.Replace(graphLink(n, "ramp", end, ""), "range_input=1h", "range_input="+length, 1))
		w.until(canvas)
		w.eval(record)
		for _, width := range []int64{telephone, 500, 640, 650, 660, 900} {
			w.eval(canvas + ".labels = undefined")
			w.resize(width, 800)
			w.until(canvas + ".labels?.length > 1")
			require.Empty(w.t, w.eval(faults), "%s in a window of %d pixels", length, width)
		}
	}
}

// Cardinality shows the figures of its day and selector or none, and compares them only with their own previous day.
func resultOfCardinality(w *tab, n *node, end time.Time) {
	const (
		metrics    = `[...document.querySelectorAll('table[aria-label="Series by metric"] tbody tr')].map((r) => r.innerText.replace(/\s+/g, ' '))`
		anyFigures = "Boolean(document.querySelector('.stat, .cardinality'))"
	)
	day, dayBefore := end.Format(time.DateOnly), end.AddDate(0, 0, -1).Format(time.DateOnly)
	link := n.url + "/tsdb-status?sort=change&day=" + day + "&match=" + url.QueryEscape(`{job="many"}`)
	w.open(link)
	w.until(metrics + ".slice(0, 2).join() === 'grown 2 1 +1,large 700 700 0'")

	w.fail(heldResponse, "GET .*day="+dayBefore)
	w.click(".cardinality a[href*=large]")
	w.holds()
	w.until(stat("Series") + " === '700'")
	require.Equal(w.t, "undefined", w.eval(stat("Change")))
	require.Empty(w.t, w.eval(metrics))
	w.release()
	w.until(metrics + ".join() === 'large 700 700 0'")

	w.fail(unreachable, "GET .*/status/tsdb")
	w.click("[aria-label='Previous day']")
	w.shows("Not loaded. The node is not responding.")
	require.Equal(w.t, "false", w.eval(anyFigures))

	w.fail(incomplete, "GET .*day="+dayBefore)
	w.open(link)
	w.shows("The figures of the previous day are incomplete")
	require.Equal(w.t, "large 700", w.eval(metrics+"[0]"))
	w.fail(noFault, "")

	w.tabTo("input[aria-label=Selector]")
	w.press("{job=" + kb.Enter)
	w.shows("parse error")
	require.Equal(w.t, "false", w.eval(anyFigures))

	w.open(n.url + "/tsdb-status?day=2026-13-45")
	w.shows(`"2026-13-45" is not a UTC day`)
	w.forgive() // The console reports the refusals.
}

// After a day, Usage knows the unused metrics. Its search narrows the rule, and is part of the link.
func TestUsageAfterADay(t *testing.T) {
	if os.Getenv(binaryEnv) != "" {
		t.Skip("only a node that was built for the tests has a test clock")
	}
	t.Parallel()
	n := prepare(t, "n1", "barograph: {self_scrape: {enabled: false}}")
	clock := filepath.Join(n.dir, "clock")
	n.env = []string{clockEnv + "=" + clock}
	n.start()
	n.ready()
	const samples = "Shop_orders 1\nshop_visits 1\nbank_loans 1\n"
	n.write(samples)
	n.get("/api/v1/query", url.Values{"query": {"shop_visits"}}, new(any))
	eventually(t, patience, "the node counts queries", func() bool {
		var report struct{ Since string }
		n.get("/api/v1/status/usage", nil, &report)
		return report.Since != ""
	})

	const (
		rows  = "[...document.querySelectorAll('.metric-usage tbody tr')].map((r) => r.cells[0].textContent + ' ' + r.cells[2].textContent).join()"
		regex = `/regex: "(.*)"/.exec(document.querySelector('.usage-rules')?.innerText)?.[1]`
	)
	w := newTab(t, desk)
	w.open(n.url + "/tsdb-status?view=usage")
	w.shows("Queries have been counted for less than a day.")
	w.until(rows + " === 'Shop_orders Unknown,bank_loans Unknown,shop_visits Used'")

	require.NoError(t, os.WriteFile(clock, []byte("25h"), 0o644))
	n.write(samples)
	w.open(n.url + "/tsdb-status?view=usage")
	w.until(rows + " === 'Shop_orders Unused,bank_loans Unused,shop_visits Used'")
	require.Equal(t, "Shop_orders|bank_loans", w.eval(regex))

	w.fail(heldResponse, "GET .*search=")
	w.search("sHOP")
	w.holds()
	require.Equal(t, "Shop_orders Unused,shop_visits Used", w.eval(rows))
	require.Equal(t, "undefined", w.eval(regex))
	w.fail(noFault, "")
	w.release()
	w.until(regex + " === 'Shop_orders'")

	w.clickText(".metric-usage button", "Unused")
	w.until(rows + " === 'Shop_orders Unused'")
	w.open(w.eval("location.href"))
	w.until(rows + " === 'Shop_orders Unused' && " + regex + " === 'Shop_orders'")
}

// A running query links to its own range and step. Cancel says beforehand if it can't work, and afterwards that it has.
func TestRunningQueries(t *testing.T) {
	t.Parallel()
	const button = ".queries-end"
	// show starts a query that would take minutes, and waits until the page lists it.
	show := func(t *testing.T, n *node) *tab {
		w := newTab(t, desk)
		w.open(n.url + "/queries")
		many := make([]string, 60)
		for i := range many {
			many[i] = fmt.Sprintf(`label_replace(vector(1), "i", "%d", "", "")`, i)
		}
		form := url.Values{
			"query": {"quantile_over_time(0.5, (" + strings.Join(many, " or ") + ")[20000000s:1000s])"},
			"start": {"600"}, "end": {"3000"}, "step": {"2"},
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.url+"/api/v1/query_range?"+form.Encode(), nil)
		require.NoError(t, err)
		over := make(chan struct{})
		go func() {
			defer close(over)
			resp, err := client.Do(request)
			if err == nil {
				resp.Body.Close()
			}
		}()
		t.Cleanup(func() { <-over })
		w.until("document.querySelector('" + button + "')")
		return w
	}

	t.Run("with the admin API", func(t *testing.T) {
		w := show(t, newNode(t, ""))
		link, err := url.Parse(w.eval(`document.querySelector('[aria-label="Running queries"] a').href`))
		require.NoError(t, err)
		params := link.Query()
		require.Equal(t, []string{"40m", "1970-01-01 00:50:00", "2"},
			[]string{params.Get("g0.range_input"), params.Get("g0.end_input"), params.Get("g0.res_step")})

		w.fail(heldResponse, "GET .*active_queries") // The row stays.
		w.click(button)
		w.shows("Cancelled the query quantile_over_time")
		w.until("document.querySelector('" + button + "[aria-disabled=true]')?.innerText === 'Stopping…'")
		w.fail(noFault, "")
		w.release()
		w.shows("No queries are running.")
	})

	t.Run("without it", func(t *testing.T) {
		n := prepare(t, "n1", "")
		n.args = slices.DeleteFunc(n.args, func(arg string) bool { return arg == "--web.enable-admin-api" })
		n.start()
		n.ready()
		n.showFiles()
		w := show(t, n)
		require.Contains(t, w.eval("document.querySelector('"+button+"[aria-disabled=true]')?.title"), "--web.enable-admin-api")
	})
}
