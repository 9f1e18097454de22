package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	// Errors must fire throughout, and Gone never. Each step raises a Page with a note of its own.
	pagerRules = `
groups:
- {name: errors, interval: 5s, rules: [{alert: Errors, expr: 'rate(errors_total[30s]) > 0'}]}
- {name: gone, interval: 5s, rules: [{alert: Gone, expr: 'absent_over_time(errors_total[30s]) and on () count(last_over_time(errors_total[1h]))'}]}
- {name: page, interval: 5s, rules: [{alert: Page, expr: 'page > 0'}]}
`
	noUsers             = "access: {enabled: false}"
	pagerScrapeInterval = 5 * time.Second
	// newPageTimeout covers the wait for late samples, an interval, a retry and the notification.
	newPageTimeout = 25 * time.Second
)

// TestPager has six nodes lose their rule files, their write quorum and their writes. No alert may end or fire falsely, and new
// ones must be delivered meanwhile.
func TestPager(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		simulate(t, "TestPager", 2, simLimit)
		return
	}
	bubble.Test(t, func(t *testing.T) {
		seed := *simSeed
		fleet := newFleet(t, seed, shape{nodes: 6, factor: 3, zones: seed%2 == 0})
		m := &pagerSimulation{simulation: &simulation{fleet: fleet, seed: seed, ledger: newBooks(), faults: rand.New(rand.NewPCG(seed, 0))}}
		m.run()
	})
}

type pagerSimulation struct {
	*simulation
	webhook *simWebhook
	// entry is the node to which the sender writes, and delivered the timestamp that it has reached.
	entry     *simNode
	delivered atomic.Int64
}

func (m *pagerSimulation) run() {
	defer m.report()
	defer m.end()
	m.webhook = m.newWebhook()
	defer m.webhook.close()
	m.webhook.configure(m.nodes...)
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = monthShards
		n.cfg.ConfigFile = filepath.Join(m.t.TempDir(), "barograph.yml")
		m.deploy(n, pagerRules, noUsers)
	}
	m.startAll(m.nodes)
	require.True(m.t, m.settle("the first start"))

	ctx, stop := context.WithCancel(context.Background())
	var sender sync.WaitGroup
	defer sender.Wait()
	defer stop()
	m.entry = m.nodes[m.faults.IntN(len(m.nodes))]
	speed := 1.5 + 2*m.faults.Float64()
	sender.Go(func() { m.sendInOrder(ctx, speed) })
	require.True(m.t, m.eventually(time.Minute, func() bool { return len(m.webhook.statuses("Errors")) > 0 }))

	steps := []func(){m.loseRuleFiles, m.loseWriteQuorum, m.cutOffOneNode, m.exceedUsersLimit}
	for _, i := range m.faults.Perm(len(steps)) {
		steps[i]()
		require.True(m.t, m.settle("a step"))
		require.NotContains(m.t, m.webhook.statuses("Errors"), "resolved")
		require.Empty(m.t, m.webhook.statuses("Gone"))
	}
}

// deploy writes the files of a node. With empty rules it has no rule file.
func (m *pagerSimulation) deploy(n *simNode, rules, keys string) {
	config := "rule_files: ['*.rules']\nbarograph: {self_scrape: {enabled: false}, " + keys + "}"
	require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, []byte(config), 0o600))
	file := filepath.Join(filepath.Dir(n.cfg.ConfigFile), "pager.rules")
	require.NoError(m.t, os.RemoveAll(file))
	if rules != "" {
		require.NoError(m.t, os.WriteFile(file, []byte(rules), 0o600))
	}
}

// sendInOrder writes like a Prometheus, which delivers a backlog at a multiple of real time.
func (m *pagerSimulation) sendInOrder(ctx context.Context, speed float64) {
	minPause := time.Duration(float64(pagerScrapeInterval) / speed)
	for at := time.Now(); pause(ctx, max(time.Until(at), minPause)); at = at.Add(pagerScrapeInterval) {
		req := &prompb.WriteRequest{}
		for i := range 30 {
			req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
				Labels:  []prompb.Label{{Name: "__name__", Value: "errors_total"}, {Name: "instance", Value: fmt.Sprint(i)}},
				Samples: []prompb.Sample{{Timestamp: at.UnixMilli(), Value: at.Sub(m.began).Seconds()}},
			})
		}
		m.deliver(ctx, []*simNode{m.entry}, 0, req)
		m.delivered.Store(at.UnixMilli())
	}
}

func (m *pagerSimulation) senderLag() time.Duration {
	return time.Since(time.UnixMilli(m.delivered.Load()))
}

func (m *pagerSimulation) ruleLedger() *ledger.View {
	view, _ := m.entry.running().node.ruling.Load().ledger.View()
	return view
}

// victims returns the nodes other than the entry, in random order.
func (m *pagerSimulation) victims() []*simNode {
	others := slices.DeleteFunc(slices.Clone(m.nodes), func(n *simNode) bool { return n == m.entry })
	m.faults.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others
}

func (m *pagerSimulation) importText(n *simNode, text string) (status int) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return n.running().do(ctx, http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(text)).Code
}

// requirePage writes the sample of a new alert, and waits for its notification.
func (m *pagerSimulation) requirePage(note string) {
	m.note("a new page beside %s", note)
	require.Equal(m.t, http.StatusOK, m.importText(m.entry, fmt.Sprintf("page{note=%q} 1\n", note)))
	require.True(m.t, m.eventually(newPageTimeout, func() bool { return len(m.webhook.statuses("Page/"+note)) > 0 }), "no page beside %s", note)
}

// loseRuleFiles restarts up to half of the nodes without their rules.
func (m *pagerSimulation) loseRuleFiles() {
	victims := m.victims()[:1+m.faults.IntN(len(m.nodes)/2)]
	var names []string
	for _, n := range victims {
		m.stop(n)
		m.deploy(n, "", noUsers)
		m.startServing(n)
		names = append(names, n.name)
	}
	slices.Sort(names)
	require.True(m.t, m.eventually(3*time.Minute, func() bool { return strings.Contains(m.problemsOf(m.entry), "rule-files-differ") }))
	require.Regexp(m.t, "The rule files of "+strings.Join(names, "(, | and )")+" differ", m.problemsOf(m.entry))
	m.requirePage("missing files")

	for _, n := range victims {
		m.deploy(n, pagerRules, noUsers)
		require.NoError(m.t, n.running().node.Reload())
	}
	require.True(m.t, m.eventually(time.Minute, func() bool { return !strings.Contains(m.problemsOf(m.entry), "rule-files-differ") }))
}

// loseWriteQuorum kills two replicas of the same shards. Depending on the seed, Raft keeps its leader, changes it, or has none.
func (m *pagerSimulation) loseWriteQuorum() {
	victims := m.victims()
	partners := m.entry.placement().Peers(victims[0].id())
	down := []*simNode{victims[0], victims[slices.IndexFunc(victims, func(n *simNode) bool { return slices.Contains(partners, n.id()) })]}
	m.kill(m.faults, 0, down...)
	time.Sleep(time.Duration(45+m.faults.IntN(90)) * time.Second)
	require.Greater(m.t, m.senderLag(), 40*time.Second)

	m.startServing(down...)
	time.Sleep(10 * time.Second)
	m.requirePage("a backlog")
	require.True(m.t, m.eventually(10*time.Minute, func() bool { return m.ruleLedger().Waiting() == nil }))
	require.Less(m.t, m.senderLag(), 2*pagerScrapeInterval, "the wait has ended too early")
	time.Sleep(newPageTimeout)
}

func (m *pagerSimulation) cutOffOneNode() {
	victim, before := m.victims()[0], m.ruleLedger().Outages
	for _, other := range m.nodes {
		if other != victim {
			m.net.Cut(victim.name, other.name)
			m.net.Cut(other.name, victim.name)
		}
	}
	m.keepFailing(victim, http.StatusServiceUnavailable)
	m.requirePage("failing writes")

	// Only now can the node report what it has seen.
	m.net.HealAll()
	require.True(m.t, m.settle("the partition"))
	time.Sleep(10 * time.Second)
	require.Equal(m.t, before, m.ruleLedger().Outages)
}

func (m *pagerSimulation) exceedUsersLimit() {
	victim, before := m.victims()[0], m.ruleLedger().Outages
	m.deploy(victim, pagerRules, "access: {anonymous: {roles: [admin], limits: {samples_per_second: 1}}}")
	require.NoError(m.t, victim.running().node.Reload())
	m.keepFailing(victim, http.StatusTooManyRequests)
	m.requirePage("a limit")
	require.Equal(m.t, before, m.ruleLedger().Outages)

	m.deploy(victim, pagerRules, noUsers)
	require.NoError(m.t, victim.running().node.Reload())
}

// keepFailing writes to a node for longer than an outage must last. Most of these writes must get a status.
func (m *pagerSimulation) keepFailing(n *simNode, status int) {
	writes, failed := 0, 0
	for end := time.Now().Add(45 * time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		var text strings.Builder
		for i := range 10 {
			fmt.Fprintf(&text, "refused{i=\"%d\"} 1\n", i)
		}
		writes++
		if m.importText(n, text.String()) == status {
			failed++
		}
	}
	require.Greater(m.t, failed, writes/2)
}
