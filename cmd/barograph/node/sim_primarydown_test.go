package node

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A standby pages within three minutes when its primary loses its Raft quorum, and when it dies. An archive does not.
func TestStandbyPages(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		const alert, limit = "BarographPrimaryDown", 3 * time.Minute
		c := newCopied(t, 1)
		primary, standby := c.region, c.copy
		hook := standby.newWebhook()
		defer hook.close()
		defer c.end()

		hook.configure(standby.nodes...)
		primary.configureAll("")
		standby.follow(primary)
		primary.startAll(primary.nodes)
		standby.startAll(standby.nodes)
		require.True(t, primary.settle("the first start") && standby.settle("the first start"))
		time.Sleep(limit)
		require.Empty(t, hook.statuses(alert))

		problems := func() string { return standby.call(http.MethodGet, "/api/v1/status/problems", "") }
		for failure, nodes := range map[string][]*simNode{"has not evaluated rules": primary.nodes[:2], "has been unreachable": primary.nodes} {
			before := len(hook.statuses(alert))
			primary.kill(c.rng, 100, nodes...)
			time.Sleep(limit)
			require.Contains(t, hook.statuses(alert)[before:], "firing", failure)
			require.Contains(t, problems(), failure)
			require.Contains(t, problems(), "barograph cluster promote --url=")

			primary.startAll(nodes)
			time.Sleep(time.Minute)
			require.Contains(t, hook.statuses(alert)[before:], "resolved", failure)
			require.NotContains(t, problems(), "primary-down")
		}

		file := standby.nodes[0].cfg.ConfigFile
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(text), "follow: {", "follow: {archive: true, ", 1)), 0o600))
		standby.kill(c.rng, 100, standby.nodes...)
		standby.startAll(standby.nodes)

		before := hook.statuses(alert)
		primary.kill(c.rng, 100, primary.nodes...)
		time.Sleep(limit)
		require.Equal(t, before, hook.statuses(alert))
		require.NotContains(t, problems(), "primary-down")
	})
}
