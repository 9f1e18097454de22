//go:build !race

package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var activeOutage = flag.Duration("active.outage", 0, "how long a site is dead in TestActiveSites; 0 skips the test")

const (
	// takeoverDeadline is how long after the death of a site a new alert must be notified, beyond its `for` and group_wait.
	takeoverDeadline = 90 * time.Second
	// repeatWindow is how long after a notification the secondary would send it too, had it not learned of it. It waits for a minute
	// after its own evaluation and flush.
	repeatWindow = time.Minute + 2*activeInterval + activeGroupInterval
	// siteDownDeadline is how long after the death of a site the other one must report that.
	siteDownDeadline = 3 * time.Minute
	// alertGrace is the default of --rules.alert.grace. For so long, a site that has returned keeps the alerts that it had before.
	alertGrace = 5 * time.Minute
)

// The flags of node_exporter. Each has an alert, and is named after the time in which that fires.
const (
	flagAlways      = "always"
	flagBefore      = "before"
	flagUntilOutage = "until_outage"
	flagFromOutage  = "from_outage"
	flagAfter       = "after"
)

// Two active sites of three nodes each scrape a node_exporter, and get the metrics of Flink and of a Prometheus. One of them dies
// and returns, and nobody runs a command. Alerts go on, and afterwards neither site has a hole, a false reset or a doubled sum.
func TestActiveSites(t *testing.T) {
	testenv.Long(t)
	if *activeOutage == 0 {
		t.Skip("takes 20 minutes; see `make active-sites`")
	}
	reachSites(t)

	t.Run("primary dies", func(t *testing.T) {
		t.Parallel()
		p := startActivePair(t, 11)
		p.loseSite(p.primary, p.secondary, "BarographPrimaryDown")
	})
	t.Run("secondary dies", func(t *testing.T) {
		t.Parallel()
		p := startActivePair(t, 21)
		p.loseSite(p.secondary, p.primary, "BarographSecondaryDown")
	})
}

// loseSite runs the test. The survivor reports the loss with downAlert.
func (p *activePair) loseSite(victim, survivor *activeSite, downAlert string) {
	t := p.t
	defer p.logPages()

	// While both sites are healthy, each change is notified once.
	p.setFlags(flagAlways, flagBefore, flagUntilOutage)
	began := p.awaitPage(flagBefore, "firing")
	p.setFlags(flagAlways, flagUntilOutage)
	p.awaitRepeats(p.awaitPage(flagBefore, "resolved"))
	p.awaitSettled()
	p.checkGlobalSum()

	// An alert begins at the moment of the death, and another one ends in the outage.
	died := time.Now()
	victim.die()
	p.setFlags(flagAlways, flagUntilOutage, flagFromOutage)
	delay := p.awaitPage(flagFromOutage, "firing").Sub(died) - activeFor - activeGroupWait
	t.Logf("a new alert was notified %s after the death, beyond `for` and group_wait", delay.Round(100*time.Millisecond))
	assert.LessOrEqual(t, delay, takeoverDeadline)

	p.setFlags(flagAlways, flagFromOutage)
	p.awaitPage(flagUntilOutage, "resolved")
	p.checkGlobalSum()
	require.True(t, wait(t.Context(), time.Until(died.Add(*activeOutage))))

	// The site returns, and fills its hole.
	returned := time.Now()
	victim.revive()
	p.awaitSettled()
	settled := time.Now()
	t.Logf("the site was dead for %s, and complete %s after its return", returned.Sub(died).Round(time.Second), settled.Sub(returned).Round(time.Second))

	// Both sites are healthy again.
	p.setFlags(flagAlways, flagAfter)
	p.awaitPage(flagFromOutage, "resolved")
	p.awaitPage(flagAfter, "firing")
	p.checkGlobalSum()

	// The alert that ended in the outage must not be notified again, neither while the returned site keeps it nor when it ends there.
	p.awaitAlerts(flagAfter, flagAlways, "FlinkRuns", "RelayedTargetUp")
	t.Logf("both sites had the same alerts %s after the return", time.Since(returned).Round(time.Second))
	p.awaitRepeats(time.Now())

	outage := period{died, returned}
	p.checkPages(outage, settled, downAlert)
	p.checkSamples(period{began, time.Now()}, outage, survivor)
}

// period is a time range that includes both ends.
type period struct{ from, to time.Time }

func (p period) contains(t time.Time) bool { return !t.Before(p.from) && !t.After(p.to) }

func (p period) length() time.Duration { return p.to.Sub(p.from) }

// alertName returns the flag of an alert, or else its name.
func alertName(labels map[string]string) string {
	return cmp.Or(labels["flag"], labels["alertname"])
}

// awaitPage returns when an alert was first notified with a status.
func (p *activePair) awaitPage(name, status string) (at time.Time) {
	p.t.Helper()
	eventually(p.t, 2*takeoverDeadline, fmt.Sprintf("%s is notified as %s", name, status), func() bool {
		pages := p.hook.heard()
		i := slices.IndexFunc(pages, func(n notification) bool { return alertName(n.Labels) == name && n.Status == status })
		if i >= 0 {
			at = pages[i].at
		}
		return i >= 0
	})
	return at
}

// awaitRepeats waits until a repeat of a notification would have arrived.
func (p *activePair) awaitRepeats(notified time.Time) {
	require.True(p.t, wait(p.t.Context(), time.Until(notified.Add(repeatWindow))))
}

// awaitAlerts waits until both sites have these alerts, and no others.
func (p *activePair) awaitAlerts(names ...string) {
	p.t.Helper()
	slices.Sort(names)
	for _, s := range p.sites() {
		eventually(p.t, alertGrace+time.Minute, fmt.Sprintf("the %s has the alerts %v", s.role, names), func() bool {
			var alerts []struct{ Labels map[string]string }
			readJSON("http://"+s.nodes[0].web+"/api/v2/alerts", &alerts)
			var found []string
			for _, a := range alerts {
				found = append(found, alertName(a.Labels))
			}
			slices.Sort(found)
			return slices.Equal(names, found)
		})
	}
}

func (p *activePair) logPages() {
	for _, n := range p.hook.heard() {
		sender := p.primary
		if strings.HasPrefix(n.from, p.secondary.addr(1)+":") {
			sender = p.secondary
		}
		p.t.Logf("%s: the %s notified %s as %s", n.at.Format(time.TimeOnly), sender.role, alertName(n.Labels), n.Status)
	}
}

// checkPages checks that each change of an alert was notified, and nothing else. A group may have one repeat during the outage, and
// one between the return and the time at which the sites have settled.
func (p *activePair) checkPages(outage period, settled time.Time, downAlert string) {
	t := p.t
	firing, resolved := []string{"firing"}, []string{"firing", "resolved"}
	want := map[string][]string{
		flagAlways: firing, flagBefore: resolved, flagUntilOutage: resolved, flagFromOutage: resolved, flagAfter: firing,
		"FlinkRuns": firing, "RelayedTargetUp": firing,
	}

	// Each group has one alert.
	groups := map[string][]notification{}
	for _, n := range p.hook.heard() {
		groups[alertName(n.Labels)] = append(groups[alertName(n.Labels)], n)
	}
	checkDownAlert(t, groups[downAlert], outage)
	delete(groups, downAlert)

	changes, total, repeats := map[string][]string{}, 0, 0
	for name, pages := range groups {
		total += len(pages)
		allowed := []period{outage, {outage.to, settled}}
		for i, n := range pages {
			if i == 0 || n.Status != pages[i-1].Status {
				changes[name] = append(changes[name], n.Status)
				continue
			}

			repeats++
			if k := slices.IndexFunc(allowed, func(p period) bool { return p.contains(n.at) }); k >= 0 {
				allowed = slices.Delete(allowed, k, k+1)
			} else {
				t.Errorf("%s was notified as %s again at %s", name, n.Status, n.at.Format(time.TimeOnly))
			}
		}
	}
	assert.Equal(t, want, changes)
	t.Logf("%d groups had %d notifications, of which %d were repeats", len(groups), total, repeats)
}

// checkDownAlert checks the built-in alert about the dead site. It bypasses the notification log, and each of three nodes sends it.
func checkDownAlert(t *testing.T, pages []notification, outage period) {
	if outage.length() < siteDownDeadline && len(pages) == 0 {
		return
	}
	var statuses []string
	for _, n := range pages {
		statuses = append(statuses, n.Status)
		assert.True(t, n.at.After(outage.from), "the site was reported as down before its death")
		assert.True(t, n.Status == "firing" || n.at.After(outage.to), "the site was reported as up before its return")
	}

	want := slices.Concat(slices.Repeat([]string{"firing"}, activeSiteNodes), slices.Repeat([]string{"resolved"}, activeSiteNodes))
	if assert.Equal(t, want, statuses, "the notifications about the dead site") {
		t.Logf("the dead site was reported after %s", pages[0].at.Sub(outage.from).Round(time.Second))
		assert.LessOrEqual(t, pages[0].at.Sub(outage.from), siteDownDeadline)
	}
}

// checkGlobalSum checks that another region counts the pair once.
func (p *activePair) checkGlobalSum() {
	p.t.Helper()
	v, warnings, _, err := newAPI(p.t, p.observer+"/region/all").Query(p.t.Context(), sumOfSources, time.Now())
	if assert.NoError(p.t, err) && assert.Len(p.t, v, 1) {
		assert.EqualValues(p.t, wantedSum, v.(model.Vector)[0].Value, "the global sum")
		assert.Empty(p.t, warnings)
	}
}
