package node

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

const (
	// serviceTimeout is how long requests may keep failing while at most one member is down.
	serviceTimeout = 30 * time.Second
	// pageTimeout is how long a notification may take. After an outage, alerts keep their state for five minutes.
	pageTimeout = 7 * time.Minute
	// maxRuleLag is how old the last evaluation of a rule that is on time can be.
	maxRuleLag = 2 * monthRuleInterval
	// backlogWait is how long recording rules are deferred after the last sample of a backlog.
	backlogWait = 3 * time.Minute
	// finalizeTimeout is how long an upgrade whose day is over may remain unfinalized. A leader first runs for ten minutes.
	finalizeTimeout = 12 * time.Minute
)

// The checks of queries fail the month at once if a result is wrong. They return an error if there is no result, or only one
// with a warning, and the caller decides whether the model allows that.

// check checks all guarantees in the present state, whatever that is.
func (m *month) check() {
	for _, n := range m.nodes {
		m.await("a count of all samples from "+n.name, serviceTimeout, func() error { return m.checkCount(n, m.model.kept()) })
	}
	n := m.some(1)[0]
	m.await("all samples from "+n.name, serviceTimeout, func() error { return m.checkSamples(n, m.model.kept()) })
	m.checkAged()
	m.checkNoInventedLoss()
	m.abortIfWrong()

	m.checkPush(n)
	m.checkNotifications()
	m.awaitRecorded(n)
	m.checkBackups()
	m.abortIfWrong()
}

func (m *month) failAll(subject string, wrong []string) {
	const shown = 8
	if len(wrong) > 0 {
		m.fail("%s: %s", subject, strings.Join(head(wrong, shown), "\n\t"))
	}
}

func (p period) String() string { return fmt.Sprintf("(%d, %d]", p.from.UnixMilli(), p.to.UnixMilli()) }

// selector returns the range selector that covers the period if it is evaluated at its end.
func (p period) selector(metric string) string {
	return fmt.Sprintf("%s[%dms]", metric, p.to.UnixMilli()-p.from.UnixMilli())
}

var errWarning = errors.New("the result has a warning")

// evaluate runs an instant query. A result with warnings is returned together with errWarning.
func evaluate[T model.Vector | model.Matrix](n *simNode, expr string, at time.Time) (T, error) {
	var response struct {
		Warnings []string
		Data     struct{ Result T }
	}
	err := n.request(http.MethodGet, instantQueryPath(expr, at), "", &response)
	if err == nil && len(response.Warnings) > 0 {
		err = fmt.Errorf("%w: %q", errWarning, response.Warnings)
	}
	return response.Data.Result, err
}

// evaluateIn is evaluate, but accepts what the stranded days of a month explain.
func evaluateIn[T model.Vector | model.Matrix](m *month, n *simNode, expr string, at time.Time) (T, error) {
	var data struct{ Result T }
	err := m.read(n, "", instantQueryPath(expr, at), &data)
	return data.Result, err
}

func instantQueryPath(expr string, at time.Time) string {
	return "/api/v1/query?" + url.Values{"query": {expr}, "time": {model.Time(at.UnixMilli()).String()}}.Encode()
}

// checkSamples compares the samples of a period with those that were sent.
func (m *month) checkSamples(n *simNode, p period) error {
	began := time.Now()
	matrix, err := evaluateIn[model.Matrix](m, n, p.selector("sim"), p.to)
	if err != nil {
		return err
	}

	var wrong []string
	got := map[sampleKey]float64{}
	for _, s := range matrix {
		number, err := strconv.Atoi(string(s.Metric["i"]))
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("series %s was never sent", s.Metric))
		}
		for _, sample := range s.Values {
			key := sampleKey{number, int64(sample.Timestamp)}
			if _, twice := got[key]; twice {
				wrong = append(wrong, fmt.Sprintf("series %d has two samples at %d", number, key.t))
			}
			got[key] = float64(sample.Value)
		}
	}
	wrong = append(wrong, m.ledger.compare(got, p.from.UnixMilli()+1, p.to.UnixMilli(), began)...)
	m.failAll(fmt.Sprintf("the samples of %s from %s", p, n.name), wrong)
	return nil
}

// checkCount checks an aggregation, which is pushed down to the replicas.
func (m *month) checkCount(n *simNode, p period) error {
	began := time.Now()
	vector, err := evaluateIn[model.Vector](m, n, "sum(count_over_time("+p.selector("sim")+"))", p.to)
	if err != nil {
		return err
	}

	count := 0
	for _, sample := range vector {
		count += int(sample.Value)
	}
	if least, most := m.model.countBounds(p, began); count < least || count > most {
		m.fail("%s counts %d samples in %s, but there are %d to %d", n.name, count, p, least, most)
	}
	return nil
}

// checkExpired checks that the retention is enforced. Otherwise a cluster that never deletes would pass.
func (m *month) checkExpired() {
	// A day or a merged month is deleted once all of it has expired.
	expired := period{m.began.Add(-firstRetention - m.extraRetention), time.Now().Add(-m.model.longestRetention - oneDay)}
	if m.aged != nil {
		expired.to = startOfMonth(expired.to).Add(-time.Millisecond)
	}
	if !expired.from.Before(expired.to) {
		return
	}
	for _, n := range m.nodes {
		m.await("the retention on "+n.name, serviceTimeout, func() error {
			matrix, err := evaluateIn[model.Matrix](m, n, expired.selector(`{__name__=~"sim|aged"}`), expired.to)
			if len(matrix) > 0 {
				return fmt.Errorf("%s still has samples in %s", matrix[0].Metric, expired)
			}
			if errors.Is(err, errWarning) {
				return nil
			}
			return err
		})
	}
}

// checkPush checks that the last pushed value is still being repeated, and pushes the next, which flips the alert Odd.
func (m *month) checkPush(n *simNode) {
	const twoRepeats = 2 * time.Minute
	if m.model.pushed > 0 {
		m.await("a repeat of the pushed value", twoRepeats, func() error {
			vector, err := evaluateIn[model.Vector](m, n, fmt.Sprintf("last_over_time(pushed[%s])", twoRepeats), time.Now())
			if err == nil && (len(vector) != 1 || int(vector[0].Value) != m.model.pushed) {
				return fmt.Errorf("the result is %q, but %d was pushed", vector, m.model.pushed)
			}
			return err
		})
	}

	// A notification that came before its cause would later look right.
	m.must("before a push", m.comparePages("Odd", m.model.pages))
	m.model.pushed++
	m.model.pages = append(m.model.pages, []string{"resolved", "firing"}[m.model.pushed%2])
	m.await("a push to "+n.name, serviceTimeout, func() error {
		return n.request(http.MethodPut, "/metrics/job/month", fmt.Sprintln("pushed", m.model.pushed), nil)
	})
}

// checkNotifications checks that each change of an alert has been notified, and nothing else.
func (m *month) checkNotifications() {
	m.await("notifications", pageTimeout, func() error {
		return errors.Join(
			m.comparePages("Odd", m.model.pages),
			m.comparePages("Always", []string{"firing"}),
			m.comparePages("Silenced", nil),
			m.comparePages(noLeaderAlarm, nil),
		)
	})
}

func (m *month) comparePages(alert string, want []string) error {
	got := m.webhook.statuses(alert)
	changes := slices.Compact(slices.Clone(got))
	if !slices.Equal(changes, want) {
		return fmt.Errorf("%s has changed %d times, but its notifications are %v", alert, len(want), got)
	}
	if repeats := len(got) - len(changes); repeats > m.model.crashes {
		return fmt.Errorf("%s was repeated %d times in %d crashes", alert, repeats, m.model.crashes)
	}
	return nil
}

// awaitRecorded waits for the results of the recording rule. They may take longer only while the cluster waits for a backlog.
func (m *month) awaitRecorded(n *simNode) {
	what := "the results of rules from " + n.name
	var deferred bool
	m.await(what, serviceTimeout, func() error {
		if deferred = m.awaitsBacklog(n); deferred {
			return nil
		}
		return m.checkRecorded(n)
	})
	if deferred {
		m.await(what+" after a backlog", backlogWait+serviceTimeout, func() error { return m.checkRecorded(n) })
	}
}

// awaitsBacklog reports whether a node defers recording rules after an outage, and a client has given it reason to.
func (m *month) awaitsBacklog(n *simNode) bool {
	view, _ := n.running().node.ruling.Load().ledger.View()
	outage := view.Waiting()
	if outage == nil || outage.Resumed == 0 || outage.Partial {
		return false
	}
	return slices.ContainsFunc(m.sending.writing, func(c *orderlyClient) bool { return c.lastLate.Load() >= outage.End })
}

// checkRecorded checks that the recording rule has one right result for each timestamp at which there was a cluster.
func (m *month) checkRecorded(n *simNode) error {
	all := period{m.began, time.Now()}
	matrix, err := evaluateIn[model.Matrix](m, n, all.selector("ruled"), all.to)
	if err != nil {
		return err
	}
	if len(matrix) != 1 {
		return fmt.Errorf("the rule has recorded %d series", len(matrix))
	}

	var wrong []string
	last := m.began
	for _, sample := range matrix[0].Values {
		at := sample.Timestamp.Time()
		if int64(math.Round(float64(sample.Value)*1000)) != at.UnixMilli() {
			wrong = append(wrong, fmt.Sprintf("time() is %s", sample))
		}
		if between := (period{last, at}); at.Sub(last) != monthRuleInterval && !m.model.wasShutDown(between) {
			wrong = append(wrong, fmt.Sprintf("the evaluation at %.3f comes %s after the one before", at.Sub(m.began).Seconds(), at.Sub(last)))
		}
		last = at
	}
	m.failAll("the recording rule on "+n.name, wrong)

	if lag := time.Since(last); lag > maxRuleLag {
		return fmt.Errorf("the last one is %s old", lag)
	}
	return nil
}

// checkUpgradeStatus checks that each node says whether the operator can still go back.
func (m *month) checkUpgradeStatus() {
	phase := m.step.after.phase
	if phase != onTrial && phase != upgradeFinal {
		return
	}
	for _, n := range m.nodes {
		m.await("the status of the upgrade on "+n.name, finalizeTimeout, func() error {
			var response struct {
				Data struct {
					Upgrade struct{ Finalized bool }
				}
			}
			err := n.request(http.MethodGet, "/api/v1/cluster/status", "", &response)
			if got := response.Data.Upgrade; err == nil && got.Finalized != (phase == upgradeFinal) {
				return fmt.Errorf("it is %+v, but the upgrade is %s", got, phase)
			}
			return err
		})
	}
}
