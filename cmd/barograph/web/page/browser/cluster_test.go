package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// rowOf returns an expression for a node's row on the cluster's page.
func rowOf(name string) string {
	return "[...document.querySelectorAll('.cluster tbody tr')].find(r => r.cells[0].textContent.trim().split(' ')[0] === '" + name + "')"
}

// stat returns an expression for the figure on the card with this label.
func stat(label string) string {
	return fmt.Sprintf("[...document.querySelectorAll('.stat')].find((s) => s.firstChild.textContent === %q)?.children[1].textContent", label)
}

// lackingRules has a rule that fires, one that fails and one that records.
const lackingRules = `groups: [{name: g, interval: 1s, query_offset: 8s, rules: [
  {alert: NodeIsDown, expr: 'up < 2', labels: {severity: critical}, annotations: {summary: "{{ $labels.instance }} is away"}},
  {alert: Broken, expr: 'up * on () up'}, {record: 'nodes:up', expr: 'sum(up)'}]}]`

// All pages work in a cluster with a dead node.
func TestClusterLacksNode(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "g.rules")
	require.NoError(t, os.WriteFile(file, []byte(lackingRules), 0o644))
	nodes := newCluster(t, 3, "rule_files: ['"+file+"']\nscrape_configs: [{job_name: away, scrape_interval: 1s, static_configs: [{targets: ['"+loopback.Address()+"']}]}]", "--web.route-prefix=/metrics-store")

	// Until all replicas are complete, queries may fail without the third node, and leave errors in the console.
	for _, n := range nodes {
		n.whole()
	}
	nodes[2].kill()

	// The overview requests its lists only once a minute, so it must not see the time before the others have taken over.
	nodes[0].problem("node-dead", "n3")
	eventually(t, patience, "the living nodes scrape the target and evaluate the rules", func() bool {
		var figures struct {
			Targets struct{ Down int }
			Alerts  struct{ Firing int }
		}
		nodes[0].get("/api/v1/status/overview", nil, &figures)
		return figures.Targets.Down == 2 && figures.Alerts.Firing > 0
	})

	t.Run("pages", func(t *testing.T) { pages(t, nodes[0].of(t)) })
	t.Run("end query", func(t *testing.T) { endQuery(t, nodes[0].of(t), nodes[1].of(t)) })
}

// Each page can be reached by its link, and by its address under a prefix, and fits a phone.
func pages(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/overview")
	w.shows("n3 is dead")
	// A target on a loopback address is scraped by each of the two living nodes.
	w.until(stat("Cluster health") + " === 'Critical' && " + stat("Failing targets") + " === '2'")
	w.until("document.querySelector('[aria-label=\"Firing alerts\"] li')?.innerText.includes('NodeIsDown')")
	w.until("document.querySelector('[aria-label=\"Failing targets\"] li')?.innerText.includes('connection refused')")
	views := w.views(func(view) {
		w.painted()
		w.until("document.documentElement.scrollWidth <= innerWidth")
	})
	require.NotEmpty(t, views)
	for _, v := range views {
		w.open(n.url + "/metrics-store" + v.path)
		require.Equal(t, v.title, w.title())
		w.loaded()
	}
}

// A long query is listed on the page of another node, and ended there by keyboard. Its client gets the reason.
func endQuery(t *testing.T, asked, other *node) {
	// A node can end a query only between two series, so there are many. Together they take minutes, so the query
	// does not finish by itself while the page is used.
	many := make([]string, 60)
	for i := range many {
		many[i] = fmt.Sprintf(`label_replace(vector(1), "i", "%d", "", "")`, i)
	}
	form := url.Values{
		"query": {"quantile_over_time(0.5, (" + strings.Join(many, " or ") + ")[20000000s:1000s])"},
		"start": {"0"}, "end": {"2400"}, "step": {"1"},
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, asked.url+"/api/v1/query_range?"+form.Encode(), nil)
	require.NoError(t, err)
	response := make(chan string, 1)
	go func() {
		resp, err := (&http.Client{Transport: client.Transport}).Do(request) // The shared client has a timeout.
		if err != nil {
			response <- err.Error()
			return
		}
		defer resp.Body.Close()

		var text strings.Builder
		_ = resp.Write(&text)
		response <- text.String()
	}()

	w := newTab(t, telephone)
	w.open(other.url + "/queries")
	w.shows("quantile_over_time")
	w.looks("queries")
	w.tabTo(".queries-end[aria-description*=quantile_over_time]")
	w.press(kb.Enter)
	require.Contains(t, receive(t, response, "the query ends"), "the query was ended on request after")

	// The list need not become empty, since rules are evaluated every second.
	w.until(`!document.querySelector('[aria-label="Running queries"]')?.innerText.includes('quantile_over_time')`)
	w.until(`document.querySelector('[aria-label="Most expensive queries"]')?.innerText.includes('quantile_over_time')`)
}

// Draining a node can be followed until it may be stopped.
func TestDrainIsFollowed(t *testing.T) {
	t.Parallel()
	nodes := prepareCluster(t, 3, "", "--cluster.replication-factor=2")
	for _, n := range nodes[:2] { // So that n3 has few shards: they move in batches, each of which takes 12 s.
		n.args = append(n.args, "--cluster.weight=10")
	}
	startCluster(nodes)
	w := newTab(t, desk)
	w.open(nodes[0].url + "/cluster")
	w.until(rowOf("n3") + "?.cells[1].textContent === 'alive'")
	resp, err := client.PostForm(nodes[0].url+"/api/v1/cluster/drain", url.Values{"node": {"n3"}})
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	w.until("document.querySelector('.cluster tbody tr').innerText.startsWith('n3') && " + rowOf("n3") + ".innerText.includes('Handing over')")
	w.until(rowOf("n1") + ".innerText.includes('Receiving')")
	w.picture("cluster-draining")
	eventually(t, 2*time.Minute, "all is handed over", func() bool {
		return w.eval(rowOf("n3")+".innerText.includes('safe to stop')") == "true"
	})
	w.tabTo(".cluster a")
	w.press(kb.Enter)
	w.until("document.querySelector('.cluster')")
}

// A single node has its row, its status, its flags and its configuration.
func statusPages(t *testing.T, n *node) {
	w := newTab(t, telephone)
	w.open(n.url + "/cluster")
	w.shows("This is a standalone node")
	w.until(rowOf("n1") + ".innerText.includes('%)')")
	w.looks("alone")

	w.open(n.url + "/status")
	w.until("/http:..127.0.0.1:\\d+.api.v2.alerts/.test(document.body.innerText)")
	w.shows("Retention")
	w.looks("status")

	w.open(n.url + "/flags")
	w.shows("--storage.path")
	flag := func(name string) string {
		return fmt.Sprintf("[...document.querySelectorAll('.flags tr')].find((r) => r.cells[0].innerText === '--%s')", name)
	}
	w.until(flag("node.name") + ".cells[1].innerText === 'set'")
	require.Equal(t, "2m ", w.eval(flag("query.timeout")+".cells[2].innerText + ' ' + "+flag("query.timeout")+".cells[1].innerText"), "a default is shown with its effective value, and without a mark")
	w.tabTo("input[type=search]")
	w.press("node name")
	w.until("document.querySelectorAll('.flags tr').length === 1")
	w.until("location.search === '?search=node+name'")
	w.looks("flags")

	w.open(n.url + "/config?search=scrape_interval")
	w.until("document.querySelector('pre mark')?.textContent.includes('17s')")
	require.NotContains(t, w.eval("document.querySelector('pre').textContent"), "alertmanagers")
	colour := func(kind string) string {
		return w.eval("getComputedStyle(document.querySelector('pre .yaml-" + kind + "')).color")
	}
	require.NotEqual(t, colour("key"), colour("number"))
	w.looks("config")
}

// A new node shows its figures and the next steps at once. Then a job pushes to it, and its groups are searched and deleted.
func TestFreshNode(t *testing.T) {
	t.Parallel()
	n := newNode(t, "barograph: {self_scrape: {interval: 2s}}")
	w := newTab(t, desk)
	w.open(n.url + "/")
	w.shows("Get started")
	w.shows("url: " + n.url + "/api/v1/write")
	w.until(stat("Firing alerts") + " === '0' && " + stat("Failing targets") + " === '0' && /^<?\\d+%/.test(" + stat("Disk used") + ")")
	w.until("/^\\d/.test(" + stat("Active series") + ") && /^\\d/.test(" + stat("Ingest rate") + ")")
	w.looks("overview-fresh")

	w.open(n.url + "/replication")
	for _, text := range []string{"No other regions are configured.", "No standby is following", "Backups are not configured.", "No destinations are configured."} {
		w.shows(text)
	}

	w.open(n.url + "/pushed-groups")
	w.shows("No groups have been pushed.")
	for _, group := range []string{"export/team/payments", "export/dir@base64/L3Zhci90bXA", "reindex"} { // The directory is /var/tmp.
		resp, err := client.Post(n.url+"/metrics/job/"+group, "text/plain", strings.NewReader("rows{table=\"orders\"} 91234\nseconds 4\n"))
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusOK, resp.StatusCode)
	}
	groups := func() int {
		var pushed struct{ Total int }
		n.get("/api/v1/pushed_groups", nil, &pushed)
		return pushed.Total
	}
	w.open(n.url + "/pushed-groups")
	w.shows("3 groups")
	w.search("/var/tmp")
	w.until("document.querySelectorAll('.rows tbody:not([hidden]) tr').length === 1")
	require.Regexp(t, `^export dir="/var/tmp" +accepted .* 2 Delete$`, w.rows()[0])
	w.tabTo(".pushes-job")
	w.press(kb.Enter)
	w.shows("91234")
	w.looks("pushed-groups")

	confirm := func(key string) {
		w.tabTo(".pushes-delete")
		w.press(kb.Enter)
		w.shows("Delete this group?")
		w.tabTo("dialog .danger")
		w.press(key)
		w.until("!document.querySelector('dialog')")
	}
	confirm(kb.Escape)
	require.Equal(t, 3, groups())
	confirm(kb.Enter)
	w.shows("No groups match.")
	require.Equal(t, 2, groups())

	w.open(n.url + "/")
	w.shows("No alerts are firing.")
	require.NotContains(t, w.eval("document.body.innerText"), "Get started")
	w.until("['Accepted', 'Series', 'Completed'].every((line) => document.querySelector('.overview-graphs').innerText.includes(line))")
}
