package browser

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

func TestPushedGroups(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	w := newTab(t, desk)
	require.Equal(t, http.StatusOK, n.push("export", "rows -1.2345678901234567e-300\n"))
	require.Equal(t, http.StatusBadRequest, n.push("export", "rows 1\nrows 2\n"))

	w.open(n.url + "/pushed-groups?group=job/export")
	w.until("/The push of .* was rejected: .*rows/.test(document.querySelector('main').innerText)")
	w.shows("e-300")
	for _, tab := range []*tab{w, newTab(t, telephone)} {
		tab.open(n.url + "/pushed-groups?group=job/export")
		tab.until("document.querySelector('.pushes-value')?.getClientRects().length === 1")
	}

	// A failure is shown in the dialog.
	w.click(".pushes-delete")
	w.fail(unreachable, "DELETE")
	w.click("dialog .danger")
	w.until("document.querySelector('dialog [role=alert]')?.innerText.includes('did not respond')")

	// A deletion that is under way can't be cancelled.
	w.fail(heldResponse, "DELETE")
	w.doubleClick("dialog .danger")
	w.press(kb.Escape)
	require.Equal(t, "Deleting…", w.eval("[...document.querySelectorAll('dialog[open] button')].map((b) => b.innerText)"))
	require.Equal(t, "1", w.eval("heldResponses.length"))

	// Its outcome is shown even on another page, and does not stay.
	w.moveTo("/flags")
	w.release()
	w.shows(`Deleted the group {job="export"}.`)
	require.Equal(t, http.StatusOK, n.push("export", "rows 3\n"))
	w.moveTo("/pushed-groups")
	w.shows("accepted")
	w.until("!document.body.innerText.includes('Deleted the group')")
}

func TestPagesWithoutQuorum(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "", alertmanagerFlag(t))
	for _, job := range []string{"a", "b", "c", "d"} {
		eventually(t, patience, "a push is accepted", func() bool { return nodes[0].push(job, "x 1\n") == http.StatusOK })
	}
	w := newTab(t, desk)
	w.open(nodes[0].url + "/pushed-groups")
	w.shows("4 groups")

	nodes[1].kill()
	nodes[2].kill()
	eventually(t, patience, "both nodes count as dead", func() bool {
		w.open(nodes[0].url + "/pushed-groups")
		w.settled()
		w.claimsNothing("while two of three nodes are down")
		require.Contains(t, w.mainText(), "some pushed groups may be missing")
		return strings.Contains(w.mainText(), "most nodes are down")
	})

	w.open(nodes[0].url + "/targets")
	w.shows("their targets may be missing")
	for _, path := range []string{"/overview", "/alerts", "/rules", "/notifications", "/silences"} {
		w.open(nodes[0].url + path)
		w.shows("rules and alerts may be outdated")
		w.claimsNothing(path + " without a leader")
	}
	w.forgive() // Requests have failed.
}

func TestStatusPages(t *testing.T) {
	t.Parallel()
	n := newNode(t, "", alertmanagerFlag(t))
	w := newTab(t, desk)
	w.open(n.url + "/status")
	w.shows("The built-in Alertmanager")

	w.open(n.url + "/config")
	w.shows("scrape_interval: 1m")
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "barograph.yml"), []byte("global: {scrape_interval: 47s}"), 0o644))
	require.NoError(t, n.cmd.Process.Signal(syscall.SIGHUP))
	w.shows("scrape_interval: 47s")

	w.open(n.url + "/problems")
	w.shows("No problems detected.")
	n.kill()
	w.shows("The current state is unknown.")
	w.claimsNothing("after the node has died")
	w.forgive() // Requests have failed.
}
