package node

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestOneNodeHasAnotherAlertmanagerFile(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"missed by a rollout": {3, 3, (*simulation).wrongAlertmanagerFile},
		"the only file":       {3, 3, (*simulation).onlyAlertmanagerFile},
	})
}

// withoutPages returns the path of a copy of the webhook's alertmanager.yml that drops the alerts whose names begin with Page.
func (w *simWebhook) withoutPages(t testing.TB) string {
	text, err := os.ReadFile(w.file)
	require.NoError(t, err)
	text = bytes.Replace(text, []byte("route: {"), []byte("route: {routes: [{matchers: ['alertname=~Page.*'], receiver: nobody}], "), 1)
	text = bytes.Replace(text, []byte("receivers: ["), []byte("receivers: [{name: nobody}, "), 1)

	path := filepath.Join(t.TempDir(), "alertmanager.yml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

// fireAt posts an alert, and returns the statuses of its notifications a little later.
func (w *simWebhook) fireAt(t testing.TB, n *simNode, name string) []string {
	require.NoError(t, n.request(http.MethodPost, "/api/v2/alerts", "["+postedAlert(name, 24*time.Hour)+"]", nil))
	time.Sleep(5 * time.Second)
	return w.statuses(name)
}

// requireOtherFile requires that alertmanager-differs names exactly these nodes, on every node.
func (m *simulation) requireOtherFile(names ...string) {
	for _, n := range m.nodes {
		var named []string
		for _, p := range m.problemsWithID(n, "alertmanager-differs") {
			named = append(named, p.Node)
		}
		require.ElementsMatch(m.t, names, named, n.name)
	}
}

func (m *simulation) wrongAlertmanagerFile() {
	hook := m.newWebhook()
	defer hook.close()
	once, wrong := []string{"firing"}, hook.withoutPages(m.t)
	for _, n := range m.nodes {
		n.cfg.AlertmanagerFile = wrong
	}
	m.startWithFewShards()
	time.Sleep(15 * time.Second)
	require.Equal(m.t, once, hook.fireAt(m.t, m.nodes[0], "Lasting"))

	// The correction misses the dispatcher.
	odd := m.nodes[slices.IndexFunc(m.nodes, func(n *simNode) bool { return n.running().metric("barograph_alertmanager_dispatching") == 1 })]
	for _, n := range m.othersThan(odd) {
		m.stop(n)
		hook.configure(n)
		m.startReady()
	}
	time.Sleep(time.Minute)
	pages := []string{"Page"}
	require.Equal(m.t, once, hook.fireAt(m.t, odd, pages[0]))
	time.Sleep(3 * time.Minute)
	m.requireOtherFile()
	time.Sleep(overRollout - 4*time.Minute)
	m.requireOtherFile(odd.name)

	m.killInTurn(odd, func(living []*simNode) {
		name := fmt.Sprint("Page", len(pages))
		pages = append(pages, name)
		require.Equal(m.t, once, hook.fireAt(m.t, living[0], name))
	})

	m.rollOut(func(c *Config) { c.AlertmanagerFile = wrong })
	require.Empty(m.t, hook.fireAt(m.t, odd, "PageAfterTheRollout"))
	require.Equal(m.t, once, hook.fireAt(m.t, odd, "Other"))
	time.Sleep(overRollout)
	m.requireOtherFile()
	for _, name := range append(pages, "Lasting") {
		require.Equal(m.t, once, hook.statuses(name), name)
	}
}

// The nodes without a file do not vote for the one in force.
func (m *simulation) onlyAlertmanagerFile() {
	hook := m.newWebhook()
	defer hook.close()
	first, second := m.nodes[0], m.nodes[1]
	first.cfg.AlertmanagerFile = hook.withoutPages(m.t)
	m.startWithFewShards()
	time.Sleep(15 * time.Second)

	// One against one is a tie.
	m.stop(second)
	hook.configure(second)
	m.startReady()
	time.Sleep(overRollout)
	m.requireOtherFile(second.name)

	// The remaining file wins, although two nodes lack it.
	m.stop(first)
	first.cfg.AlertmanagerFile = ""
	m.startReady()
	time.Sleep(time.Minute)
	m.requireOtherFile()
	require.Equal(m.t, []string{"firing"}, hook.fireAt(m.t, second, "Page"))
}
