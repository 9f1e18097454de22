package node

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const problemsPath = "/api/v1/status/problems"

// forgetDeletion records a deletion, and then one that is so much later that the cluster forgets the first.
func forgetDeletion(t *testing.T, n *simNode) {
	deletion := feed.Deletion{Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "secret")}}
	for _, at := range []time.Time{time.Now(), time.Now().Add(31 * oneDay)} {
		_, err := (*n.running().node.versioned.Load()).Propose(t.Context(), feed.DeletionsName, feed.Record(at, deletion))
		require.NoError(t, err)
	}
}

func TestStandbyThatHasMissedDeletionsNeedsForce(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		m, standby := c.region, startWithStandaloneStandby(c)
		m.setRule("earlier", 1)
		m.awaitBody(standby, "/config/v1/rules", "earlier")
		require.NotContains(t, m.bodyOf(standby, problemsPath), "deletions-missed")

		c.copy.stop(standby)
		forgetDeletion(t, m.nodes[0])
		for range 2 { // It remembers that after a restart, when the primary no longer says so.
			c.copy.startServing(standby)
			m.awaitBody(standby, problemsPath, "deletions-missed")
			c.copy.stop(standby)
		}
		c.copy.startServing(standby)

		m.stopEach()
		before := c.copy.takeAll()
		refused := before[0].do(t.Context(), http.MethodPost, "/api/v1/cluster/promote?now=true", nil)
		require.NotEqual(t, http.StatusOK, refused.Code)
		require.Contains(t, refused.Body.String(), "has missed deletions")
		promoted := before[0].do(t.Context(), http.MethodPost, "/api/v1/cluster/promote?force=true&now=true", nil)
		require.Equal(t, http.StatusOK, promoted.Code, promoted.Body)
		c.copy.restartInNewRole(before)

		m.awaitBody(standby, problemsPath, "deletions-missed")
		require.True(t, m.eventually(time.Minute, func() bool {
			return standby.request(http.MethodPost, "/api/v1/cluster/acknowledge-loss", "", nil) == nil
		}))
		require.True(t, m.eventually(time.Hour, func() bool { return !strings.Contains(m.bodyOf(standby, problemsPath), "deletions-missed") }))
	})
}

func TestActiveSiteReportsMissedDeletions(t *testing.T) {
	testenv.Long(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		primary, secondary := m.primary.nodes[0], m.standby.nodes[0]
		heal := m.sever(m.standby, fromPeer)
		forgetDeletion(t, primary)
		heal()
		m.awaitBody(secondary, problemsPath, "deletions-missed")
		require.NotContains(t, m.bodyOf(primary, problemsPath), "deletions-missed")
	})
}
