package node

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The end that the primary has withheld must not wait for its next group_interval.
func TestWithheldEndIsSentAtOnce(t *testing.T) {
	withIdlePairOf(t, defaultTimingSeed, func(t *testing.T, m *activeSites) {
		m.flip(exactlyOnce)
		defer m.sever(m.primary, fromTargets)()
		time.Sleep(2*m.timing.interval + time.Minute)
		require.Equal(t, []string{"firing"}, m.webhook.statuses("Odd"))

		m.flipFlag()
		time.Sleep(detectionDelay + sharingDelay)
		require.Equal(t, []string{"firing", "resolved"}, m.webhook.statuses("Odd"))
	})
}

func TestEndIsSentOnceTheOtherSiteIsGone(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.flip(exactlyOnce)
		defer m.sever(m.primary, fromTargets)()
		time.Sleep(2 * time.Minute)

		m.crashSite(m.standby)
		time.Sleep(takeoverDeadline)
		require.Equal(t, []string{"firing", "resolved"}, m.webhook.statuses("Odd"))
	})
}

// Without the link, both sites announce an alert, and then one loses its target. Its early end is corrected when the link is back.
func TestEarlyEndIsCorrected(t *testing.T) {
	for _, seesAgain := range []bool{false, true} {
		withIdlePair(t, func(t *testing.T, m *activeSites) {
			m.sever(m.primary, fromPeer)
			m.flip(atMostTwice)
			heal := m.sever(m.primary, fromTargets)
			m.expectPages("Odd", exactlyOnce, "resolved")

			heal()
			if !seesAgain {
				defer m.sever(m.primary, fromTargets)()
			}
			time.Sleep(3 * time.Minute)
			m.expectPages("Odd", exactlyOnce, "firing")
		})
	}
}

// A site that has just returned keeps its alerts until its rules find out, which must not delay their ends at the other one.
func TestKeptAlertDelaysNoEnd(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.flip(exactlyOnce)
		m.crashSite(m.standby)
		time.Sleep(3 * time.Minute)
		defer m.sever(m.standby, fromTargets)()
		m.startSite(m.standby)
		time.Sleep(sharingDelay)

		m.flipFlag()
		time.Sleep(detectionDelay + m.timing.interval)
		require.Equal(t, []string{"firing", "resolved"}, m.webhook.statuses("Odd"))
	})
}

func TestRestartOfTheSeeingSiteEndsNothing(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.flip(exactlyOnce)
		defer m.sever(m.primary, fromTargets)()
		time.Sleep(2 * time.Minute)

		for _, down := range []time.Duration{time.Second, 15 * time.Second} {
			m.stopSite(m.standby)
			time.Sleep(down)
			m.startSite(m.standby)
			time.Sleep(6 * time.Minute)
			require.Equal(t, []string{"firing"}, m.webhook.statuses("Odd"), down)
		}
	})
}

// An alert whose end is withheld still fires for the receiver, so it is repeated, and inhibits others.
func TestWithheldAlertGoesOn(t *testing.T) {
	const repeatInterval = 2 * time.Minute
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		text, err := os.ReadFile(m.webhook.file)
		require.NoError(t, err)
		repeating := strings.Replace(string(text), "repeat_interval: 100d", "repeat_interval: "+repeatInterval.String(), 1)
		require.NoError(t, os.WriteFile(m.webhook.file, []byte(repeating), 0o600))
		for _, s := range m.sites() {
			require.NoError(t, s.nodes[0].running().node.Reload())
			m.post(s, "/api/v2/alerts", "["+postedAlert("Source", time.Hour)+","+postedAlert("Inhibited", time.Hour)+"]")
		}
		time.Sleep(time.Minute)

		m.post(m.primary, "/api/v2/alerts", "["+postedAlert("Source", time.Second)+"]")
		time.Sleep(3 * repeatInterval)
		require.Equal(t, []string{"firing", "firing", "firing", "firing"}, m.webhook.statuses("Source"))
		require.Empty(t, m.webhook.statuses("Inhibited"))

		m.post(m.standby, "/api/v2/alerts", "["+postedAlert("Source", time.Second)+"]")
		time.Sleep(sharingDelay + 10*time.Second)
		require.Contains(t, m.webhook.statuses("Source"), "resolved")
		require.Equal(t, []string{"firing"}, m.webhook.statuses("Inhibited"))
	})
}

func TestIsolatedSiteConfirmsItsAlertsOnReturn(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.post(m.primary, "/config/v1/rules/team", "{name: up, interval: 15s, rules: [{alert: TargetDown, expr: up == 0}]}")
		time.Sleep(time.Minute)

		// The receiver returns at several moments of the cycle of retries.
		for _, length := range []time.Duration{120 * time.Second, 130 * time.Second, 140 * time.Second} {
			m.webhook.down.Store(true)
			heal := m.sever(m.primary, fromPeer|fromTargets)
			time.Sleep(length)
			heal()
			m.webhook.down.Store(false)
			time.Sleep(3 * time.Minute)
		}
		require.NotContains(t, m.webhook.statuses("TargetDown"), "firing")
	})
}

func TestReceiverReturnsToTwoSites(t *testing.T) {
	testenv.Slow(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.webhook.down.Store(true)
		var names []string
		for i := range 100 {
			name := fmt.Sprint("Waiting", i)
			names = append(names, name)
			for _, s := range m.sites() {
				m.post(s, "/api/v2/alerts", "["+postedAlert(name, time.Hour)+"]")
			}
		}
		time.Sleep(5 * time.Minute)
		m.webhook.down.Store(false)

		// Only attempts within two seconds of each other may both be delivered, since it takes that long to share the log.
		seconds := map[string][]int{} // in which each alert was notified
		for second := range 120 {
			time.Sleep(time.Second)
			for _, name := range names {
				for range len(m.webhook.statuses(name)) - len(seconds[name]) {
					seconds[name] = append(seconds[name], second)
				}
			}
		}
		for _, name := range names {
			pages := seconds[name]
			require.Contains(t, []int{1, 2}, len(pages), name)
			require.LessOrEqual(t, pages[len(pages)-1]-pages[0], 2, name)
		}
	})
}

func TestSiteFillsWhatItHasRefused(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		const expr = "count_over_time(scraped_total[5m])"
		time.Sleep(2 * time.Minute)
		full := m.primary.nodes[0]
		full.full.Store(true)
		time.Sleep(4 * time.Minute)
		full.full.Store(false)
		end := time.Now()

		time.Sleep(5 * time.Minute)
		require.Equal(t, m.valuesOf(m.standby.nodes[0], expr, end), m.valuesOf(full, expr, end))
	})
}

func TestNoGapIsQueuedForAnOutageOfThePeer(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		survivor := m.primary.nodes[0]
		m.crashSite(m.standby)
		for second := range 8 * 60 {
			if second == 5*60 {
				m.startSite(m.standby)
			}
			time.Sleep(time.Second)
			_, err := evaluate[model.Vector](survivor, "count_over_time(scraped_total[10m])", time.Now())
			require.NoError(t, err)
		}
	})
}

func TestGlobalRulesAreFilled(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.post(m.primary, "/config/v1/rules/team?global=true", "{name: all, interval: 10s, rules: [{record: total, expr: count(flag)}]}")
		time.Sleep(3 * time.Minute)
		m.crashSite(m.primary)
		time.Sleep(2 * time.Minute)
		m.startSite(m.primary)
		time.Sleep(4 * time.Minute)
		require.Equal(t, []float64{42}, m.valuesOf(m.primary.nodes[0], "count_over_time(total[7m] offset 30s)", time.Now()))
	})
}

func TestRebuiltSiteGetsThePushedGroups(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		m.pushAll(http.MethodPut, "nightly", "job_ok 0\n")
		m.expectPages("JobFailed", exactlyOnce, "firing")
		rebuilt := m.primary
		formerID := m.standby.nodes[0].running().node.standby.Load().Cursor().Primary
		m.crashSite(rebuilt)
		m.replaceDisks(rebuilt)
		m.startSite(rebuilt)

		time.Sleep(15 * time.Minute)
		require.Equal(t, []float64{0}, m.valuesOf(rebuilt.nodes[0], "job_ok", time.Now()))
		require.Equal(t, []string{"firing"}, m.webhook.statuses("JobFailed"))

		// Its backups name the cluster that it has replaced, although it has never read that one.
		require.Contains(t, site.Followed(rebuilt.nodes[0].running().node.standby.Load().Cursor()), formerID)
	})
}
