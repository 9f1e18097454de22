package browser

import (
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// A metric is found by keyboard alone, even with a typo, and its link leads to a useful query.
func findMetric(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/explore")
	w.shows("metrics in the last 24 hours")
	w.search("reqests that were answered")
	w.until("document.querySelectorAll('tbody:not([hidden]) tr').length === 1")
	w.until("document.querySelector('tbody tr').innerText.includes('60')")
	w.looks("metrics")
	w.until("location.search === '?search=reqests+that+were+answered'")
	w.tabTo("tbody a")
	w.press(kb.Enter)
	w.until("new URLSearchParams(location.search).get('g0.expr') === 'rate(http_requests_total[5m])'")
	w.shows("host59")
}

// A user who searches for growth sees yesterday's numbers beside those of a day, and narrows the list by a row's link.
func cardinality(t *testing.T, n *node, day time.Time) {
	w := newTab(t, telephone)
	match := `{job=~"shop|machine"}`
	w.open(n.url + "/tsdb-status?day=" + day.UTC().Format(time.DateOnly) + "&match=" + url.QueryEscape(match))
	row := "[...document.querySelectorAll('tbody tr')].find((r) => r.innerText.includes('http_requests_total')).innerText.replace(/\\s+/g, ' ')"
	const total = "document.querySelector('.stat-value').textContent"
	w.until(total + " === '61'")
	w.until(row + " === 'http_requests_total 60 20 +40'")
	w.looks("cardinality")
	w.tabTo("tbody a[href*=http_requests]")
	w.press(kb.Enter)
	w.until(total + " === '60'")
	require.Equal(t, `{job=~"shop|machine", __name__="http_requests_total"}`, w.eval("document.querySelector('input').value"))
	const pairs = `document.querySelectorAll('table[aria-label="Series by label pair"] tbody tr').length`
	w.until(pairs + " === 10")
	w.click(`[aria-label="Show more: Series by label pair"]`)
	w.until(pairs + " === 30")
	w.tabTo("tbody a[href*=host25]")
	w.press(kb.Enter)
	w.until(total + " === '1'")
	require.Contains(t, w.eval("document.querySelector('input').value"), `instance="host25"`)
	w.looks("cardinality-one")
}

// The explanation has each part of an expression with its number of series, and what each node read.
func explain(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/query?g0.tab=explain&g0.expr=" + url.QueryEscape(`sum by (job) (rate(http_requests_total{job="shop"}[5m])) / scalar(machine_memory_free_bytes)`))
	parts := "[...document.querySelectorAll('[aria-label=\"Parts of the expression\"] tbody tr')].map((r) => r.cells[1].innerText).join()"
	w.until(parts + " === '1,1,60,60,scalar,1'")
	w.shows("This node answered in")
	w.until("document.querySelectorAll('[aria-label=\"What was read\"] tbody tr').length === 2")
	w.eval("document.querySelector('.explain').scrollIntoView()")
	w.looks("explain")
}
