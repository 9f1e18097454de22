package node

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
)

const (
	// sharingDelay is how long a silence may take to reach the other site.
	sharingDelay = 15 * time.Second
	// takeoverDeadline is how much later than usual a notification may come if the primary has died.
	takeoverDeadline = 90 * time.Second
	// detectionDelay is how long a site takes from a change at the target to a change of its alert.
	detectionDelay = scrapeInterval + monthRuleInterval + 10*time.Second

	secondaryDownAlert = "BarographSecondaryDown"
)

// calm has both sites see the same changes, which must be notified once.
func (m *activeSites) calm() {
	for _, s := range m.sites() {
		m.changeShared(s)
		m.flip(exactlyOnce)
		time.Sleep(m.between(0, m.timing.interval))
	}
	m.finishBatch(m.sites()...)
}

// alertAtOneSite has each site in turn see an alert that the other does not.
func (m *activeSites) alertAtOneSite() {
	for _, s := range m.sites() {
		m.send(s, http.MethodPut, "/metrics/job/one_sided", "one_sided 1\n")
		m.expectPages("OneSided", exactlyOnce, "firing")
		time.Sleep(m.between(0, 3*time.Minute))
		m.send(s, http.MethodPut, "/metrics/job/one_sided", "one_sided 0\n")
		m.expectPages("OneSided", exactlyOnce, "resolved")
		m.send(s, http.MethodDelete, "/metrics/job/one_sided", "")
	}
}

// swapRoles promotes the secondary while an alert changes. No node restarts, and remote write goes on from the other site.
func (m *activeSites) swapRoles() {
	var before []*process
	for _, n := range m.nodes {
		before = append(before, n.running())
	}
	first := time.Now().Add(time.Second)
	var clients []*orderlyClient
	var stops []func()
	for _, s := range m.sites() {
		c := &orderlyClient{metric: fmt.Sprint("forwarded", first.Unix()), series: 3, interval: scrapeInterval, next: first}
		clients, stops = append(clients, c), append(stops, c.start(m.fleet, s.nodes))
	}

	m.changeShared(m.primary)
	status := m.flipFlag()
	time.Sleep(m.between(0, detectionDelay+m.timing.wait))
	m.promote(m.standby)
	m.expectPages("Odd", exactlyOnce, status)
	m.awaitPair()

	for _, stop := range stops {
		stop()
	}
	m.sending.receiver.await(slices.MaxFunc(clients, func(a, b *orderlyClient) int { return a.acked - b.acked }), m.began)
	for i, n := range m.nodes {
		if !n.runs(before[i]) {
			m.fail("%s has restarted for a promotion", n.name)
		}
	}
}

// goDown crashes a site, and has everything change at the other one. The function that it returns starts the site again.
func (m *activeSites) goDown(s *simSite) (restart func()) {
	m.send(s, http.MethodPut, "/metrics/job/ended", "ended_job 1\n")
	m.send(s.other, http.MethodPut, "/metrics/job/ended", "ended_job 1\n")
	time.Sleep(m.between(sharingDelay, time.Minute))

	crashed := time.Now()
	m.crashSite(s)
	name := uniqueName("New")
	m.post(s.other, "/api/v2/alerts", "["+postedAlert(name, 30*time.Minute)+"]")
	m.await("the notification of a new alert", m.timing.wait+takeoverDeadline, func() error { return m.comparePages(name, []string{"firing"}) })
	m.note("it came %s after the death, beyond group_wait", time.Since(crashed)-m.timing.wait)

	m.flip(atMostTwice)
	m.finishBatch(s.other)
	m.changeShared(s.other)
	m.send(s.other, http.MethodDelete, "/metrics/job/ended", "")
	ended := time.Now()

	time.Sleep(max(m.between(time.Minute, 20*time.Minute), time.Until(crashed.Add(primaryDownDeadline))))
	alert := primaryDownAlert
	if s == m.standby {
		alert = secondaryDownAlert
	}
	if pages := m.webhook.statuses(alert); !endsFiring(pages) {
		m.fail("nobody was paged %s after %s died: %v", time.Since(crashed), s.name, pages)
	}

	return func() {
		m.endedAt = ended
		m.repeats++
		m.startSite(s)
	}
}

func (m *activeSites) loseSite(s *simSite) { m.goDown(s)() }

// returnWithoutLink lets a site return while it can't reach the other one. Its pushed groups have their old values until then.
func (m *activeSites) returnWithoutLink(s *simSite) {
	m.crashSite(s)
	time.Sleep(m.between(2*time.Minute, 10*time.Minute))
	m.changeShared(s.other)

	heal := m.cut(m.sites()...)
	returned := time.Now()
	m.startSite(s)
	time.Sleep(m.between(10*time.Second, 90*time.Second))
	heal()
	m.restarts = append(m.restarts, period{returned, time.Now()})
	m.repeats++
}

// crashWhileFilling interrupts the return of a site.
func (m *activeSites) crashWhileFilling(s *simSite) {
	m.loseSite(s)
	time.Sleep(m.between(time.Second, 90*time.Second))
	m.powerCut(s)
	m.repeats++
}

// restartSite is too short an outage for anybody to be paged.
func (m *activeSites) restartSite(s *simSite) {
	status := m.flipFlag()
	time.Sleep(m.between(0, detectionDelay))
	m.stopSite(s)
	time.Sleep(m.between(time.Second, 50*time.Second))
	m.startSite(s)
	m.expectPages("Odd", atMostTwice, status)
	m.repeats++
}

// rebuildSite replaces the disks of a site. If that was the primary, there is none until somebody promotes one.
func (m *activeSites) rebuildSite(s *simSite) {
	restart := m.goDown(s)
	m.replaceDisks(s)
	restart()
	m.flip(atMostTwice)

	if s == m.primary {
		m.await("the problem no-primary", serviceTimeout, func() error {
			if problems := m.problemsOf(s.nodes[0]); !strings.Contains(problems, `"no-primary"`) {
				return fmt.Errorf("the problems are %s", problems)
			}
			return nil
		})
		m.promote(m.sites()[m.faults.IntN(2)])
	}
}

func (m *activeSites) replaceDisks(s *simSite) {
	for _, n := range s.nodes {
		n.mem = crashfs.New()
		m.must("make the data directory", n.mem.MkdirAll(n.cfg.Storage.Path, 0o700))
		syncAbove(m.t, n.mem, n.cfg.Storage.Path)
	}
}

// convertSecondary replaces the secondary with a standby, and later makes that active.
func (m *activeSites) convertSecondary() {
	s := m.standby
	m.load.stopQueues[s]()
	m.stopSite(s)
	m.replaceDisks(s)
	m.configure(s, notificationsOn)
	m.startSite(s)
	m.awaitStandby(s)
	time.Sleep(m.between(3*time.Minute, 10*time.Minute))

	m.stopSite(s)
	m.configureActive(s)
	m.startSite(s)
	m.startQueues(s)
	m.repeats++
	m.finishBatch(m.sites()...)
	m.flip(atMostTwice)
}

// promoteDuringOutage moves the duties of the primary while that is down.
func (m *activeSites) promoteDuringOutage() {
	restart := m.goDown(m.primary)
	m.promote(m.standby)
	m.changeShared(m.standby)
	restart()
}

// promoteDuringCut makes two primaries, and changes things at both.
func (m *activeSites) promoteDuringCut() {
	heal := m.cut(m.sites()...)
	m.promote(m.standby)
	m.changeShared(m.standby)
	m.changeShared(m.primary)
	time.Sleep(m.between(10*time.Second, 5*time.Minute))
	heal()
}

// loseBoth leaves a time for which only the senders have samples.
func (m *activeSites) loseBoth() {
	first := m.sites()[m.faults.IntN(2)]
	m.crashSite(first)
	time.Sleep(m.between(time.Second, 90*time.Second))

	dark := time.Now()
	m.crashSite(first.other)
	time.Sleep(m.between(2*time.Minute, 4*time.Minute))
	returns := m.sites()[m.faults.IntN(2)]
	m.startSite(returns)
	m.holes = append(m.holes, period{dark, time.Now().Add(serviceTimeout)})
	time.Sleep(m.between(time.Second, time.Minute))
	m.startSite(returns.other)

	m.repeats += 2
}

// cutLink keeps some sites from reaching the other. That may duplicate notifications, and delays what users change.
func (m *activeSites) cutLink(muted ...*simSite) {
	heal := m.cut(muted...)
	m.changeShared(m.standby)
	m.changeShared(m.primary)
	time.Sleep(m.between(0, 2*time.Minute))
	m.flip(atMostTwice)
	m.finishBatch(m.sites()...)

	// The sites can't know that their senders have reached both.
	name := uniqueName("unshared")
	m.post(m.primary, "/api/v1/import/prometheus", name+" 1\n")
	time.Sleep(m.between(10*time.Second, 5*time.Minute))
	heal()
	m.await("the copy of "+name, serviceTimeout+2*time.Minute, func() error {
		found, err := evaluate[model.Vector](m.standby.nodes[0], fmt.Sprintf("last_over_time(%s[1h])", name), time.Now())
		if err == nil && len(found) == 0 {
			return errors.New("it is missing")
		}
		return err
	})
}

// flapLink cuts and heals the link again and again, while an alert and the silences change.
func (m *activeSites) flapLink() {
	status := m.flipFlag()
	for range 6 {
		heal := m.cut([][]*simSite{{m.primary}, {m.standby}, m.sites()}[m.faults.IntN(3)]...)
		m.changeShared(m.sites()[m.faults.IntN(2)])
		time.Sleep(m.between(time.Second, 90*time.Second))
		heal()
		time.Sleep(m.between(time.Second, 20*time.Second))
	}
	m.expectPages("Odd", atMostTwice, status)
}
