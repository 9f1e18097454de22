package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// awaitBody waits until the response to a GET request has a text.
func (m *simulation) awaitBody(n *simNode, path, text string) {
	m.t.Helper()
	var body string
	found := m.eventually(5*time.Minute, func() bool {
		if n.running() != nil {
			body = m.bodyOf(n, path)
		}
		return strings.Contains(body, text)
	})
	require.True(m.t, found, "%s of %s lacks %q: %s", path, n.name, text, body)
}

// startWithStandaloneStandby starts a primary of three nodes, and a standby of one.
func startWithStandaloneStandby(c *copied) (standby *simNode) {
	c.copy.nodes = c.copy.nodes[:1]
	standby = c.copy.standaloneNode()
	c.region.configureAll("")
	c.copy.follow(c.region)
	c.region.startReady()
	c.copy.startServing(standby)
	return standby
}

func TestStandbyKeepsGroupsAfterRaftRecovery(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		m, standby := c.region, startWithStandaloneStandby(c)
		m.setRule("earlier", 1)
		m.awaitBody(standby, "/config/v1/rules", "earlier")

		m.stopEach()
		for _, n := range m.nodes {
			require.NoError(t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "raft")))
		}
		m.startServing(m.nodes...)
		m.awaitBody(m.nodes[0], "/api/v1/status/problems", "has lost its raft/ directory")

		// The standby reads another node, which learns of the recovery only through Raft.
		chosen, _ := m.requestRecovery("")
		others := slices.DeleteFunc(slices.Clone(m.nodes), func(n *simNode) bool { return n == chosen })
		c.copy.stop(standby)
		c.copy.follow(&simulation{fleet: &fleet{nodes: others}})
		c.copy.startServing(standby)
		m.stop(chosen)
		m.startReady()

		m.setRule("later", 2)
		m.awaitBody(standby, "/config/v1/rules", "later")
		m.awaitBody(standby, "/api/v1/status/problems", "primary-replaced")
		require.Contains(t, m.bodyOf(standby, "/config/v1/rules"), "earlier")
	})
}

func TestPromotedSecondaryUndoesRaftRecovery(t *testing.T) {
	testenv.NoRace(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		primary, secondary := m.primary.nodes[0], m.standby.nodes[0]
		mirrorGroup := func(name string) {
			m.post(m.primary, "/config/v1/rules/team", fmt.Sprintf("{name: %s, rules: [{record: %[1]s, expr: vector(1)}]}", name))
			m.awaitBody(secondary, "/config/v1/rules", name)
		}
		mirrorGroup("earlier")

		m.commitBadEntry("rules")
		m.requestRecovery("reset_state=rules")
		m.stopSite(m.primary)
		m.startSite(m.primary)
		m.awaitPair()
		mirrorGroup("later")
		m.awaitBody(secondary, "/api/v1/status/problems", "primary-replaced")
		require.NotContains(t, m.bodyOf(primary, "/config/v1/rules"), "earlier")

		m.promote(m.standby)
		m.awaitPair()
		m.awaitBody(primary, "/config/v1/rules", "earlier")

		m.promote(m.standby)
		m.awaitPair()
		require.NotContains(t, m.bodyOf(secondary, "/api/v1/status/problems"), "primary-replaced")
	})
}

func TestPromotedStandbyReportsTheLossOfItsPrimary(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		const lost = `"cause":"lost"`
		c := newCopied(t, 1)
		defer c.end()
		for _, n := range c.region.nodes {
			n.cfg.Cluster.ReplicationFactor = 1
		}
		m, standby := c.region, startWithStandaloneStandby(c)
		m.put(m.nodes[0], time.Now(), 1)
		query := fmt.Sprintf("/api/v1/query?query=sum(some)&time=%d", time.Now().Unix()+1)
		m.call(http.MethodPost, "/config/v1/rules/team", "{name: g, interval: 5s, rules: [{record: r, expr: 'sum(sum_over_time(some[1d]))'}]}")

		m.stop(m.nodes[2])
		m.nodes = m.nodes[:2]
		require.True(t, m.eventually(time.Minute, func() bool {
			return m.nodes[0].request(http.MethodPost, "/api/v1/cluster/remove?force=true&node=n2", "", nil) == nil
		}))
		m.awaitBody(m.nodes[0], "/api/v1/rules", lost)
		m.awaitBody(standby, query, lost)

		m.stopEach()
		backups := c.copy.addBackup()
		before := c.copy.takeAll()
		promoted := before[0].do(t.Context(), http.MethodPost, "/api/v1/cluster/promote?force=true&now=true", nil)
		require.Equal(t, http.StatusOK, promoted.Code, promoted.Body)
		c.copy.restartInNewRole(before)

		backupHasLoss := func() bool {
			require.True(t, m.eventually(time.Minute, func() bool { return standby.request(http.MethodPost, "/api/v1/admin/backup", "", nil) == nil }))
			clusters, err := backups.Clusters(t.Context())
			require.NoError(t, err)
			newest, err := clusters[0].History(t.Context(), 1)
			require.NoError(t, err)
			return !newest[0].Coverage.Complete()
		}
		m.awaitBody(standby, query, lost)
		m.awaitBody(standby, "/api/v1/status/problems", "acknowledge-loss")
		require.True(t, backupHasLoss())

		m.clusterCommand(standby, "acknowledge-loss", http.StatusOK)
		require.NotContains(t, m.bodyOf(standby, query), lost)
		require.False(t, backupHasLoss())
	})
}
