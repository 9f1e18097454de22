package node

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/standby"
)

const (
	primaryDownAlert    = "BarographPrimaryDown"
	primaryDownDeadline = 3 * time.Minute
	// convergenceTimeout is how long the sites may differ after their merge. It is far shorter than the time after which a standby
	// compares its samples anyway.
	convergenceTimeout = 5 * time.Minute
	shownDifferences   = 12
)

func endsFiring(statuses []string) bool {
	return len(statuses) > 0 && statuses[len(statuses)-1] == "firing"
}

// allTime returns the period that has all samples so far.
func (m *twoSites) allTime() period { return period{m.began.Add(-maxLateness - oneDay), time.Now()} }

// elapsed returns a timestamp as the history shows it.
func (m *twoSites) elapsed(t model.Time) float64 { return t.Time().Sub(m.began).Seconds() }

// awaitStandby waits until all nodes of a site run as those of a standby.
func (m *twoSites) awaitStandby(s *simSite) {
	m.await(s.name+" to be a standby", procedureTimeout, s.checkStandby)
}

func (s *simSite) checkStandby() error {
	for _, n := range s.nodes {
		if p := n.running(); p == nil || !p.node.Ready() || !p.node.duties.Mirrors {
			return fmt.Errorf("%s does not run as a standby", n.name)
		}
	}
	if s.has(func(state standby.Site) bool { return state.Phase != "" }) {
		return fmt.Errorf("%s is still switching", s.name)
	}
	return nil
}

// awaitRoles waits until the roles have settled.
func (m *twoSites) awaitRoles() {
	// A cluster that has just started remembers a switch only when it has elected a leader.
	const overAnElection = 10 * time.Second
	m.await("one primary", procedureTimeout, func() error {
		if err := m.checkRoles(); err != nil {
			return err
		}
		time.Sleep(overAnElection)
		return m.checkRoles()
	})
	m.note("%s is the only primary", m.primary.name)
}

// checkRoles finds the primary, and checks that the other site is its standby with nothing left to merge.
func (m *twoSites) checkRoles() error {
	up := primaries(m.nodes)
	if slices.Equal(up, m.standby.nodes) {
		m.primary, m.standby = m.standby, m.primary
	}
	if !slices.Equal(up, m.primary.nodes) {
		return fmt.Errorf("the primaries are [%s]", names(up))
	}

	merging := func(s standby.Site) bool { return s.Resigned != 0 || s.Diverged || s.Outstanding }
	err := m.standby.checkStandby()
	if m.primary.has(merging) || m.standby.has(merging) {
		err = errors.Join(err, errors.New("the merge has not ended"))
	}
	for _, n := range m.nodes {
		err = errors.Join(err, n.request(http.MethodGet, wholeProbe, "", nil))
	}
	return err
}

// checkSites checks all guarantees once both sites run and reach each other.
func (m *twoSites) checkSites() {
	m.awaitRoles()
	first, second := m.primary.nodes[m.faults.IntN(len(m.primary.nodes))], m.standby.nodes[m.faults.IntN(len(m.standby.nodes))]
	m.await("all samples on the primary", serviceTimeout, func() error { return m.checkSamples(first, m.allTime()) })
	m.abortIfWrong()

	m.deleteSurvivingGroups()

	// Outdated repeats and results would appear only after the merge.
	settled := time.Now().Add(sitePushInterval)
	time.Sleep(3 * sitePushInterval)
	all := m.allTime()
	m.await("the rules", procedureTimeout, func() error {
		vector, err := evaluate[model.Vector](first, fmt.Sprint("ruled > ", all.to.Unix()), time.Now())
		if err == nil && len(vector) == 0 {
			return errors.New("they are behind")
		}
		return err
	})
	m.await("the standby", convergenceTimeout, func() error {
		time.Sleep(m.every + 5*time.Second)
		return errors.Join(m.compareObjects(first, all), m.compareObjects(second, all), m.compareSites(first, second, all))
	})
	m.objects.replicated = len(m.objects.names)
	m.must("the pushed groups", m.compareJobs(first, "object_pushed", period{settled, all.to}))

	m.checkCounter(first, all)
	m.checkSpacing(first, `steady{i="2"}`, all, spacing{scrapeInterval, 0, m.clients.pauses})
	m.checkSpacing(first, `paired{i="2"}`, all, spacing{scrapeInterval, scrapeInterval, m.clients.pauses})
	m.checkSpacing(first, "ruled", all, spacing{monthRuleInterval, monthRuleInterval, m.model.shutdowns})
	m.checkPages()
	m.abortIfWrong()
}

func (m *twoSites) checkPages() {
	m.checkNotifications()
	m.must("notifications", errors.Join(
		m.comparePages("Flowing", []string{"firing"}),
		m.comparePages("Missing", nil),
		m.comparePages("Reset", nil),
	))
	if pages := m.webhook.statuses(primaryDownAlert); endsFiring(pages) {
		m.fail("%s has not been resolved: %v", primaryDownAlert, pages)
	}
}

var uncopiedWarning = regexp.MustCompile(`yet to copy the other site's samples between (\S+) and (\S+)$`)

// readPeriod returns the samples of a period. Late batches for it keep arriving after its end, and a standby rightly warns until it
// has them. Any other warning is an error.
func (m *twoSites) readPeriod(n *simNode, selector string, p period) (model.Matrix, error) {
	var response struct {
		Warnings []string
		Data     struct{ Result model.Matrix }
	}
	if err := n.request(http.MethodGet, instantQueryPath(p.selector(selector), p.to), "", &response); err != nil {
		return nil, err
	}

	unexplained := slices.DeleteFunc(response.Warnings, func(warning string) bool {
		times := uncopiedWarning.FindStringSubmatch(warning)
		if times == nil {
			return false
		}
		from, fromErr := time.Parse(time.RFC3339, times[1])
		to, toErr := time.Parse(time.RFC3339, times[2])
		return fromErr == nil && toErr == nil && m.ledger.hasChangedSince(period{from, to.Add(time.Second)}, p.to)
	})
	if len(unexplained) > 0 {
		return response.Data.Result, fmt.Errorf("%w: %q", errWarning, unexplained)
	}
	return response.Data.Result, nil
}

// compareSites checks that two nodes have the same samples in a period. The late batches of the last poll are left out.
func (m *twoSites) compareSites(primary, follower *simNode, p period) error {
	type sample struct {
		series string
		model.SamplePair
	}
	only := map[sample]*simNode{}
	for _, n := range []*simNode{primary, follower} {
		matrix, err := m.readPeriod(n, `{__name__=~".+"}`, p)
		if err != nil {
			return err
		}

		batches := map[sampleKey]float64{}
		for _, s := range matrix {
			name := s.Metric.String()
			number, _ := strconv.Atoi(string(s.Metric["i"]))
			for _, pair := range s.Values {
				switch key := (sample{name, pair}); {
				case s.Metric[model.MetricNameLabel] == "sim":
					batches[sampleKey{number, int64(pair.Timestamp)}] = float64(pair.Value)
				case only[key] == nil:
					only[key] = n
				default:
					delete(only, key)
				}
			}
		}
		if wrong := m.ledger.compare(batches, p.from.UnixMilli()+1, p.to.UnixMilli(), p.to); len(wrong) > 0 {
			return fmt.Errorf("on %s, %s", n.name, strings.Join(head(wrong, shownDifferences), "\n\t"))
		}
	}

	var wrong []string
	for s, n := range only {
		wrong = append(wrong, fmt.Sprintf("%s at %.3f is %v only on %s", s.series, m.elapsed(s.Timestamp), s.Value, n.name))
	}
	if len(wrong) == 0 {
		return nil
	}
	slices.Sort(wrong)
	return errors.New(strings.Join(head(wrong, shownDifferences), "\n\t"))
}

// samplesOf returns the samples of one series.
func (m *twoSites) samplesOf(n *simNode, selector string, p period) []model.SamplePair {
	matrix, err := evaluate[model.Matrix](n, p.selector(selector), p.to)
	if err == nil && len(matrix) != 1 {
		err = fmt.Errorf("there are %d series", len(matrix))
	}
	m.must(selector, err)
	return matrix[0].Values
}

// checkCounter checks that the pushed counter has each acknowledged value, and no reset.
func (m *twoSites) checkCounter(n *simNode, p period) {
	var wrong []string
	stored, highest := map[int64]bool{}, model.SampleValue(0)
	for _, s := range m.samplesOf(n, "records_total", p) {
		if s.Value < highest {
			wrong = append(wrong, fmt.Sprintf("it falls from %v to %v at %.3f", highest, s.Value, m.elapsed(s.Timestamp)))
		}
		stored[int64(s.Value)] = true
		highest = max(highest, s.Value)
	}

	m.clients.mu.Lock()
	defer m.clients.mu.Unlock()
	for value, acknowledged := range m.clients.mu.pushes {
		if acknowledged.Before(p.to) && !stored[value] {
			wrong = append(wrong, fmt.Sprintf("the push of %d is missing", value))
		}
	}
	m.failAll("the counter on "+n.name, wrong)
}

// spacing describes a series with regular samples.
type spacing struct {
	interval time.Duration
	// seam is how much longer the interval may be where the samples of one source end, and those of another begin.
	seam   time.Duration
	pauses []period
}

// checkSpacing checks that a series has no gap, and for no period the samples of two sources.
func (m *twoSites) checkSpacing(n *simNode, selector string, p period, want spacing) {
	var wrong []string
	samples := m.samplesOf(n, selector, p)
	for i := 1; i < len(samples); i++ {
		from, to := samples[i-1].Timestamp, samples[i].Timestamp
		paused := slices.ContainsFunc(want.pauses, func(p period) bool {
			return from.Time().After(p.from.Add(-2*want.interval)) && to.Time().Before(p.to.Add(2*want.interval))
		})
		if to.Sub(from) > want.interval+want.seam && !paused {
			wrong = append(wrong, fmt.Sprintf("there is no sample from %.3f to %.3f", m.elapsed(from), m.elapsed(to)))
		}

		// Each seam may shorten an interval, and two quick switches make up to four seams.
		const run = 6
		if i >= run && to.Sub(samples[i-run].Timestamp) <= run/2*want.interval {
			var times []float64
			for _, s := range samples[i-run : i+1] {
				times = append(times, m.elapsed(s.Timestamp))
			}
			wrong = append(wrong, fmt.Sprintf("there are twice the samples at %.3f", times))
		}
	}
	m.failAll(selector+" on "+n.name, wrong)
}
