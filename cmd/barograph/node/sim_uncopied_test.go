package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestStandbyReportsItsBacklog(t *testing.T) {
	testenv.NoRace(t)
	for _, cure := range []string{"merge", "acknowledgement"} {
		t.Run(cure, func(t *testing.T) {
			simulateCatalog(t, func(t *testing.T) { failOverWithBacklog(t, cure == "acknowledgement") })
		})
	}
}

func failOverWithBacklog(t *testing.T, acknowledge bool) {
	const copying, hours = `"cause":"copying"`, 48
	c := newCopied(t, 1)
	defer c.end()
	c.region.nodes, c.copy.nodes = c.region.nodes[:1], c.copy.nodes[:1]
	m, primary, standby := c.region, c.region.standaloneNode(), c.copy.standaloneNode()
	m.configureAll("")
	c.copy.configureAll(fmt.Sprintf("follow: {every: 5s, rate: 1KiB, urls: ['http://%s:11013']}", m.net.Host(primary.name).IP()))

	first := time.Now().Add(-hours * time.Hour)
	query := fmt.Sprintf("/api/v1/query?query=count(some)&time=%d", first.Unix()+1)
	c.copy.startServing(standby)
	m.awaitBody(standby, query, "does not know yet")
	c.copy.stop(standby)

	m.startReady()
	for hour := range hours {
		m.put(primary, first.Add(time.Duration(hour)*time.Hour), m.faults.Float64())
	}
	c.copy.startServing(standby)
	m.awaitBody(standby, query, "has yet to copy")
	require.True(t, m.eventually(time.Minute, func() bool { return standby.running().node.standby.Load().Cursor().Primary != "" }))
	require.NotContains(t, m.bodyOf(standby, "/api/v1/query?query=some"), copying)

	m.stop(primary)
	before := c.copy.takeAll()
	promoted := before[0].do(t.Context(), http.MethodPost, "/api/v1/cluster/promote?now=true", nil)
	require.Equal(t, http.StatusOK, promoted.Code, promoted.Body)
	c.copy.follow(m)
	c.copy.restartInNewRole(before)
	m.awaitBody(standby, query, copying)
	m.awaitBody(standby, "/api/v1/status/problems", "acknowledge-loss")

	c.copy.call(http.MethodPost, "/config/v1/rules/team", "{name: g, interval: 5s, rules: [{record: r, expr: 'absent_over_time(none[3d])'}]}")
	m.awaitBody(standby, "/api/v1/query?query=r", `"1"]`)
	m.awaitBody(standby, "/api/v1/rules", copying)

	if acknowledge {
		m.clusterCommand(standby, "acknowledge-loss", http.StatusOK)
		require.NotContains(t, m.bodyOf(standby, query), copying)
	}

	m.follow(c.copy)
	m.startServing(primary)
	m.awaitBody(standby, query, fmt.Sprintf(`"%d"]`, someSeries))
	for _, n := range []*simNode{standby, primary} {
		require.True(t, m.eventually(5*time.Minute, func() bool {
			return !strings.Contains(m.bodyOf(n, query), "warnings") && !strings.Contains(m.problemsOf(n), "samples-lost")
		}), n.name)
	}
}

func TestActiveSiteInheritsTheLossOfWhatItCopies(t *testing.T) {
	testenv.NoRace(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		const lost = `"cause":"lost"`
		queryNow := func() string { return fmt.Sprintf("/api/v1/query?query=scraped_total[5s]&time=%d", time.Now().Unix()) }
		primary, secondary := m.primary.nodes[0], m.standby.nodes[0]
		beforeOutage := queryNow()
		time.Sleep(3 * time.Minute)
		m.stopSite(m.standby)
		time.Sleep(3 * time.Minute)
		inOutage := queryNow()

		m.stopSite(m.primary)
		require.NoError(t, primary.mem.RemoveAll(filepath.Join(primary.cfg.Storage.Path, "wal")))
		m.startSite(m.primary)
		m.awaitBody(primary, inOutage, lost)
		m.startSite(m.standby)
		m.awaitBody(secondary, inOutage, lost)
		m.awaitPair()
		m.awaitBody(secondary, "/api/v1/status/problems", "acknowledge-loss")
		require.NotContains(t, m.bodyOf(secondary, beforeOutage), lost)

		m.clusterCommand(secondary, "acknowledge-loss", http.StatusOK)
		require.NotContains(t, m.bodyOf(secondary, inOutage), lost)
	})
}
