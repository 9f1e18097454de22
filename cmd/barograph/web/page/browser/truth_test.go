package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// dataRequests are all requests of a page but the one that says who the user is.
const dataRequests = `/api/(?!v1/status/user)`

var (
	// claimOfNothing matches the ways in which pages say that there is nothing, or that all is well.
	claimOfNothing = regexp.MustCompile(`(?m)^(No |None\b|There (is|are) no |Healthy|Get started|Waiting for samples).*|\bno (rules|targets) yet|\bnone pending`)
	// ofTheBrowser are statements that depend on no request.
	ofTheBrowser = strings.NewReplacer("No queries yet.", "")
)

// viewsWithRequests have parameters without which a page requests little or nothing.
var viewsWithRequests = map[string]string{
	"/query":    "?g0.expr=missing&g0.tab=1",
	"/backtest": "?rule_group=missing&rule_name=Missing",
	"/routing":  "?labels=" + url.QueryEscape(`team="a"`),
}

// viewsWithoutRepeats send their requests only when the user asks.
var viewsWithoutRepeats = []string{"/query", "/explore", "/tsdb-status", "/routing", "/backtest", "/flags"}

// viewsWithoutWarnings use Alertmanager's API, which has them in a header, or show what a node knows completely.
var viewsWithoutWarnings = []string{"/notifications", "/silences", "/routing", "/backtest", "/cluster", "/status", "/config", "/flags"}

func (w *tab) mainText() string {
	w.t.Helper()
	return w.eval("document.querySelector('main').innerText")
}

// claimsNothing requires that the page neither says that something does not exist, nor that all is well.
func (w *tab) claimsNothing(when string) {
	w.t.Helper()
	require.Empty(w.t, claimOfNothing.FindAllString(ofTheBrowser.Replace(w.mainText()), -1), when)
}

// showsNoData requires that the page has no figure, row or graph.
func (w *tab) showsNoData(when string) {
	w.t.Helper()
	w.claimsNothing(when)
	require.NotRegexp(w.t, `\d`, w.eval("[...document.querySelectorAll('main .stat-value')].map((e) => e.innerText)"), when)
	require.Equal(w.t, "0", w.eval("document.querySelectorAll('main tbody tr, main canvas').length"), when)
}

// moveTo changes the address without loading the page, as a link or Back does.
func (w *tab) moveTo(address string) {
	w.t.Helper()
	w.eval(fmt.Sprintf("(history.pushState(null, '', %q), dispatchEvent(new PopStateEvent('popstate')))", address))
}

// refresh makes the page repeat its periodic requests at once.
func (w *tab) refresh() {
	w.t.Helper()
	w.eval("document.dispatchEvent(new Event('visibilitychange'))")
	w.answered()
}

func (n *node) push(group, body string) (status int) {
	n.t.Helper()
	resp, err := client.Post(n.url+"/metrics/job/"+group, "text/plain", strings.NewReader(body))
	require.NoError(n.t, err)
	require.NoError(n.t, resp.Body.Close())
	return resp.StatusCode
}

// alertmanagerFlag turns on the built-in Alertmanager, with which a node has every page.
func alertmanagerFlag(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	require.NoError(t, os.WriteFile(file, []byte("{route: {receiver: all}, receivers: [{name: all}]}"), 0o600))
	return "--alertmanager.config.file=" + file
}

// No page states anything that its requests do not support. The node is empty, so each page has something to claim wrongly.
func TestEveryPageUnderFaults(t *testing.T) {
	t.Parallel()
	n := newNode(t, "", alertmanagerFlag(t))
	first := newTab(t, desk)
	first.open(n.url + "/")

	for _, v := range first.views(nil) {
		t.Run(v.title, func(t *testing.T) {
			w, address := newTab(t, desk), n.url+v.path+viewsWithRequests[v.path]
			openWith := func(f fault) {
				w.fail(f, dataRequests)
				w.open(address)
				w.answered()
			}
			w.open(address)
			w.settled()

			// A page that repeats its requests admits that they fail. Others still show the answer to their one request.
			w.fail(unreachable, dataRequests)
			w.refresh()
			w.shows("This node has not responded since")
			if !slices.Contains(viewsWithoutRepeats, v.path) {
				require.Contains(t, w.mainText(), "not responding")
				w.claimsNothing("after the node has died")
			}

			openWith(heldResponse)
			w.holds()
			w.showsNoData("while its requests are slow")

			openWith(unreachable)
			w.until("document.querySelector('main').innerText.includes('not responding')")
			w.loaded()
			w.showsNoData("after its requests have failed")

			openWith(denied)
			w.until("document.querySelector('main').innerText.includes('Permission denied')")
			w.loaded()
			w.showsNoData("after its requests were denied")

			if !slices.Contains(viewsWithoutWarnings, v.path) {
				openWith(incomplete)
				w.until("document.querySelector('main').innerText.includes('a test has left something out')")
				w.loaded()
				w.claimsNothing("with incomplete answers")
			}
			w.forgive() // The node does not know the rule.
		})
	}

	t.Run("out of order", func(t *testing.T) { requestsOutOfOrder(n.of(t), newTab(t, desk)) })
}

// requestsOutOfOrder changes the request of each page that has some, and lets the responses overtake each other.
func requestsOutOfOrder(n *node, w *tab) {
	for i, fruit := range []string{"apples", "pears"} {
		n.write(fmt.Sprintf("fruit{kind=%q,%s=\"1\"} %d %d\n", fruit, "only_"+fruit, 1111*(i+1), time.Now().UnixMilli()))
		require.Equal(n.t, http.StatusOK, n.push(fruit+"/owner/of_"+fruit, "x 1\n"))
	}
	ofKind := func(fruit string) string { return url.QueryEscape(`fruit{kind="` + fruit + `"}`) }
	type request struct{ address, result string }
	for _, c := range [][2]request{
		{{"/query?g0.tab=1&g0.expr=" + ofKind("apples"), "only_apples"}, {"/query?g0.tab=1&g0.expr=" + ofKind("pears"), "only_pears"}},
		{{"/query?g0.tab=0&g0.expr=" + ofKind("apples"), "only_apples"}, {"/query?g0.tab=0&g0.expr=" + ofKind("pears"), "only_pears"}},
		{{"/tsdb-status?match=" + ofKind("apples"), "only_apples"}, {"/tsdb-status?match=" + ofKind("pears"), "only_pears"}},
		{{"/pushed-groups?search=apples", "of_apples"}, {"/pushed-groups?search=pears", "of_pears"}},
	} {
		old, current := c[0], c[1]
		w.open(n.url + old.address)
		w.shows(old.result)

		w.fail(heldResponse, dataRequests)
		for _, r := range []request{current, old, current} {
			w.moveTo(r.address)
			w.answered()
		}
		w.holds()
		// The query page marks its last result as busy for a moment, so that quick responses cause no flicker.
		w.until(fmt.Sprintf("!document.querySelector('main').innerText.includes(%q)", old.result))

		w.fail(noFault, "")
		w.release()
		w.settled()
		w.shows(current.result)
		require.NotContains(n.t, w.mainText(), old.result, "after the late response to %s", old.address)
	}
}
