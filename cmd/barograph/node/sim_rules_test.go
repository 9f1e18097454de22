package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
)

// simRules run in each simulation. Each timestamp has one true outcome, whoever evaluates it and when:
//
//	ruled        its time
//	ruled:count  one more than at the timestamp before, which breaks where one is missing or its answer had a hole
//	ruled:gap    0, since the rule before it has been written
//	Always       fires from the third timestamp on, by what was written before it, which may lie on other nodes
//	Wave         is found for half of a minute, and fires when it was for a while
//
// While no node could take samples alerts are not evaluated, and all else is made up for, since senders have kept samples.
const simRules = `
groups:
- name: sim
  interval: 2s
  rules:
  - {record: ruled, expr: time()}
  - {record: "ruled:count", expr: (ruled:count offset 2s) + 1 or vector(0)}
  - {record: "ruled:gap", expr: ruled - time()}
  - {alert: Always, expr: ruled > 0, for: 4s}
  - {alert: Wave, expr: vector(time()) % 60 < 30, for: 6s}
`

const (
	simRuleInterval = 2000 // ms
	simSenders      = 4
	waveLength      = 60_000
	waveFound       = 30_000
	waveFor         = 6000
	alwaysFor       = 4000
	// simArrives is how long after its timestamp an evaluation begins.
	simArrives = 8 * time.Second
	// caughtUpTime is how long rules may take until they are on time again.
	caughtUpTime = 2 * time.Minute
	// backlogTime is how long rules may wait for a backlog once the cluster is at rest.
	backlogTime = 4 * time.Minute
)

// simAlertmanager hears of alerts. No fault cuts it off, but the nodes may be late.
type simAlertmanager struct {
	server http.Server
	served sync.WaitGroup // and the senders
	silent context.CancelFunc

	mu struct {
		sync.Mutex
		heard []simNotice
	}
}

type simNotice struct {
	Labels           map[string]string
	StartsAt, EndsAt time.Time
	arrived          time.Time
	from             string
	resolved         bool
}

func (n simNotice) String() string {
	return fmt.Sprintf("%s from %d to %d by %s, resolved: %t", n.Labels["alertname"], n.StartsAt.UnixMilli(), n.EndsAt.UnixMilli(), n.from, n.resolved)
}

// addRules has the nodes, of which none has started, evaluate simRules.
func (m *simulation) addRules() *simAlertmanager {
	a, host := &simAlertmanager{}, m.net.Host("alertmanager")
	l, err := host.Listen(context.Background(), ":9093")
	require.NoError(m.t, err)
	a.server.Handler = http.HandlerFunc(a.hear)
	a.served.Go(func() { _ = a.server.Serve(l) }) // It ends by being closed.
	file := m.nodes[0].cfg.ConfigFile
	for name, text := range map[string]string{
		filepath.Base(file): fmt.Sprintf(`
rule_files: ['*.rules']
alerting: {alertmanagers: [{static_configs: [{targets: [%q]}]}]}
barograph: {self_scrape: {enabled: false}}
`, net.JoinHostPort(host.IP().String(), "9093")),
		"sim.rules": simRules,
	} {
		require.NoError(m.t, os.WriteFile(filepath.Join(filepath.Dir(file), name), []byte(text), 0o600))
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.silent = cancel
	nodes := m.nodes // The simulation begins with some of them, and sets m.nodes for that.
	for i := range simSenders {
		a.served.Go(func() { keepSending(ctx, nodes, i) })
	}
	return a
}

// keepSending sends a sample a second, as what it has kept, until ctx ends. Each sender has a series, which lies on other nodes.
func keepSending(ctx context.Context, nodes []*simNode, sender int) {
	var kept strings.Builder
	for turn := sender; pause(ctx, time.Second); turn++ {
		fmt.Fprintf(&kept, "kept{sender=\"%d\"} 1 %d\n", sender, time.Now().UnixMilli())
		n := nodes[turn%len(nodes)]
		p := n.running()
		if p == nil {
			continue
		}
		limit, cancel := context.WithTimeout(ctx, 5*time.Second)
		w := p.do(limit, http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(kept.String()))
		cancel()
		if w.Code == http.StatusOK && n.runs(p) {
			kept.Reset()
		}
	}
}

func (a *simAlertmanager) hear(w http.ResponseWriter, r *http.Request) {
	var all []simNotice
	if err := json.NewDecoder(r.Body).Decode(&all); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range all {
		n.from, n.resolved = host, !n.EndsAt.After(time.Now())
		n.arrived = time.Now()
		a.mu.heard = append(a.mu.heard, n)
	}
}

func (a *simAlertmanager) close() {
	a.silent()
	_ = a.server.Close()
	a.served.Wait()
}

// verifyRules waits until rules are evaluated on time, and holds all that came of them, on each node, and what was
// told, against what had to.
func (m *simulation) verifyRules(a *simAlertmanager) {
	var times []int64
	var evaluate []string
	m.awaitBacklog()
	for _, n := range m.nodes {
		times = m.ruledTimes(n)
		if w := n.running().do(context.Background(), http.MethodGet, "/metrics", nil); strings.Contains(w.Body.String(), "\nbarograph_rule_group_iterations_total{") {
			evaluate = append(evaluate, n.name)
		}
		for i, at := range times {
			if i > 0 && at-times[i-1] != simRuleInterval {
				m.fail("%s: after the timestamp %d of rules comes %d", n.name, times[i-1], at)
			}
		}
		if len(times) < 30-int(simArrives.Milliseconds()/simRuleInterval) {
			m.fail("%s: rules have %d timestamps", n.name, len(times))
			return
		}
		m.verifyRuled(n, times)
	}
	if len(evaluate) != 1 { // Who has lost the group shows it no more.
		m.fail("%v evaluate the group", evaluate)
	}
	a.mu.Lock()
	heard := slices.Clone(a.mu.heard)
	a.mu.Unlock()
	m.note("rules have %d timestamps, and %d alerts were told", len(times), len(heard))
	m.verifyTold(times, heard)
}

// awaitBacklog waits until the rules no longer expect senders to catch up after an outage, which takes some minutes even if they have.
func (m *simulation) awaitBacklog() {
	for end := time.Now().Add(backlogTime); time.Now().Before(end); time.Sleep(time.Second) {
		view, _ := m.nodes[0].running().node.ruling.Load().ledger.View()
		if o := view.Waiting(); o == nil || o.Resumed == 0 {
			return
		}
	}
	m.fail("rules still wait for a backlog after %s", backlogTime)
}

// ruleProgress has the last timestamp of simRules that had been committed at a time.
type ruleProgress struct{ time, committed int64 }

// recordRuleProgress is called before a crash.
func (m *simulation) recordRuleProgress() {
	var committed int64
	if len(m.atCrashes) > 0 { // A node that has just started may know less.
		committed = m.atCrashes[len(m.atCrashes)-1].committed
	}
	for _, n := range m.nodes {
		p := n.running()
		if p == nil || p.node.ruling.Load() == nil {
			continue
		}
		view, _ := p.node.ruling.Load().ledger.View()
		for _, g := range view.Groups {
			if g.Key.Name == "sim" {
				committed = max(committed, g.At)
			}
		}
	}

	if committed != 0 {
		m.note("rules are evaluated up to %d", committed)
		m.atCrashes = append(m.atCrashes, ruleProgress{time.Now().UnixMilli(), committed})
	}
}

// firstSkipped returns the time from which an outage may leave out the evaluations of alerts. That includes those which an
// earlier fault had held up until the nodes crashed.
func (m *simulation) firstSkipped(o ledger.Outage) int64 {
	onTime := o.Begin - simArrives.Milliseconds() - simRuleInterval
	for _, p := range slices.Backward(m.atCrashes) {
		if o.Begin <= p.time && p.time <= o.End {
			return min(onTime, p.committed+simRuleInterval)
		}
	}
	return onTime
}

// blind are the times in which alerts may be others than rules alone say: of each outage, and the waves that it touches.
func (m *simulation) blind(at int64) bool {
	for _, n := range m.nodes {
		view, _ := n.running().node.ruling.Load().ledger.View()
		for _, o := range view.Outages {
			from, to := m.firstSkipped(o), o.End+simRuleInterval
			if o.End-o.Begin > time.Minute.Milliseconds() { // Alerts are held.
				to += (5 * time.Minute).Milliseconds()
			}
			if o.Resumed != 0 { // No alert resolves while senders may be behind. The tests of backlogs check that time.
				to = max(to, o.Over+simRuleInterval)
			}
			if at >= from-from%waveLength && at < to-to%waveLength+waveLength {
				return true
			}
		}
	}
	return false
}

// alwaysSince is the first timestamp at which alerts were evaluated: the first one, unless an outage began before any was, since
// samples had not come for it or there was no quorum. After an outage alerts are not evaluated for the time before it.
func (m *simulation) alwaysSince(times []int64) int64 {
	n := m.nodes[0]
	view, _ := n.running().node.ruling.Load().ledger.View()
	if len(view.Outages) == 0 {
		return times[0]
	}
	active := m.ruled(n, `ALERTS_FOR_STATE{alertname="Always"}`)
	since := activeSince(times, active, view.Outages)
	for _, o := range view.Outages {
		// The recording rule that the alert reads waits for a backlog, so the alert may begin at any time until that is over.
		if o.Resumed != 0 && since > o.Begin && len(active) > 0 {
			began := int64(active[slices.Max(slices.Collect(maps.Keys(active)))])*1000 + since%1000
			return min(max(began, since), max(since, o.Over+simRuleInterval))
		}
	}
	return since
}

// activeSince is alwaysSince, given the samples of ALERTS_FOR_STATE. An evaluation writes its samples before it is committed, so
// only a second one proves that the first counts. After a single one the alert may continue, or begin anew. That one may have been
// under way before the outage was known, and so have a timestamp within it.
func activeSince(times []int64, active map[int64]float64, outages []ledger.Outage) int64 {
	since, evaluated := times[0], slices.Sorted(maps.Keys(active))
	for _, o := range outages {
		from, _ := slices.BinarySearch(evaluated, since)
		to, _ := slices.BinarySearch(evaluated, o.End+1)
		committed := to-from > 1 && evaluated[from] < o.Begin || to-from == 1 && active[evaluated[len(evaluated)-1]] == float64(since/1000)
		if i := slices.IndexFunc(times, func(at int64) bool { return at > o.End }); i >= 0 && !committed {
			since = max(since, times[i])
		}
	}
	return since
}

func TestActiveSince(t *testing.T) {
	times := []int64{2000, 4000, 20_000, 22_000, 40_000}
	one := []ledger.Outage{{Begin: 10_000, End: 19_000}}
	early := []ledger.Outage{{Begin: 1000, End: 19_000}}
	two := []ledger.Outage{one[0], {Begin: 30_000, End: 39_000}}
	for name, c := range map[string]struct {
		active  map[int64]float64
		outages []ledger.Outage
		want    int64
	}{
		"not evaluated before":   {map[int64]float64{20_000: 20}, one, 20_000},
		"committed":              {map[int64]float64{2000: 2, 20_000: 2}, one, 2000},
		"not committed":          {map[int64]float64{2000: 2, 20_000: 20}, one, 20_000},
		"committed and lost":     {map[int64]float64{2000: 2, 4000: 2, 20_000: 20}, one, 2000},
		"under way":              {map[int64]float64{2000: 2, 20_000: 2}, early, 2000},
		"evaluated in an outage": {map[int64]float64{2000: 2, 4000: 2, 20_000: 2}, early, 20_000},
		"twice not committed":    {map[int64]float64{2000: 2, 20_000: 20, 40_000: 40}, two, 40_000},
		"lost at another outage": {map[int64]float64{2000: 2, 20_000: 20, 22_000: 20, 40_000: 40}, two, 20_000},
	} {
		require.Equal(t, c.want, activeSince(times, c.active, c.outages), name)
	}
}

// ruledTimes are the timestamps that were evaluated, once these are on time.
func (m *simulation) ruledTimes(n *simNode) (times []int64) {
	for end := time.Now().Add(caughtUpTime); ; time.Sleep(time.Second) {
		times = slices.Sorted(maps.Keys(m.ruled(n, "ruled")))
		if len(times) > 0 && time.Since(time.UnixMilli(times[len(times)-1])) < 2*simRuleInterval*time.Millisecond+simArrives {
			return times
		}
		if time.Now().After(end) {
			m.fail("%s: rules are not on time after %s", n.name, caughtUpTime)
			return times
		}
	}
}

// ruled reads a series that rules have written, from the beginning.
func (m *simulation) ruled(n *simNode, selector string) map[int64]float64 {
	q := fmt.Sprintf("%s[%dms]", selector, time.Since(m.began).Milliseconds())
	w := n.running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(q), nil)
	if w.Code != http.StatusOK {
		m.fail("%s answers %d %s", n.name, w.Code, w.Body)
		return nil
	}
	return samplesOf(m.t, w.Body.String())
}

// verifyRuled looks at all but the last of the timestamps, which may be under way.
func (m *simulation) verifyRuled(n *simNode, times []int64) {
	first, always := times[0], m.alwaysSince(times)
	for _, s := range []struct {
		selector string
		want     func(at int64) (value float64, there bool)
	}{
		{"ruled", func(at int64) (float64, bool) { return float64(at) / 1000, true }},
		{"ruled:count", func(at int64) (float64, bool) { return float64((at - first) / simRuleInterval), true }},
		{"ruled:gap", func(int64) (float64, bool) { return 0, true }},
		{`ALERTS{alertname="Always",alertstate="firing"}`, func(at int64) (float64, bool) { return 1, at-always >= alwaysFor }},
		{`ALERTS_FOR_STATE{alertname="Always"}`, func(at int64) (float64, bool) { return float64(always / 1000), at >= always }},
		{`ALERTS{alertname="Wave",alertstate="pending"}`, func(at int64) (float64, bool) {
			since, found := waveSince(at, first)
			return 1, found && at-since < waveFor
		}},
		{`ALERTS{alertname="Wave",alertstate="firing"}`, func(at int64) (float64, bool) {
			since, found := waveSince(at, first)
			return 1, found && at-since >= waveFor
		}},
	} {
		got := m.ruled(n, s.selector)
		var wrong []string
		for _, at := range times[:len(times)-1] {
			v, there := got[at]
			if strings.HasPrefix(s.selector, "ALERTS") && m.blind(at) {
				delete(got, at)
				continue
			}
			if want, wanted := s.want(at); there != wanted || there && v != want {
				wrong = append(wrong, fmt.Sprintf("at %d there is %v (%t), and it had to be %v (%t)", at, v, there, want, wanted))
			}
			delete(got, at)
		}
		delete(got, times[len(times)-1])
		for at := range got {
			if at < times[len(times)-1] {
				wrong = append(wrong, fmt.Sprintf("there is something at %d", at))
			}
		}
		if len(wrong) > 0 {
			m.fail("%s: %s: %v", n.name, s.selector, head(wrong, 8))
		}
	}
}

// waveSince is the first timestamp at which Wave was found, of those without a break until this one.
func waveSince(at, first int64) (since int64, found bool) {
	into := at % waveLength
	return max(first, at-into/simRuleInterval*simRuleInterval), into < waveFound
}

// verifyTold holds notices against the only ones that are true, and sees that none is missing.
func (m *simulation) verifyTold(times []int64, heard []simNotice) {
	first, last, always := times[0], times[len(times)-1], m.alwaysSince(times)
	fired, resolved := map[int64]bool{}, map[int64]bool{}
	for _, n := range heard {
		starts, ends := n.StartsAt.UnixMilli(), n.EndsAt.UnixMilli()
		if m.blind(starts) || n.resolved && m.blind(ends) {
			continue
		}
		if n.Labels["alertname"] == "Always" {
			if n.resolved || starts != always+alwaysFor {
				m.fail("it fires from %d on: %s", always+alwaysFor, n)
			}
			continue
		}
		since, found := waveSince(starts, first)
		if !found || starts-since != waveFor {
			m.fail("it did not begin to fire then: %s", n)
		}
		if fired[starts] = true; n.resolved {
			resolved[starts] = true
			if _, found := waveSince(ends, first); found || ends-since > waveFound+simRuleInterval || ends < starts {
				m.fail("it was not resolved then: %s", n)
			}
		}
	}
	// What came of the last timestamps may be on its way.
	for _, at := range times[:len(times)-3] {
		since, found := waveSince(at, first)
		if !found || at-since != waveFor || m.blind(at) {
			continue
		}
		if !fired[at] {
			m.fail("nobody was told that Wave fires since %d", at)
		}
		if end := at - at%waveLength + waveFound + simRuleInterval; end < last-3*simRuleInterval && !resolved[at] {
			m.fail("nobody was told that Wave, which fired from %d on, was resolved by %d", at, end)
		}
	}
}
