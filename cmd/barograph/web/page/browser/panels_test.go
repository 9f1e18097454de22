package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var dashboardFolder = flag.String("dashboards", "", "a folder of dashboards whose notes TestDashboardNotes lists")

// hostileLabel is a label value that would do harm as HTML, as Markdown or in a URL.
const hostileLabel = `<img src=x onerror=alert(1)>[x](//evil.example)&a=#`

// Every kind of panel is drawn from testdata/panels.json, and the text of labels stays text.
func TestPanels(t *testing.T) {
	t.Parallel()
	folder, err := filepath.Abs("testdata")
	require.NoError(t, err)
	n := newNode(t, fmt.Sprintf("barograph: {ui: {dashboards: %q}}", folder))
	end := time.Now().Truncate(time.Second)
	var b strings.Builder
	for s := 0; s <= 900; s += 15 {
		at := end.Add(time.Duration(s-900) * time.Second).UnixMilli()
		for i, shop := range []string{"north", "south", hostileLabel} {
			fmt.Fprintf(&b, "stock_bytes{shop=%q} %d %d\n", shop, 1024<<(5*i), at)
			fmt.Fprintf(&b, "shop_open{shop=%q,site=\"javascript:alert(1)\"} %d %d\n", shop, (s/200+i)%2, at)
		}
		for i, le := range []string{"0.1", "0.5", "2", "+Inf"} {
			fmt.Fprintf(&b, "wait_seconds_bucket{le=%q} %d %d\n", le, s*[]int{6, 9, 10, 10}[i], at)
		}
	}
	n.write(b.String())

	w := newTourTab(t)
	w.openUntil(fmt.Sprintf("%s/dashboards?uid=panels&from=%d&to=%d&var-note=%s", n.url, end.Add(-10*time.Minute).UnixMilli(), end.UnixMilli(),
		url.QueryEscape(hostileLabel)), panelsSettled)
	w.panelShows("Table", "Shop Stock ▾ Open "+hostileLabel+" 1 MiB Closed south 32 KiB Open north 1 KiB Closed")
	require.Equal(t, "Closed,Closed", w.eval("[...document.querySelectorAll('td.filled.bad')].map((c) => c.textContent).join()"))
	w.click(".dash-table th:nth-child(2) button")
	w.panelShows("Table", "Shop Stock ▴ Open north 1 KiB Closed south 32 KiB Open "+hostileLabel+" 1 MiB Closed")
	w.panelShows("Pie", hostileLabel+" 1 MiB 96.9% south 32 KiB 3.0% north 1 KiB 0.1%")
	w.panelShows("Logarithmic", "Name Max ▾ "+hostileLabel+" 1 MiB south 32 KiB north 1 KiB")
	w.panelShows("Timeline", "Open Closed")
	w.panelShows("Heatmap", "0 6")
	w.panelShows("Text", "Runbook © Call "+hostileLabel+" first. <script>alert(1)</script> Script Wiki Logo")
	require.Equal(t, "HTML is shown as text.", w.eval("[...document.querySelectorAll('.dash-remark')].map((r) => r.title).join()"))
	require.Equal(t, "0", w.eval("document.querySelectorAll('.dash-panel :is(img, script)').length"))
	require.Equal(t, strings.TrimPrefix(n.url, "http://")+" wiki.example", w.eval("[...new Set([...document.querySelectorAll('.dash-body a')].map((a) => a.host))].sort().join(' ')"))
	w.inspect("panels")
	if _, err := os.Stat("../node_modules/axe-core"); err == nil {
		require.Empty(t, w.violations())
	}

	w.click(".dash-table tr:last-child td a")
	w.until(fmt.Sprintf("new URLSearchParams(location.search).get('var-instance') === %q", hostileLabel))
	w.until("document.querySelector('.dash-name h2').textContent === 'Machines'")
}

// The panels of testdata/crowded.json have less room than their content asks for, or hide a part of it.
func TestCrowdedPanels(t *testing.T) {
	t.Parallel()
	folder, err := filepath.Abs("testdata")
	require.NoError(t, err)
	n := newNode(t, fmt.Sprintf("barograph: {ui: {dashboards: %q}}", folder))

	var samples strings.Builder
	written := time.Now().Add(-3 * time.Minute).UnixMilli()
	for i, suffix := range []string{"aaaaa", "bbbbb", "ccccc", "ddddd"} {
		fmt.Fprintf(&samples, "pod_load{pod=\"checkout-frontend-5d8f7c9b6d-%s\",zone=\"z%d\"} %d %d\n", suffix, i, i+1, written)
	}
	n.write(samples.String())

	w := newTab(t, desk)
	w.openUntil(n.url+"/dashboards?uid=crowded&from=now-10m&to=now", panelsSettled)
	w.picture("crowded")
	inPanel := func(title, selector, expression string) string {
		return w.eval(fmt.Sprintf("[...%s.querySelectorAll(%q)].map((e) => %s).join(' ')", dashboardPanel(title), selector, expression))
	}

	w.run("long names keep the part that differs", func() {
		const isWhole = "e.scrollWidth <= e.clientWidth && e.getBoundingClientRect().right <= e.parentElement.getBoundingClientRect().right"
		require.Equal(w.t, "… -aaaaa … … -bbbbb … … -ccccc … … -ddddd …", inPanel("Long names", ".chart-parts > span", isWhole+" ? e.textContent : '…'"))
	})

	w.run("a hidden series stays in the legend", func() {
		w.panelShows("Hidden", "used Max 1 limit Max 1k")
		require.Equal(w.t, "true false", inPanel("Hidden", ".chart-name", "e.ariaPressed"))
		require.Equal(w.t, "Hidden: graph of 1 series", inPanel("Hidden", ".graph-plot", "e.ariaLabel"))

		for _, pressed := range []string{"false true", "true false"} {
			w.click(".chart-name[aria-label=limit]")
			w.painted()
			require.Equal(w.t, pressed, inPanel("Hidden", ".chart-name", "e.ariaPressed"))
		}

		w.panelShows("Hidden slice", "used 3 75.0% free 1 25.0% total 4")
	})

	w.run("bar gauges fit", func() {
		const overflow = "`${e.children.length} bars, overflow ${e.scrollWidth - e.clientWidth}x${e.scrollHeight - e.clientHeight}`"
		for _, title := range []string{"Narrow bars", "Named bars", "Roomy bars"} {
			require.Equal(w.t, "4 bars, overflow 0x0", inPanel(title, ".dash-bars", overflow), title)
		}
		require.Equal(w.t, "false", inPanel("Roomy bars", ".dash-bars", "e.matches('.is-tight')"), "names wrap where there is room")
	})

	w.run("columns have their widths", func() {
		require.Equal(w.t, "90 200", inPanel("Widths", "th:is(:first-child, :last-child)", "e.offsetWidth"))
		require.Equal(w.t, "checkout-frontend-5d8f7c9b6d-aaaaa", inPanel("Widths", "tr:first-child td:first-child", "e.title"))
		require.Equal(w.t, "300 300 300", inPanel("Minimum widths", "th", "e.offsetWidth"))
	})

	require.Empty(t, w.eval("[...document.querySelectorAll('.dash-remark')].map((r) => r.title).join()"), "a panel has a note")
	w.looks("crowded")
}

// TestDashboardNotes lists what the web UI ignores in each dashboard of a folder. It needs no data, so it lacks the notes that depend on it.
func TestDashboardNotes(t *testing.T) {
	if *dashboardFolder == "" {
		t.Skip("needs -dashboards")
	}
	n := newNode(t, fmt.Sprintf("barograph: {ui: {dashboards: %q}}", *dashboardFolder))
	var listing struct {
		Dashboards []struct{ UID, File, Source string }
		Errors     []struct{ File, Error string }
	}
	n.get("/api/v1/dashboards", nil, &listing)
	for _, e := range listing.Errors {
		t.Errorf("%s: %s", e.File, e.Error)
	}
	w := newTab(t, desk)
	var total, noted int
	for _, d := range listing.Dashboards {
		if d.Source != "folder" {
			continue
		}
		w.open(n.url + "/dashboards?refresh=off&uid=" + url.QueryEscape(d.UID))
		w.until("document.querySelector('.dash-row, .dash-grid, .dash > .card')")
		w.openRows()
		var panels [][2]string
		require.NoError(t, json.Unmarshal([]byte(w.eval(`JSON.stringify([...document.querySelectorAll('.dash-panel')].map((p) => [
			p.querySelector('h3').textContent, p.querySelector('.dash-remark.warn')?.title ?? p.querySelector('.dash-unsupported')?.textContent ?? '']))`)), &panels))
		total += len(panels)
		for _, p := range panels {
			if p[1] != "" {
				noted++
				fmt.Printf("%s: panel %q: %s\n", d.File, p[0], strings.ReplaceAll(p[1], "\n", " "))
			}
		}
		if notes := w.eval("[...document.querySelectorAll('.dash > .notice, .dash-ignored')].map((n) => n.textContent).join(' ')"); notes != "" {
			fmt.Printf("%s: %s\n", d.File, notes)
		}
		w.forgive() // Queries may fail without values for their variables.
	}
	fmt.Printf("%d of %d panels have a note\n", noted, total)
}
