package node

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// These seeds give standalone nodes, with short intervals between notifications, and with those of Alertmanager's default route.
const quickTimingSeed, defaultTimingSeed = 1, 9

// withIdlePair runs a test with two active standalone nodes that only scrape one target.
func withIdlePair(t *testing.T, test func(*testing.T, *activeSites)) {
	t.Helper()
	withIdlePairOf(t, quickTimingSeed, test)
}

func withIdlePairOf(t *testing.T, seed uint64, test func(*testing.T, *activeSites)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		m := newActiveSites(t, seed)
		defer m.shutDown()
		for _, n := range m.nodes {
			text, err := os.ReadFile(n.cfg.ConfigFile)
			require.NoError(t, err)
			withoutRemoteWrite := strings.Replace(string(text), m.sending.config(), "", 1)
			require.NoError(t, os.WriteFile(n.cfg.ConfigFile, []byte(withoutRemoteWrite), 0o600))
		}

		m.startSite(m.primary)
		m.startSite(m.standby)
		m.awaitPair()
		test(t, m)
	})
}

func TestTrafficOfActiveSitesIsIndependentOfSeries(t *testing.T) {
	testenv.Slow(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		const groups, seriesPerGroup, span = 200, 100, 3 * time.Minute
		sent := func() (sum uint64) {
			for _, n := range m.nodes {
				sum += m.net.Host(n.name).Sent().StreamBytes
			}
			return sum
		}
		measure := func() float64 {
			time.Sleep(span) // Alerts about the absent load have fired by then.
			before := sent()
			time.Sleep(span)
			return float64(sent()-before) / span.Seconds()
		}
		idle := measure()

		var text strings.Builder
		for i := range seriesPerGroup {
			fmt.Fprintf(&text, "busy{i=\"%d\"} 1\n", i)
		}
		for i := range groups {
			for _, n := range m.nodes {
				require.NoError(t, n.request(http.MethodPut, fmt.Sprint("/metrics/job/busy", i), text.String(), nil))
			}
		}
		busy := measure()

		t.Logf("the sites send %.0f bytes per second when idle, and %.0f with %d series", idle, busy, groups*seriesPerGroup)
		require.InEpsilon(t, idle, busy, 0.05)
	})
}

func TestOnlyThePrimaryOfActiveSitesHasDuties(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		for range 2 {
			primary, secondary := m.primary.nodes[0], m.standby.nodes[0]
			require.NoError(t, primary.request(http.MethodPost, "/config/v1/rules/team", activeAPIRules, nil))
			require.ErrorContains(t, secondary.request(http.MethodPost, "/config/v1/rules/team", activeAPIRules, nil), "only mirrors rule groups")
			require.ErrorContains(t, primary.request(http.MethodPost, "/api/v1/admin/backup", "", nil), "barograph.backup")
			require.ErrorContains(t, secondary.request(http.MethodPost, "/api/v1/admin/backup", "", nil), errSecondaryBackup.Error())

			response := secondary.running().do(t.Context(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader("imported 1\n"))
			require.Equal(t, server.ActiveSite, response.Header().Get(server.SiteHeader))

			m.promote(m.standby)
			m.awaitPair()
		}
	})
}

// The secondary has missed the end of an alert, which begins again when the primary is gone.
func TestAlertThatEndedDuringAnOutageFiresAgain(t *testing.T) {
	for _, outage := range []time.Duration{time.Minute, 5 * time.Minute} {
		withIdlePair(t, func(t *testing.T, m *activeSites) {
			m.flip(exactlyOnce)
			m.crashSite(m.standby)
			m.flipFlag()
			time.Sleep(outage)
			require.Equal(t, []string{"firing", "resolved"}, m.webhook.statuses("Odd"))

			m.startSite(m.standby)
			time.Sleep(sharingDelay)
			m.crashSite(m.primary)
			m.flipFlag()
			time.Sleep(takeoverDeadline + m.timing.interval)
			require.Equal(t, []string{"firing", "resolved", "firing"}, m.webhook.statuses("Odd"))
		})
	}
}

func TestNewActiveSitesNotifyOnce(t *testing.T) {
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		time.Sleep(5 * time.Minute)
		require.Equal(t, []string{"firing"}, m.webhook.statuses("FromTheStart"))
	})
}

// From its first response on, a site that has returned either has the samples of its outage or warns that it may lack them.
func TestActiveSiteWarnsUntilItIsFilled(t *testing.T) {
	testenv.Slow(t)
	for name, tc := range map[string]struct{ secondary, rebuilt, alone bool }{
		"primary":           {},
		"secondary":         {secondary: true},
		"rebuilt primary":   {rebuilt: true},
		"rebuilt alone":     {rebuilt: true, alone: true},
		"rebuilt secondary": {secondary: true, rebuilt: true},
	} {
		t.Run(name, func(t *testing.T) {
			withIdlePair(t, func(t *testing.T, m *activeSites) {
				lost := m.primary
				if tc.secondary {
					lost = m.standby
				}
				m.crashSite(lost)
				time.Sleep(3 * time.Minute)

				const expr = "count_over_time(scraped_total[2m])"
				inOutage := time.Now().Add(-30 * time.Second)
				want, err := evaluate[model.Vector](lost.other.nodes[0], expr, inOutage)
				require.NoError(t, err)
				require.Len(t, want, 1)

				if tc.rebuilt {
					m.replaceDisks(lost)
				}
				if tc.alone { // The empty site becomes the primary.
					m.crashSite(lost.other)
					m.startSite(lost)
					time.Sleep(time.Minute)
					m.startSite(lost.other)
				} else {
					m.startSite(lost)
				}

				var got model.Vector
				warned := false
				for time.Since(inOutage) < procedureTimeout {
					got, err = evaluate[model.Vector](lost.nodes[0], expr, inOutage)
					if err == nil {
						break
					}
					warned = warned || errors.Is(err, errWarning)
					time.Sleep(50 * time.Millisecond)
				}
				require.NoError(t, err)
				require.True(t, warned)
				require.Equal(t, want, got)
			})
		})
	}
}
