package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

const hostsDashboard = `{
"uid": "hosts", "title": "Hosts", "time": {"from": "now-1h", "to": "now"},
"templating": {"list": [
	{"name": "name", "label": "Name", "query": "label_values(load, name)", "sort": 1},
	{"name": "node", "label": "Node", "query": "label_values(load{name=\"$name\"}, instance)"}
]},
"panels": [
	{"type": "stat", "title": "Load", "gridPos": {"x": 0, "w": 6, "h": 6}, "targets": [{"expr": "load{instance=\"$node\"}", "instant": true}]},
	{"type": "stat", "title": "Hosts", "gridPos": {"x": 6, "w": 6, "h": 6}, "targets": [{"expr": "count(load)", "instant": true}]},
	{"type": "timeseries", "title": "Points", "gridPos": {"x": 12, "w": 12, "h": 6}, "targets": [{"expr": "sum(load)"}],
		"fieldConfig": {"defaults": {"color": {"mode": "fixed", "fixedColor": "red"}, "custom": {"lineWidth": 0, "fillOpacity": 0, "showPoints": "always"}}}}
]}`

// The panels of a dashboard show what its controls say.
func TestDashboardMatchesItsControls(t *testing.T) {
	t.Parallel()
	n := newNode(t, "barograph: {ui: {dashboards: boards}}")
	require.NoError(t, os.Mkdir(filepath.Join(n.dir, "boards"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "boards", "hosts.json"), []byte(hostsDashboard), 0o644))
	var samples strings.Builder
	for name, load := range map[string]int{"db-web-1": 11, "web-1": 22, "web-10": 33} {
		fmt.Fprintf(&samples, "load{name=%q,instance=\"%s:9100\"} %d %d\n", name, name, load, time.Now().Add(-time.Minute).UnixMilli())
	}
	n.write(samples.String())

	const text = "document.querySelector('main').innerText"
	open := func(t *testing.T, params string) *tab {
		w := newTab(t, desk)
		w.open(n.url + "/dashboards?uid=hosts" + params)
		w.until(panelsSettled)
		return w
	}
	// navigate changes the link without loading the page again.
	navigate := func(w *tab, params string) {
		w.eval(fmt.Sprintf("history.pushState(null, '', '?uid=hosts%s'), dispatchEvent(new PopStateEvent('popstate'))", params))
	}

	t.Run("pickers", func(t *testing.T) {
		w := open(t, "&var-node=web-10:9100")
		w.panelShows("Load", "33")
		require.Equal(t, "web-10", w.eval(`document.querySelector('.dash-variable[title="Name"] b').textContent`))

		w.click(`.dash-variable[title="Name"]`)
		w.until("document.activeElement.type === 'search'")
		w.press("web-1" + kb.Enter)
		w.panelShows("Load", "22")

		navigate(w, "&var-name=web-1&var-node=web-10:9100")
		w.shows("“web-10:9100” was not found for the selected Name")
	})

	t.Run("points without a line", func(t *testing.T) {
		w := open(t, "")
		w.until(`[...` + dashboardPanel("Points") + `.querySelectorAll('canvas')].some((c) => {
			const { data } = c.getContext('2d').getImageData(0, 0, c.width, c.height)
			return data.some((red, i) => i % 4 === 0 && data[i + 3] > 200 && red > data[i + 1] + 80)
		})`)
	})

	t.Run("a machine that is down", func(t *testing.T) {
		lastScrape := time.Now().Add(-10 * time.Minute)
		writeMachines(n.of(t), 1, lastScrape)
		w := newTab(t, desk)
		w.open(n.url + "/dashboards?uid=machines")
		w.until(panelsSettled)
		w.panelShows("CPU usage", "No data")
		w.panelShows("Load per CPU", "No data")

		w.open(fmt.Sprintf("%s/dashboards?uid=machines&to=%d", n.url, lastScrape.UnixMilli()))
		w.until(`/^[\d.]+%/.test(` + dashboardPanel("CPU usage") + ".querySelector('.dash-value').innerText)")
	})

	t.Run("unknown region", func(t *testing.T) {
		w := open(t, "&region=nowhere")
		w.until(dashboardPanel("Hosts") + `.innerText.includes('region "nowhere" is unknown')`)
		for _, e := range w.forgive() {
			require.Contains(t, e, "status of 400")
		}
	})

	t.Run("slow responses", func(t *testing.T) {
		w := open(t, "")
		w.fail(heldResponse, "/api/v1/query")
		navigate(w, "&var-name=web-1")
		w.holds()
		w.panelShows("Load", "")
		w.panelShows("Hosts", "3") // It does not use the variable.
		w.release()
		w.panelShows("Load", "22")

		w.click(`[aria-label="Refresh"]`)
		w.holds()
		w.panelShows("Load", "22")
		w.panelShows("Hosts", "3")

		// The variables come first, and the panels must not wait for them to give up the old range.
		w.fail(heldResponse, "/api/v1/label")
		w.release()
		navigate(w, "&from=now-3h&to=now-2h")
		w.holds()
		w.panelShows("Hosts", "")
		w.fail(noFault, "")
		w.release()
		w.shows("No data in this range")

		w.fail(heldResponse, "/api/v1/query")
		navigate(w, "")
		w.holds()
		require.NotContains(t, w.eval(text), "No data")
	})

	t.Run("failed responses", func(t *testing.T) {
		w := open(t, "")
		w.fail(unreachable, "/api/v1/label")
		w.click(`[aria-label="Refresh"]`)
		w.panelShows("Load", "Not loaded, because the values of Node are missing.")
		w.panelShows("Hosts", "3")

		w.fail(incomplete, "/api/v1/(query|label)")
		navigate(w, "&from=now-3h&to=now-2h")
		w.panelShows("Hosts", "Nothing was found, but the answer is incomplete.")
		w.shows("The values of the variables may be incomplete")
		require.NotContains(t, w.eval(text), "No data")
	})
}
