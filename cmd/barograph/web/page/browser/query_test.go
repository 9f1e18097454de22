package browser

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

const (
	tableRows = "document.querySelectorAll('.query-values tbody tr')"
	// drawnRows are the rows that have a line in the graph.
	drawnRows = "document.querySelectorAll('.query-values .graph-swatch')"
	// inLink checks whether the address contains a text, which is written without escapes.
	inLink = "decodeURIComponent(location.search.replaceAll('+', ' ')).includes(%q)"
	// inEditor checks whether the editor has the focus, as on a new page.
	inEditor = "document.activeElement?.shadowRoot"
)

// selectOption chooses an option of the list with this name.
func selectOption(w *tab, name, value string) {
	w.t.Helper()
	list := fmt.Sprintf("document.querySelector('select[name=%s]')", name)
	w.until(fmt.Sprintf("[...%s.options].some((o) => o.value === %q)", list, value))
	w.eval(fmt.Sprintf("(%s.value = %q, %[1]s.dispatchEvent(new Event('change')))", list, value))
}

func queryByKeyboard(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/query")
	w.until(inEditor)
	w.press("loa")
	w.until(completions + ".length > 0")
	w.press(kb.Tab) // This accepts a completion.
	w.until(editorText + " === 'load'")
	w.press(kb.Enter)
	w.until(tableRows + ".length === 5 && document.querySelector('canvas')")
	require.Equal(t, "load", w.eval(editorText), "the key Enter runs the query, and types nothing")
	w.looks("query")

	w.until(tableRows + "[0].textContent.includes('host4')") // The highest value.
	w.tabTo(".query-values th.query-last button")
	w.press(kb.Enter)
	w.until(tableRows + "[0].textContent.includes('host0')")

	// The arrow keys lead from the common labels to the first row.
	w.tabTo(".query-value")
	w.press(kb.ArrowDown)
	w.press(kb.Enter)
	w.until(editorText + ` === 'load{instance="host0"}'`)
	w.until(tableRows + ".length === 1")
	w.eval("history.back()")
	w.until(tableRows + ".length === 5 && " + editorText + " === 'load'")

	w.tabTo(".timepicker-name")
	w.press(kb.Enter)
	w.tabTo(".timepicker-presets button:nth-child(2)")
	w.looks("query-time")
	w.press(kb.Enter)
	w.until(fmt.Sprintf(inLink, "range_input=15m"))
	w.tabTo("[aria-label=Earlier]")
	w.press(kb.Enter)
	w.until(fmt.Sprintf(inLink, "end_input=20"))
	w.tabTo(".timepicker-name")
	w.press(kb.Enter)
	w.tabTo("input[name=from]")
	w.press("noon" + kb.Enter)
	w.shows("The start must be a duration")
	w.press(strings.Repeat(kb.Backspace, 4) + "20m" + kb.Enter)
	w.until(fmt.Sprintf(inLink, "range_input=20m&g0.end_input=20"))
	w.tabTo("input[name=step]")
	w.press("30s" + kb.Enter)
	w.until(fmt.Sprintf(inLink, "res_step=30"))
	w.until(tableRows + ".length === 5")
	w.looks("query-earlier")

	// The link restores everything on the page.
	w.open(w.eval("location.href"))
	w.until(tableRows + ".length === 5 && document.querySelector('canvas')")

	// The key Up returns to earlier queries, and / focuses the editor.
	w.eval("document.activeElement.blur()")
	w.press("/")
	w.until(inEditor)
	w.press(kb.ArrowUp)
	w.until(editorText + ` === 'load{instance="host0"}'`)
	w.press(kb.ArrowDown)
	w.until(editorText + " === 'load'")
}

// The link of an alert shows the expression that its rule compares, and the threshold.
func queryOfAlert(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/alerts?state=firing")
	w.clickText(".rows a", "HighLoad")
	w.shows("HighLoad is firing")
	w.shows("The load of host4 is <b>high</b>")
	w.until("document.querySelector('a[href=\"https://runbooks.example.org/load\"]')")
	w.until(drawnRows + ".length === 1") // Only the firing series.
	w.looks("query-alert")
	w.click(".query-since")
	w.until("/range_input=\\d+m/.test(location.search)") // The alert began some minutes ago at most.
	w.click("[aria-label='Series to draw'] button:nth-child(2)")
	w.until(drawnRows + ".length === 5")
	w.click("[aria-label='Series to draw'] button:nth-child(3)")
	w.until(drawnRows + ".length === 1")
	w.until(fmt.Sprintf(inLink, "draw=written"))
	w.shows("HighLoad is firing")
}

// Every kind of answer is shown, with the node's annotations.
func queryAnswers(t *testing.T, n *node) {
	w := newTab(t, desk)
	answers := []struct{ expr, shown string }{
		{"42", "42"},
		{`"some <i>text</i>"`, "some <i>text</i>"},
		{`load{zone="b"}[1m]`, `{instance="host3"}`},
		{"load[1h:1s]", "the last 400 of each series"},
		{"many", "500 of 700 series"},
		{"load / on () load", "many-to-many"},
		{"sum by (zone) (load)", "zone"},
		{"sum(", "parse error"},
	}
	link := url.Values{}
	for i, a := range answers {
		link.Set(fmt.Sprintf("g%d.expr", i), a.expr)
	}
	w.open(n.url + "/query?" + link.Encode())
	for i, a := range answers {
		w.until(fmt.Sprintf("document.querySelectorAll('.query-panel')[%d].innerText.includes(%q)", i, a.shown))
	}
	w.looks("query-answers")
	w.forgive() // Invalid expressions are rejected, which the console reports.

	w.open(n.url + "/query?g0.expr=many")
	w.clickText("button:enabled", "Show the 20 highest")
	w.until(tableRows + ".length === 20")
	w.shows("699")

	// If there are too many series, those for which a comparison is true are drawn.
	w.open(n.url + "/query?g0.range_input=15m&g0.expr=" + url.QueryEscape("many > 696"))
	w.until(drawnRows + ".length === 3")
	w.until("!document.body.innerText.includes('truncated')")

	// Several expressions share their time range.
	w.open(n.url + "/query?g0.expr=load&g1.expr=many")
	w.click(".query-panel:nth-of-type(2) .timepicker-name")
	w.click(".timepicker-presets button:nth-child(2)")
	w.until(fmt.Sprintf(inLink, "g0.range_input=15m"))
	w.until(fmt.Sprintf(inLink, "g1.range_input=15m"))
	w.click("[aria-label='Remove this query']")
	w.until(editorText + " === 'many' && !" + fmt.Sprintf(inLink, "g1.expr"))
}

// The key Esc ends a query, on the node, too.
func queryIsEnded(t *testing.T, n *node) {
	to, err := url.Parse(n.url)
	require.NoError(t, err)
	arrived := make(chan struct{}, 10)
	ended := make(chan struct{}, 10)
	proxy := httputil.NewSingleHostReverseProxy(to)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/query_range" {
			arrived <- struct{}{}
			select {
			case <-r.Context().Done():
				ended <- struct{}{}
			case <-t.Context().Done():
			}
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	w := newTab(t, desk)
	w.open(server.URL + "/query")
	w.until(inEditor)
	w.press("vector(1)")
	w.press(kb.Enter)
	w.until("document.querySelector('.query-line button').textContent === 'Cancel'")
	receive(t, arrived, "the query arrives") // If it were cancelled before, the node would have nothing to notice.
	w.press(kb.Escape)
	w.shows("The query was cancelled.")
	receive(t, ended, "the node notices that the query was ended")
}

// An empty answer has a reason, and a button corrects the expression.
func emptyAnswer(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/query?g0.expr=" + url.QueryEscape(`sum(laod{zone="a"}) / 2`))
	w.shows("There is no metric named laod.")
	w.looks("empty-metric")
	w.tabTo(".query-empty button")
	w.press(kb.Enter)
	w.until(`new URLSearchParams(location.search).get("g0.expr") === 'sum(load{zone="a"}) / 2'`)
	w.until("document.querySelector('.query-empty') === null && document.querySelector('.query-panel canvas') !== null")

	w.open(n.url + "/query?g0.expr=" + url.QueryEscape(`load{zone="c", job="node"}`))
	w.shows(`No series of load has zone="c".`)
	w.looks("empty-value")
	w.click(".query-empty button[title*='\"b\"']")
	w.until(`new URLSearchParams(location.search).get("g0.expr") === 'load{zone="b", job="node"}'`)
	w.shows("host1")

	w.open(n.url + "/query?g0.expr=old_jobs")
	w.shows("old_jobs has no values in this time range. Its last sample came at ")
	w.shows("1d6h ago")
	w.looks("empty-time")
	w.click(".query-empty button")
	w.until("document.querySelector('.query-empty') === null && document.querySelector('.query-panel canvas') !== null")
}

// Until the editor is loaded there is a plain field, in which the keys Up and Down lead to earlier queries. In the
// editor they continue from there.
func earlierInPlainField(t *testing.T, n *node) {
	to, err := url.Parse(n.url)
	require.NoError(t, err)
	load := make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(to)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "codemirror.js") {
			select {
			case <-load:
			case <-r.Context().Done():
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	w := newTab(t, desk)
	for _, expr := range []string{"load > 36", "load"} {
		w.open(server.URL + "/query?g0.expr=" + url.QueryEscape(expr))
		w.until("document.querySelector('canvas') && localStorage.length > 0")
		w.until("Object.values(localStorage).join().includes(" + strconv.Quote(expr) + ")")
	}
	plain := "document.querySelector('.query-editor').shadowRoot.querySelector('textarea')?.value"
	w.eval("document.activeElement.blur()")
	w.press("/")
	w.until(inEditor)
	w.press(kb.ArrowUp)
	w.until(plain + " === 'load > 36'")
	close(load)
	w.until(editorText + " === 'load > 36'")
	w.press(kb.ArrowDown)
	w.until(editorText + " === 'load'")
}

// The examples of the first screen work with nothing but the node's own metrics, and become recent queries.
func queryExamples(t *testing.T, n *node) {
	w := newTab(t, desk)
	w.open(n.url + "/query")
	w.shows("No queries yet.")
	w.looks("query-start")
	const examples = "[aria-label=Examples] button"
	for expr := range strings.SplitSeq(w.eval("[...document.querySelectorAll('"+examples+" code')].map((c) => c.textContent).join('\\n')"), "\n") {
		// A rate needs two scrapes, which the test does not wait for.
		metric := regexp.MustCompile(`\w+_(total|bucket)`).FindString(expr)
		eventually(t, patience, expr+" has data", func() bool {
			var got struct{ Result []any }
			n.get("/api/v1/query", url.Values{"query": {expr + " or " + cmp.Or(metric, expr)}}, &got)
			return len(got.Result) > 0
		})
	}
	w.click(examples)
	w.until(fmt.Sprintf(inLink, "g0.expr=up&") + " && " + tableRows + ".length > 0")
	w.until("document.querySelector('a[href=\"backtest?expr=up\"]')")
	w.until("localStorage['barograph.expressions']")
	w.eval("history.back()")
	w.until("document.querySelector('[aria-label=\"Recent queries\"] button').textContent === 'up'")
}

// A function is explained in the list of completions, and at the cursor.
func functionHelp(t *testing.T, n *node) {
	const help = "document.querySelector('.query-editor').shadowRoot.querySelector('.cm-help')"
	w := newTab(t, desk)
	w.open(n.url + "/query")
	w.until(inEditor)
	w.press("predict_l")
	w.until(editorText + " === 'predict_l' && " + completions + "[0].textContent.startsWith('predict_linear')")
	w.press(kb.ArrowDown)
	w.until(help + ".textContent.includes('if its trend in the range continues')")
	w.press(kb.Enter + "(load[1h], 60)")
	w.until(editorText + " === 'predict_linear(load[1h], 60)' && !" + help)
	w.press(kb.Home)
	w.until(help + ".textContent.startsWith('predict_linear(range, seconds)')")
	w.press(kb.Escape)
	w.until("!" + help)
}

// The unit follows from the metric's name only if the expression keeps it, and the user can choose another.
func queryUnit(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/query?g0.expr=sum(machine_memory_free_bytes)&g1.expr=count(machine_memory_free_bytes)")
	w.until(tableRows + ".length === 2 && " + tableRows + "[0].innerText.includes('5 B')")
	require.NotContains(t, w.eval(tableRows+"[1].innerText"), " B")
	w.click("button[title='Graph options']")
	w.looks("query-options")
	selectOption(w, "unit", "percentunit")
	w.until(tableRows + "[0].innerText.includes('500%') && " + fmt.Sprintf(inLink, "g0.unit=percentunit"))
}

// Exports have exact values, and labels that stay text in a spreadsheet.
func queryExport(t *testing.T, n *node) {
	w := newTab(t, desk)
	w.open(n.url + "/query?g0.range_input=1m&g0.step_input=30&g0.expr=" + url.QueryEscape(`label_replace(vector(1/3), "id", "007", "", "")`))
	w.until("document.querySelector('canvas')")
	// The file is read instead of saved.
	w.eval(`(URL.createObjectURL = (blob) => (blob.text().then((text) => { window.file = text }), ''),
		HTMLAnchorElement.prototype.click = function () { window.fileName = this.download })`)
	export := func(content string) [][]string {
		w.eval("window.file = ''")
		w.click("button[aria-label='More actions']")
		w.clickText("button:enabled", "Export "+content+" as CSV")
		w.until("window.file")
		require.Regexp(t, `^barograph-`+content+`-\d{8}T\d{6}Z\.csv$`, w.eval("window.fileName"))
		records, err := csv.NewReader(strings.NewReader(w.eval("window.file"))).ReadAll()
		require.NoError(t, err)
		return records
	}
	const third = "0.3333333333333333"
	graph := export("graph")
	require.Len(t, graph, 4)
	end := graph[3][0]
	require.Equal(t, [][]string{{"Time (UTC)", `{id="007"}`}, {end, third}}, [][]string{graph[0], graph[3]})
	require.Equal(t, [][]string{{"id", "Time (UTC)", "Value"}, {`="007"`, end, third}}, export("table"))
}

// Results, explanations and completions come from the chosen region.
func queryRegions(t *testing.T, east *node) {
	west := newNode(t, fmt.Sprintf("barograph: {regions: [{name: east, urls: [%q]}]}", east.url), "--cluster.region=west")
	w := newTab(t, desk)
	w.open(west.url + "/query?g0.show_tree=1&g0.expr=load")
	w.shows("There is no metric named load.")
	selectOption(w, "region", "east")
	w.until(tableRows + ".length === 5 && " + fmt.Sprintf(inLink, "g0.region=east"))
	w.until("document.querySelector('.explain tbody tr').cells[1].innerText === '5'")
	w.looks("query-region")

	w.open(west.url + "/query?g0.expr=&g0.region=all")
	w.until(inEditor)
	w.press("disk_use")
	w.until("[..." + completions + "].some((li) => li.textContent.startsWith('disk_used'))")
	w.press(kb.Enter)
	w.until("document.querySelector('.query-empty button').textContent === 'disk_used'")
}
