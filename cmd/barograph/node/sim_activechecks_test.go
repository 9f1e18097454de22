package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// These say how often a change of an alert may be notified.
const exactlyOnce, atMostTwice = 1, 2

// flipFlag makes the alert Odd fire or resolve at both sites, and returns the status of its notification.
func (m *activeSites) flipFlag() string {
	return []string{"resolved", "firing"}[m.load.target.flag.Add(1)%2]
}

func (m *activeSites) flip(most int) { m.expectPages("Odd", most, m.flipFlag()) }

// expectPages waits for the next notification of an alert, and then until the other site would have sent it too.
func (m *activeSites) expectPages(alert string, most int, status string) {
	delay := max(m.timing.wait, m.timing.interval) + takeoverDeadline
	m.await(fmt.Sprintf("%s to be %s", alert, status), delay+pageTimeout, func() error {
		if pages := m.newPages(alert); !slices.Contains(pages, status) {
			return fmt.Errorf("its new notifications are %v", pages)
		}
		return nil
	})
	time.Sleep(delay)

	pages := m.newPages(alert)
	m.seen[alert] += len(pages)
	if len(pages) > most || slices.ContainsFunc(pages, func(s string) bool { return s != status }) {
		m.fail("%s has become %s, but its new notifications are %v", alert, status, pages)
	}
	delete(m.outstanding, alert)
	if len(pages) < most {
		m.outstanding[alert] = status
	}
}

// newPages returns the notifications of an alert that have not been checked, without the duplicate that may be outstanding.
func (m *activeSites) newPages(alert string) []string {
	pages := m.webhook.statuses(alert)[m.seen[alert]:]
	if len(pages) > 0 && pages[0] == m.outstanding[alert] {
		delete(m.outstanding, alert)
		m.seen[alert]++
		return pages[1:]
	}
	return pages
}

// checkPair checks all guarantees once both sites run and reach each other.
func (m *activeSites) checkPair() {
	m.awaitPair()

	// Outdated repeats and results would appear only after the fill.
	time.Sleep(3 * sitePushInterval)
	all := period{m.load.started.Add(time.Minute), time.Now().Add(-sitePushInterval)}
	for _, s := range m.sites() {
		n := s.nodes[m.faults.IntN(len(s.nodes))]
		m.await("the objects of "+s.name, serviceTimeout, func() error { return m.compareShared(n) })
		m.checkSeries(n, all)
	}
	m.objects.replicated = len(m.objects.names)

	m.checkQuiet()
	m.abortIfWrong()
}

// compareShared checks that a node has exactly the rule groups, silences and series that it should.
func (m *activeSites) compareShared(n *simNode) error {
	groups, groupsErr := objectGroups(n)
	silences, silencesErr := activeSilences(n)
	return errors.Join(
		groupsErr, (&siteObjects{names: m.groups}).compare("rule groups of "+n.name, groups),
		silencesErr, m.objects.compare("silences of "+n.name, slices.Collect(maps.Keys(silences))),
		m.compareJobs(n, "object_stored", m.allTime()),
	)
}

// checkSeries checks that the series of a node have no hole, no false reset, and not the samples of both sites.
func (m *activeSites) checkSeries(n *simNode, p period) {
	m.checkSpacing(n, `steady{i="2"}`, p, spacing{interval: scrapeInterval})
	m.checkSpacing(n, `paired{i="2"}`, p, spacing{interval: scrapeInterval, seam: scrapeInterval})
	m.checkSpacing(n, "scraped_total", p, spacing{interval: scrapeInterval, pauses: m.holes})
	m.checkSpacing(n, "ruled", p, spacing{interval: monthRuleInterval, seam: monthRuleInterval, pauses: m.holes})
	m.checkSpacing(n, "records_total", p, spacing{interval: pushPeriod, seam: 2 * sitePushInterval, pauses: m.holes})
	m.checkSpacing(n, "batch_done", p, spacing{interval: sitePushInterval, seam: 2 * sitePushInterval, pauses: m.holes})

	whole := fmt.Sprintf("[%dms]", p.to.Sub(p.from).Milliseconds())
	for expr, want := range map[string]float64{
		"resets(records_total" + whole + ")": 0,
		"resets(batch_done" + whole + ")":    0,
		"resets(scraped_total" + whole + ")": 0,
		"batch_done":                         float64(m.load.batches),
		"max_over_time(inputs" + whole + ")": 2,
	} {
		if got := m.valuesOf(n, expr, time.Now()); !slices.Equal(got, []float64{want}) {
			m.fail("%s is %v on %s instead of %v", expr, got, n.name, want)
		}
	}

	// A rule that was evaluated before the fill would have missed the scraped series.
	for _, s := range m.samplesOf(n, "inputs", p) {
		dark := slices.ContainsFunc(slices.Concat(m.holes, m.blind), func(h period) bool { return s.Timestamp.Time().After(h.from) && s.Timestamp.Time().Before(h.to) })
		if s.Value != 2 && !dark {
			m.fail("inputs is %v at %.3f on %s", s.Value, m.elapsed(s.Timestamp), n.name)
		}
	}

	// So would one with a range that reaches into the hole. Where the sites' samples meet, one may be missing.
	const window = 2 * time.Minute
	for _, s := range m.samplesOf(n, "scrapes", period{p.from.Add(window), p.to.Add(window)}) {
		at := s.Timestamp.Time()
		inWindow := func(gap period) bool { return at.After(gap.from) && at.Before(gap.to.Add(window)) }
		if !slices.ContainsFunc(slices.Concat(m.holes, m.restarts, m.blind), inWindow) && int(s.Value) < int(window/scrapeInterval)-2 {
			m.fail("scrapes is %v at %.3f on %s", s.Value, m.elapsed(s.Timestamp), n.name)
		}
	}

	if !m.endedAt.IsZero() {
		expr := fmt.Sprintf("count_over_time(ended_job[%dms])", time.Since(m.endedAt).Milliseconds())
		if got := m.valuesOf(n, expr, time.Now()); len(got) > 0 {
			m.fail("%s has %v samples of a group after its deletion", n.name, got)
		}
	}
}

func (m *activeSites) valuesOf(n *simNode, expr string, at time.Time) (values []float64) {
	vector, err := evaluate[model.Vector](n, expr, at)
	m.must(expr, err)
	for _, s := range vector {
		values = append(values, float64(s.Value))
	}
	return values
}

// checkQuiet checks that nothing was notified but what the steps have expected, and that no problem of the sites is left.
func (m *activeSites) checkQuiet() {
	for _, alert := range []string{"Odd", "OneSided", "JobFailed", "Silenced", "Missing", "Reset", "BarographNoLeader"} {
		if pages := m.newPages(alert); len(pages) > 0 {
			m.fail("%s has not changed, but has the notifications %v", alert, pages)
		}
	}
	if pages := m.webhook.statuses("Always"); slices.Contains(pages, "resolved") || len(pages) > 1+m.repeats {
		m.fail("Always has the notifications %v after %d outages", pages, m.repeats)
	}

	for _, n := range m.nodes {
		m.await("the problems of "+n.name, 2*time.Minute, func() error {
			text := m.problemsOf(n)
			for id := range strings.FieldsSeq("primary-down secondary-down no-primary two-primaries sites-differ site-lacks-series site-unshared") {
				if strings.Contains(text, `"`+id+`"`) {
					return errors.New(text)
				}
			}
			return nil
		})
	}
}
