package node

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// editConfig replaces a text in the configuration of a standalone site, and reloads it if it runs.
func (m *twoSites) editConfig(s *simSite, old, replacement string) {
	n := s.nodes[0]
	text, err := os.ReadFile(n.cfg.ConfigFile)
	require.NoError(m.t, err)
	require.Contains(m.t, string(text), old)
	require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600))
	if p := n.running(); p != nil {
		require.NoError(m.t, p.node.Reload())
	}
}

// withIdleStandby runs a test with a standalone primary and its standby, once that has caught up.
func withIdleStandby(t *testing.T, test func(t *testing.T, m *twoSites, primary, standby *simNode)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		m := newTwoSites(t, quickTimingSeed)
		defer m.shutDown()
		for _, s := range []*simSite{m.primary, m.standby} {
			m.editConfig(s, m.sending.config(), "")
			m.startSite(s)
		}
		m.awaitStandby(m.standby)
		test(t, m, m.primary.nodes[0], m.standby.nodes[0])
	})
}

func TestPrimaryReportsItsStandby(t *testing.T) {
	withIdleStandby(t, func(t *testing.T, m *twoSites, primary, standby *simNode) {
		require.NotContains(t, m.problemsOf(primary), "standby-")
		m.crashSite(m.standby)
		time.Sleep(3 * time.Minute)
		require.Contains(t, m.problemsOf(primary), `"standby-down"`)

		// After a restart, the primary knows the standby only by its URL.
		m.stopSite(m.primary)
		m.startSite(m.primary)
		time.Sleep(3 * time.Minute)
		require.Contains(t, m.problemsOf(primary), `"standby-down"`)

		m.startSite(m.standby)
		time.Sleep(2 * time.Minute)
		require.NotContains(t, m.problemsOf(primary), "standby-")

		defer m.net.Block(standby.name, primary.name)()
		time.Sleep(8 * time.Minute)
		require.Contains(t, m.problemsOf(primary), `"standby-lags"`)
	})
}

func TestPromotionAfterHalfARotationNeedsForce(t *testing.T) {
	withIdleStandby(t, func(t *testing.T, m *twoSites, primary, standby *simNode) {
		users := fmt.Sprintf("access: {anonymous: {roles: [admin]}, users: [%s]}\n  follow: {authorization: {credentials: old}, ", ownerUser("new", "roles: [copy]"))
		m.editConfig(m.primary, "follow: {", users)
		m.editConfig(m.standby, "follow: {", users)
		time.Sleep(4 * time.Minute)
		require.Contains(t, m.problemsOf(standby), "has rejected the credentials of this site")
		require.NotContains(t, m.problemsOf(standby), "cluster promote")
		require.Contains(t, m.problemsOf(primary), "rejects the credentials of this one")

		require.ErrorContains(t, standby.request(http.MethodPost, promotePath, "", nil), "add --force")
		m.post(m.standby, promotePath+"&force=true", "")
		time.Sleep(4 * time.Minute)
		require.Contains(t, m.problemsOf(standby), "rejects the credentials of this one")
	})
}

func TestSecondaryWithAShorterRetentionNeedsForce(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.editConfig(m.primary, "retention: {time: 90d}", "retention: {time: 1y}")
		m.stopSite(m.primary)
		m.startSite(m.primary)
		m.awaitPair()

		secondary := m.standby.nodes[0]
		require.ErrorContains(t, secondary.request(http.MethodPost, promotePath, "", nil), "keeps data for 90d, and the primary for 1y")
		require.NoError(t, secondary.request(http.MethodPost, promotePath+"&force=true", "", nil))
	})
}

// A promoted node restarts with the file on its disk.
func TestPromotionWithAnEditedFile(t *testing.T) {
	withIdleStandby(t, func(t *testing.T, m *twoSites, primary, standby *simNode) {
		loaded, err := os.ReadFile(standby.cfg.ConfigFile)
		require.NoError(t, err)
		drill := strings.Replace(string(loaded), "notifications: {enabled: true}", "notifications: {enabled: false}", 1)

		for want, text := range map[string]string{
			"its configuration is invalid": string(loaded) + "barograph: {}\n",
			"reload this site first":       drill,
		} {
			require.NoError(t, os.WriteFile(standby.cfg.ConfigFile, []byte(text), 0o600))
			require.ErrorContains(t, standby.request(http.MethodPost, promotePath, "", nil), want)
			findings := standby.running().node.site.Load().Check(t.Context()).Findings
			require.Contains(t, strings.Join(findings, " "), want)
		}
		time.Sleep(time.Minute)
		require.Equal(t, []string{primary.name}, names(primaries(m.nodes)))

		require.NoError(t, os.WriteFile(standby.cfg.ConfigFile, loaded, 0o600))
		m.promote(m.standby)
	})
}

func TestPromotionRisks(t *testing.T) {
	const status = "/api/v1/status/nodes"
	withIdleStandby(t, func(t *testing.T, m *twoSites, primary, standby *simNode) {
		require.NotContains(t, m.bodyOf(standby, status), "promotionRisk")

		users := fmt.Sprintf("access: {anonymous: {roles: [admin]}, users: [%s]}\n  follow: {", ownerUser("new", "roles: [copy]"))
		m.editConfig(m.standby, "follow: {", users)
		m.editConfig(m.primary, "follow: {", "follow: {authorization: {credentials: old}, ")
		m.awaitBody(standby, status, "the primary may not hand over, because it has not reached this site")

		m.stopSite(m.primary)
		require.NoError(t, primary.cfg.Storage.Retention.Set("20y"))
		m.startSite(m.primary)
		m.awaitBody(primary, "/-/primary", "this site is the primary")
		m.clusterCommand(primary, "demote", http.StatusOK)
		m.awaitBody(standby, status, "the former primary for 20y, so queries would lose history")
	})
}
