package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// graphLink returns the address of an expression's graph over an hour.
func graphLink(n *node, expr string, end time.Time, more string) string {
	return n.url + "/query?g0.range_input=1h&g0.end_input=" + url.QueryEscape(end.UTC().Format(time.DateTime)) + "&g0.expr=" + url.QueryEscape(expr) + more
}

// onGraph returns the position in the window of a point between the axes, given as fractions of their lengths.
func (w *tab) onGraph(x, y float64) (float64, float64) {
	w.t.Helper()
	w.until("document.querySelector('.graph .u-over')?.clientWidth > 0")
	var at [4]float64
	for i, side := range []string{"left", "top", "width", "height"} {
		v, err := strconv.ParseFloat(w.eval("document.querySelector('.graph .u-over').getBoundingClientRect()."+side), 64)
		require.NoError(w.t, err)
		at[i] = v
	}
	return at[0] + x*at[2], at[1] + y*at[3]
}

// Users point, zoom and go back by mouse, by finger and by keyboard, and hide series.
func TestGraph(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	end := time.Now().Truncate(time.Minute)
	var b strings.Builder
	for ts := end.Add(-time.Hour); !ts.After(end); ts = ts.Add(15 * time.Second) {
		for i := range 3 {
			if minute := ts.Sub(end) / time.Minute; i == 1 && minute > -40 && minute < -20 {
				continue // A gap.
			}
			fmt.Fprintf(&b, "load{instance=\"host%d\"} %d %d\n", i, (i+1)*10e6, ts.UnixMilli())
		}
	}
	n.write(b.String())
	link := graphLink(n, "load", end, "")
	params := func(w *tab) url.Values {
		u, err := url.Parse(w.eval("location.href"))
		require.NoError(t, err)
		return u.Query()
	}

	w := newTab(t, desk)
	w.open(link)
	x, y := w.onGraph(0.5, 0.35)
	w.point(x, y)
	w.until("document.querySelector('.graph-pointed')")
	pointed := w.eval("document.querySelector('.graph-pointed').innerText")
	require.Contains(t, pointed, "30M")
	require.Contains(t, pointed, "10M")
	require.NotContains(t, pointed, "20M", "the series has a gap there")
	w.until("document.querySelector('.query-values [data-marked]')?.textContent.includes('host2')")
	w.picture("graph-pointed")

	x, y = w.onGraph(0.25, 0.5)
	to, _ := w.onGraph(0.5, 0.5)
	w.do("a time is marked", chromedp.DragAndDropXY(x, y, to, y))
	w.until("document.querySelector('.graph-back')")
	chosen, err := time.Parse(time.DateTime, params(w).Get("g0.end_input"))
	require.NoError(t, err)
	require.WithinDuration(t, end.Add(-30*time.Minute), chosen, time.Minute)
	const rows = "[...document.querySelectorAll('.query-values .query-value')].map((v) => v.textContent).join()"
	w.until(rows + " === 'host2,host0,host1'") // The range ends in host1's gap.
	x, y = w.onGraph(0.5, 0.5)
	w.do("a double click", chromedp.MouseClickXY(x, y), chromedp.MouseClickXY(x, y, chromedp.ClickCount(2)))
	w.until("!document.querySelector('.graph-back')")
	require.Equal(t, "1h", params(w).Get("g0.range_input"))
	w.until(rows + " === 'host2,host1,host0'")

	const second = ".query-values tbody tr:nth-child(2) .graph-swatch"
	w.click(second)
	w.until("document.querySelectorAll('.graph-swatch[aria-pressed=true]').length === 1")
	w.until("document.querySelector('.graph-plot').ariaLabel === 'Graph of 1 series'")
	w.click(second)
	w.until("document.querySelector('.graph-plot').ariaLabel === 'Graph of 3 series'")
	w.eval("document.querySelector('" + second + "').dispatchEvent(new MouseEvent('click', { shiftKey: true }))")
	w.until("document.querySelector('.graph-plot').ariaLabel === 'Graph of 2 series'")

	// In a stacked graph the highest series is on top.
	w.open(graphLink(n, "load", end, "&g0.display_mode=stacked"))
	w.point(w.onGraph(0.1, 0.05))
	w.until("document.querySelector('.graph-pointed [data-marked]')?.textContent.includes('host2')")
	w.looks("graph-stacked")

	// A threshold is a line.
	w.open(graphLink(n, "load > 25e6", end, ""))
	w.point(w.onGraph(0.5, 0.1))
	w.until("document.querySelector('.graph-pointed')?.textContent.includes('30M')")
	w.picture("graph-threshold")
	// The axis goes from 25M to 30M, with some air.
	require.Equal(t, "true false", w.eval(redAt(0.25/5.5, 0.5)))
	// It can start at zero, and the link says so.
	const fromZero = "[...document.querySelectorAll('.popover-panel [role=switch]')].find((b) => /axis/i.test(b.textContent)).click()"
	w.click("button[title='Graph options']")
	w.until("document.querySelector('.popover-panel')")
	w.eval(fromZero)
	w.until("new URLSearchParams(location.search).get('g0.y_axis_min') === '0'")
	w.until(redAt(25/30.25, 0.25/5.5) + " === 'true false'")
	w.picture("graph-from-zero")
	w.eval(fromZero)
	w.until("!location.search.includes('y_axis_min')")
	w.until(redAt(0.25/5.5, 0.5) + " === 'true false'")
	w.press(kb.Escape)
	w.looks("graph-threshold")

	w = newTab(t, telephone)
	w.open(link)
	w.until("document.querySelector('.graph-swatch')")
	w.looks("graph")
	w.tabTo(".graph-plot")
	w.press(kb.End)
	w.until("document.querySelector('.graph-said').textContent.includes('30M')")
	require.Regexp(t, `\d\d:\d\d:\d\d: .*host2.* 30M; .*host1.* 20M; .*host0.* 10M$`, w.eval("document.querySelector('.graph-said').textContent"))
	w.press(kb.ArrowDown)
	w.until("!document.querySelector('.graph-said').textContent.includes(';')")
	w.picture("graph-keys")
	for range 5 {
		w.press(kb.PageUp, chromedp.ModifierShift)
	}
	w.press(kb.Enter)
	w.until("location.search.includes('30m') && document.querySelector('.graph-back')")
	w.press(kb.Backspace)
	w.until("location.search.includes('range_input=1h') && !document.querySelector('.graph-back')")
	w.tabTo(".graph-swatch")
	w.press(kb.ArrowDown)
	w.press(" ")
	w.until("document.querySelectorAll('.graph-swatch[aria-pressed=false]').length === 1")
	require.Contains(t, w.eval("document.querySelector('.graph-swatch[aria-pressed=false]').ariaLabel"), "host1")

	w.open(link)
	touch := func(kind input.DispatchTouchEventType, points ...*input.TouchPoint) {
		call(w, input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: kind, TouchPoints: points})
	}
	x, y = w.onGraph(0.25, 0.5)
	to, _ = w.onGraph(0.75, 0.5)
	touch("touchStart", &input.TouchPoint{X: x, Y: y})
	for i := range 5 {
		touch("touchMove", &input.TouchPoint{X: x + (to-x)*float64(i+1)/5, Y: y})
	}
	touch("touchEnd")
	w.until("document.querySelector('.graph-back')")
	w.click(".graph-back")
	w.until("location.search.includes('range_input=1h') && !document.querySelector('.graph-back')")
}

// The table is the legend of the graph, and both show values in their unit. Downsampled days are shaded.
func TestGraphTable(t *testing.T) {
	t.Parallel()
	n := newNode(t, "", "--storage.retention=2d,5m:30d")
	end := time.Now().Truncate(time.Minute)
	var b strings.Builder
	for minute := 0; minute <= 60; minute++ {
		at := end.Add(time.Duration(minute-60) * time.Minute).UnixMilli()
		fmt.Fprintf(&b, "queue_bytes{name=\"growing\"} %d %d\n", minute<<20+1025, at)
		fmt.Fprintf(&b, "queue_bytes{name=\"small\"} 512 %d\n", at)
		if minute < 30 {
			fmt.Fprintf(&b, "queue_bytes{name=\"gone\"} %d %d\n", 1<<30, at)
		}
	}
	n.write(b.String())

	w := newTab(t, desk)
	w.open(graphLink(n, "queue_bytes", end, ""))
	w.until("document.querySelectorAll('.graph-swatch').length === 3")
	const table = "[...document.querySelectorAll('.query-values tbody tr')].map((r) => [...r.cells].slice(1).map((c) => c.textContent).join('|')).join('; ')"
	require.Equal(t, "growing|1.001 KiB|60 MiB|60 MiB; small|512 B|512 B|512 B; gone|1 GiB|1 GiB|(1 GiB)", w.eval(table))
	require.Equal(t, "3", w.eval("new Set([...document.querySelectorAll('.graph-swatch i')].map((i) => getComputedStyle(i).backgroundColor)).size"))
	require.Contains(t, w.eval("document.querySelector('.query-last .query-number').title"), "62915585")
	w.point(w.onGraph(0.25, 0.05))
	w.until("document.querySelector('.graph-pointed [data-marked]')?.textContent.includes('1 GiB')")
	require.NotContains(t, w.eval("document.body.innerText"), "Downsampled")

	w.click(".query-last .query-number")
	w.until("document.querySelector('.query-summary [aria-live]').textContent.includes('62915585')")
	w.click(".query-values th.query-extreme button")
	w.until(table + ".startsWith('gone')")
	w.click(".query-summary [role=switch]")
	w.until(table + ".includes('growing|1025|62915585|62915585')")
	w.click(".query-summary [role=switch]") // The browser remembers it.

	w.open(n.url + "/query?g0.expr=queue_bytes&g0.range_input=7d&g0.res_step=300")
	w.shows("Downsampled to 5m before")
	// Between the grid lines, only the shade covers the canvas.
	require.Equal(t, "true false", w.eval(`[0.1, 0.8].map((x) => {
		const copy = `+graphCopy+`
		const { data } = copy.getImageData(x * copy.canvas.width, copy.canvas.height / 2, 10, 10)
		return data.every((alpha, i) => i % 4 < 3 || alpha > 0)
	}).join(' ')`))
	w.picture("graph-downsampled")
}

// point moves the mouse.
func (w *tab) point(x, y float64) {
	w.t.Helper()
	w.do("the mouse moves", chromedp.MouseEvent(chromedp.MouseMoved, x, y))
}

// graphCopy is a copy of the graph's canvas. The browser warns if the pixels of one canvas are read repeatedly.
const graphCopy = `((canvas) => {
	const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d')
	copy.drawImage(canvas, 0, 0)
	return copy
})(document.querySelector('.graph .u-wrap > canvas'))`

// redAt reports for two heights of the graph whether there is a red line.
func redAt(a, b float64) string {
	return fmt.Sprintf(`(() => {
		const over = document.querySelector('.graph .u-over')
		const { data, width } = `+graphCopy+`.getImageData(over.offsetLeft, over.offsetTop, over.clientWidth, over.clientHeight)
		const red = (i) => data[i] > 150 && data[i + 1] < 80 && data[i + 2] < 80
		return [%f, %f].map((part) => {
			const y = Math.round(over.clientHeight * (1 - part))
			return Array.from({ length: 5 * (width - 100) }, (_, i) => 4 * ((y - 2 + Math.floor(i / (width - 100))) * width + (i %% (width - 100)))).some(red)
		}).join(' ')
	})()`, a, b)
}

// Exemplars can be reached by mouse and by keyboard, and their labels can be copied.
func TestExemplars(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	end := time.Now().Truncate(time.Minute)
	var b strings.Builder
	b.WriteString("# TYPE request_seconds histogram\n")
	count := 0
	for ts := end.Add(-time.Hour); !ts.After(end); ts = ts.Add(15 * time.Second) {
		count++
		exemplar := ""
		if ts.Equal(end.Add(-30 * time.Minute)) {
			exemplar = fmt.Sprintf(" # {trace_id=\"4bf92f3577b34da6\"} 0.5 %d", ts.Unix())
		}
		fmt.Fprintf(&b, "request_seconds_bucket{le=\"1.0\"} %d %d%s\n", count, ts.Unix(), exemplar)
		fmt.Fprintf(&b, "request_seconds_bucket{le=\"+Inf\"} %d %d\n", count, ts.Unix())
	}
	b.WriteString("# EOF\n")
	resp, err := client.Post(n.url+"/api/v1/import/prometheus", "application/openmetrics-text; version=1.0.0", strings.NewReader(b.String()))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)

	w := newTab(t, desk)
	w.open(graphLink(n, "rate(request_seconds_bucket[1m])", end, "&g0.display_mode=heatmap&g0.show_exemplars=1"))
	x, y := w.onGraph(0.5, 0.75) // The middle of the lower one of two rows.
	w.point(x, y)
	w.until("document.querySelector('.graph-pointed')?.textContent.includes('4bf92f3577b34da6')")
	w.picture("graph-exemplar")
	w.do("a click", chromedp.MouseClickXY(x, y))
	w.until("document.querySelector('.graph-copy')?.textContent === '4bf92f3577b34da6'")
	w.click(".graph-copy")
	require.Equal(t, "4bf92f3577b34da6", w.eval("getSelection()"))
	w.click(".graph-picked button")
	w.until("!document.querySelector('.graph-picked')")
	w.tabTo(".graph-plot")
	w.point(x+3, y)
	w.press(kb.Enter)
	w.until("document.querySelector('.graph-copy')")
}
