package browser

import (
	"flag"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

var (
	tourAxe      = flag.Bool("tour.axe", false, "check each view of the tour with axe-core")
	tourFlink    = flag.Bool("tour.flink", false, "let a real Flink push its metrics during the tour")
	tourPictures = flag.String("tour.pictures", "", "write the pictures of the manual into this `folder`")
)

// stop is a view on the tour.
type stop struct {
	name, path string
	title      string
	// The texts that the view shows to an admin, and to the reader of the team payments. The view is hidden from a reader without any.
	admin, reader []string
	graph         bool   // Both users see a drawn graph.
	click         string // a selector of something to open before the view is checked
	picture       bool   // The manual has a picture of the view.
}

func texts(all ...string) []string { return all }

// nothing marks a view that the reader may open, but that is of no further interest to the tour as that user.
var nothing = []string{}

const (
	requestRate = `sum by (service) (rate(http_requests_total[5m]))`
	queueGrows  = `sum by (service) (queue_size_bytes / avg_over_time(queue_size_bytes[30m])) > 1.03`
)

var tour = []stop{
	{name: "overview", path: "/", title: "Overview", admin: texts("ErrorRateHigh", "billing"), reader: texts("ErrorBudgetBurning"), picture: true},
	{name: "query-empty", path: "/query", title: "Query", admin: texts("Run"), reader: nothing},
	{
		name: "query", path: "/query?g0.expr=" + url.QueryEscape(requestRate), title: "Query",
		admin: texts("checkout", "storefront"), reader: texts("checkout", "ledger"), graph: true, picture: true,
	},
	{name: "metrics", path: "/explore", title: "Metrics", admin: texts("barograph_"), reader: texts("http_requests_total", "Requests that were served")},
	{name: "cardinality", path: "/tsdb-status", title: "Cardinality", admin: texts("barograph_"), reader: texts("http_requests_total")},
	{name: "usage", path: "/tsdb-status?view=usage", title: "Cardinality", admin: texts("barograph_"), reader: texts("http_requests_total")},
	{name: "running-queries", path: "/queries", title: "Running queries", admin: texts("No queries are running", "Most expensive queries"), reader: texts("No queries are running", "Most expensive queries")},
	{name: "dashboards", path: "/dashboards", title: "Dashboards", admin: texts("Machines", "Flink", "Regions"), reader: texts("Machines")},
	{
		name: "dashboard-machines", path: "/dashboards?uid=machines&var-cluster=production&from=now-1h&to=now", title: "Dashboards",
		admin: texts("web-1:9100"), reader: texts("No data"), picture: true,
	},
	{name: "dashboard-exporter", path: "/dashboards?uid=machines&var-cluster=staging&from=now-5m&to=now", title: "Dashboards", admin: texts("db-1:9100"), reader: nothing},
	{name: "dashboard-cluster", path: "/dashboards?uid=barograph-cluster&from=now-1h&to=now", title: "Dashboards", admin: texts("fra-2"), reader: nothing},
	{name: "dashboard-node", path: "/dashboards?uid=barograph-node&from=now-1h&to=now", title: "Dashboards", admin: texts("fra-1"), reader: nothing},
	{name: "dashboard-regions", path: "/dashboards?uid=barograph-regions&from=now-1h&to=now", title: "Dashboards", admin: texts("us-east"), reader: nothing},
	{name: "dashboard-flink", path: "/dashboards?uid=flink&from=now-5m&to=now", title: "Dashboards", admin: texts("No data in this range", "Show panels"), reader: nothing},
	{
		name: "alerts", path: "/alerts", title: "Alerts",
		admin: texts("ErrorRateHigh", "critical", "requests per second", "TargetDown", "Silence"), reader: texts("ErrorBudgetBurning", "checkout"), picture: true,
	},
	// The showcase has an outside Alertmanager. TestNotifications inspects these views with the built-in one.
	{name: "url-notifications", path: "/notifications", title: "Notifications", admin: texts("no built-in Alertmanager"), reader: nothing},
	{name: "url-silences", path: "/silences", title: "Silences", admin: texts("no built-in Alertmanager"), reader: nothing},
	{name: "url-routing", path: "/routing", title: "Routing", admin: texts("no built-in Alertmanager"), reader: nothing},
	{name: "rules", path: "/rules", title: "Rules", admin: texts("services", "MemoryLow", "objectives"), reader: texts("objectives", "ErrorBudgetBurning")},
	{
		name: "backtest", path: "/backtest?range=1h&for=2m&interval=15s&expr=" + url.QueryEscape(queueGrows), title: "Backtest",
		admin: texts("Would have fired", "storefront"), reader: texts("Would have fired", "checkout"), picture: true,
	},
	{name: "targets", path: "/targets", title: "Targets", admin: texts("billing:8080", "404", "web-3:9100")},
	{name: "discovery", path: "/service-discovery", title: "Discovery", admin: texts("__address__", "checkout:8080")},
	{name: "pushed-groups", path: "/pushed-groups", title: "Pushed groups", admin: texts("nightly_export", "reindex"), reader: texts("nightly_export")},
	{name: "nodes", path: "/cluster", title: "Nodes", admin: texts("fra-1", "fra-3", "eu-central-b")},
	{name: "replication", path: "/replication", title: "Replication", admin: texts("us-east", "ams-1", "/backup", "central")},
	{name: "problems", path: "/problems", title: "Problems", admin: texts("No problems")},
	{name: "status", path: "/status", title: "Status", admin: texts("Prometheus API", "/api/v2/alerts"), reader: texts("Prometheus API")},
	{name: "configuration", path: "/config", title: "Configuration", admin: texts("job_name: api")},
	{name: "flags", path: "/flags", title: "Flags", admin: texts("cluster.zone", "eu-central-a")},
	{name: "time-picker", path: "/query", title: "Query", click: "main button[title='Time range']", admin: texts("Last 6 hours"), reader: nothing},
	{name: "preferences", path: "/status", title: "Status", click: "button[aria-label=Preferences]", admin: texts("Time zone"), reader: nothing},

	// Other URLs of the same pages, mostly those of Prometheus.
	{name: "url-overview", path: "/overview", title: "Overview", admin: texts("ErrorRateHigh"), reader: nothing},
	{name: "url-root", path: "/?g0.expr=queue_size_bytes", title: "Query", admin: texts("storefront"), reader: nothing},
	{name: "url-graph", path: "/graph?g0.expr=queue_size_bytes&g0.tab=0&g0.stacked=1&g0.range_input=30m", title: "Query", admin: texts("storefront"), reader: nothing},
	{name: "url-alertmanagers", path: "/alertmanager-discovery", title: "Status", admin: texts("/api/v2/alerts"), reader: nothing},
}

func (s stop) page() string {
	name, _, _ := strings.Cut(s.path, "?")
	return name
}

// The tour has a stop at each path of each page.
func TestTourIsComplete(t *testing.T) {
	source, err := os.ReadFile("../src/pages.ts")
	require.NoError(t, err)
	var want, have []string
	for _, names := range regexp.MustCompile(`names: \[([^]]*)\]`).FindAllStringSubmatch(string(source), -1) {
		for _, name := range regexp.MustCompile(`'([^']*)'`).FindAllStringSubmatch(names[1], -1) {
			want = append(want, "/"+name[1])
		}
	}
	for _, s := range tour {
		have = append(have, s.page())
	}
	slices.Sort(have)
	require.ElementsMatch(t, want, slices.Compact(have))
}

// TestTour opens every view of one installation as an admin, and below a route prefix as a reader with a scope.
func TestTour(t *testing.T) {
	t.Parallel()
	s := newShowcase(t)
	if *tourFlink {
		s.startFlink()
	}
	if *screenshots != "" || *tourPictures != "" {
		s.inventOwnHistory()
	}

	t.Run("admin", func(t *testing.T) {
		w := newTourTab(t)
		w.signIn(s.url, "ops", showcaseToken("ops"))
		for _, at := range tour {
			if *tourFlink && at.name == "dashboard-flink" {
				s.waitFor("flink_jobmanager_job_numberOfCompletedCheckpoints > 5")
				at.admin = texts("Running jobs", "lines")
			}
			w.run(at.name, func() {
				w.visit(s.url, at, at.admin)
				require.Contains(w.t, w.eval("document.querySelector('header').innerText"), "production\nRegion\neu-central")
				if at.picture && *tourPictures != "" {
					w.illustrate(at.name)
				}
				if !strings.HasPrefix(at.name, "url-") { // Those show a view of an earlier stop.
					w.inspect(at.name)
				}
			})
		}
	})

	t.Run("reader", func(t *testing.T) {
		w, root := newTourTab(t), s.url+showcasePrefix
		w.signIn(root, "payments", showcaseToken("payments"))
		var hidden []string
		for _, at := range tour {
			if at.reader == nil {
				hidden = append(hidden, showcasePrefix+at.page())
			}
		}
		const requests = "performance.getEntriesByType('resource').map((r) => new URL(r.name).pathname).join(' ')"
		for _, at := range tour {
			if at.reader != nil && len(at.reader) == 0 {
				continue
			}
			w.run(at.name, func() {
				if at.reader == nil {
					w.open(root + at.path)
					w.shows("does not have permission to view the " + at.title + " page")
					w.settled()
					require.NotContains(w.t, strings.ReplaceAll(w.eval(requests), "api/v1/status/user", ""), "api/")
					return
				}
				w.visit(root, at, at.reader)
				require.NotRegexp(w.t, "shop|storefront|catalog|web-1|MemoryLow", w.eval("document.body.innerText"), "data of others")
				for link := range strings.FieldsSeq(w.eval("[...document.links].filter((a) => a.origin === origin).map((a) => a.pathname).join(' ')")) {
					require.NotContains(w.t, hidden, link, "a link to a hidden view")
					require.True(w.t, strings.HasPrefix(link, showcasePrefix+"/"), "the link to %s lacks the prefix", link)
				}
				for path := range strings.FieldsSeq(w.eval(requests)) {
					require.True(w.t, strings.HasPrefix(path, showcasePrefix+"/"), "the request for %s lacks the prefix", path)
				}
				w.inspect("reader-" + at.name)
			})
		}
	})

	t.Run("standby", func(t *testing.T) {
		w := newTourTab(t)
		w.signIn(s.standby.url, "ops", showcaseToken("ops"))
		w.run("replication", func() {
			w.visit(s.standby.url, stop{path: "/replication", title: "Replication"}, texts("eu-central"))
			require.Contains(w.t, w.eval("document.querySelector('header').innerText"), "ams-1\nRegion\neu-central\nStandby")
			require.Contains(w.t, w.eval("document.title"), "(standby)")
			w.inspect("standby-replication")
			if *tourAxe { // Make sure that the check can fail.
				w.eval(`document.querySelector('main').insertAdjacentHTML('afterbegin', '<button></button><p id=faint>Faint</p>'), faint.style.color = '#ddd'`)
				require.Regexp(w.t, "(?s)button-name.*color-contrast", w.violations())
			}
		})
	})
}

// newTourTab opens a window of the size that the tour's pictures have.
func newTourTab(t *testing.T) *tab {
	w := newTab(t, wide)
	w.resize(wide, wideHeight)
	return w
}

// run is a subtest in this window. It fails if it leaves an error in the console, as every refused request does.
func (w *tab) run(name string, test func()) {
	parent := w.t
	defer func() { w.t = parent }()
	parent.Run(name, func(t *testing.T) {
		w.t = t
		defer func() {
			if errors := w.forgive(); len(errors) > 0 {
				t.Errorf("the console has errors:\n%s", strings.Join(errors, "\n"))
			}
			if t.Failed() {
				t.Log(w.eval("`${location} says:\n${document.body.innerText.slice(0, 2000)}`"))
			}
		}()
		w.resize(wide, wideHeight)
		test()
	})
}

// visit opens a stop, and waits until it shows the texts and has loaded everything else.
func (w *tab) visit(root string, at stop, texts []string) {
	w.t.Helper()
	w.open(root + at.path)
	require.Equal(w.t, at.title, w.title())
	content := "main"
	if at.click != "" {
		w.loaded() // The editor takes the focus when it has been loaded.
		w.click(at.click)
		content = "[role=dialog]"
	}
	for _, text := range texts {
		w.until(fmt.Sprintf("document.querySelector(%q).innerText.includes(%q)", content, text))
	}
	if at.graph {
		w.until(`[...document.querySelectorAll('main canvas')].some((c) => c.getContext('2d').getImageData(0, 0, c.width, c.height).data.some(Boolean))`)
	}
	w.settled()
	require.Empty(w.t, w.eval("[...document.querySelectorAll('main [role=alert]')].map((e) => e.innerText)"), "the view shows errors")
}

func (w *tab) resize(width, height int64) {
	w.t.Helper()
	w.do("the window has another size", chromedp.EmulateViewport(width, height))
	w.until(fmt.Sprintf("innerWidth === %d && innerHeight === %d", width, height))
}
