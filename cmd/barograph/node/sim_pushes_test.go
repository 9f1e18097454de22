package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	pushSimSeeds    = 2
	pushSimGroups   = 12 // of each kind
	pushSimInterval = 2 * time.Second
	// pushSimSkew is the largest difference between two clocks. Nodes correct a clock that seems to be off by more than
	// wallclock.Tolerance, and a slow network adds up to 150 ms to what they measure.
	pushSimSkew = 300 * time.Millisecond
)

// TestPushesUnderFaults pushes and deletes groups while an owner is frozen, while nodes restart, and then under random
// faults. No value is stored after a newer one was acknowledged, no group is stored after its deletion was acknowledged,
// and all series have the labels of the job that scrapes the push port. Nodes recognize that target only by its response.
//
// Some groups are shared by processes that join and leave. Depending on the seed, the clocks of the nodes differ, and some nodes
// support only the protocol of the previous release.
func TestPushesUnderFaults(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed != 0 {
		bubble.Test(t, func(t *testing.T) { newPushSimulation(t, *simSeed).run() })
		return
	}
	t.Parallel()
	simulate(t, "TestPushesUnderFaults", pushSimSeeds, simLimit)
}

type pushSimulation struct {
	*shared
	skew time.Duration // how far the clock of a node is ahead at most; none is behind

	acks    sync.Mutex
	values  map[string][]simSample // by group: the acknowledged values, with the time of the acknowledgement
	deleted map[string]int64       // by group: when its deletion was acknowledged
	// processes are all that have pushed to shared groups.
	processes []*sharingProcess
}

func newPushSimulation(t *testing.T, seed uint64) *pushSimulation {
	f := newFleet(t, seed, shape{nodes: 3, factor: 3, late: 1})
	m := &pushSimulation{
		shared: &shared{simulation: &simulation{fleet: f, seed: seed, ledger: newBooks(), faults: rand.New(rand.NewPCG(seed, 0)), first: 3}},
		values: map[string][]simSample{}, deleted: map[string]int64{},
	}
	for _, n := range f.nodes {
		n.cfg.Push.ListenAddresses = []string{":" + push.DefaultPort}
	}
	port := net.JoinHostPort(f.net.Host(f.nodes[0].name).IP().String(), push.DefaultPort)
	require.NoError(t, os.WriteFile(f.nodes[0].cfg.ConfigFile, fmt.Appendf(nil, `
global: {scrape_interval: 5s}
scrape_configs:
- job_name: gateway
  honor_labels: true
  static_configs: [{targets: ['%s'], labels: {env: prod}}]
  metric_relabel_configs: [{source_labels: [__name__], regex: noise, action: drop}]
barograph: {self_scrape: {enabled: false}, push: {interval: %s}}
`, port, pushSimInterval), 0o600))

	rng := rand.New(rand.NewPCG(seed, 1))
	if seed%3 != 0 {
		m.skewClocks(rng)
	}
	if seed%2 == 0 {
		m.mixVersions(rng)
	}
	return m
}

// skewClocks spreads the clocks of the first nodes over the whole skew. The nodes that join later have the true time.
func (m *pushSimulation) skewClocks(rng *rand.Rand) {
	m.skew = pushSimSkew
	for step, i := range rng.Perm(m.first) {
		ahead := m.skew * time.Duration(step) / time.Duration(m.first-1)
		m.nodes[i].cfg.clock = func() time.Time { return time.Now().Add(ahead) }
		m.note("the clock of %s is %s ahead", m.nodes[i].name, ahead)
	}
}

// mixVersions limits some of the first nodes to the protocol of the previous release, which the whole cluster then uses. They still
// run this code: TestPushesAcrossReleases in package e2e has the real release.
func (m *pushSimulation) mixVersions(rng *rand.Rand) {
	outdated := 1 + rng.IntN(m.first-1)
	for _, i := range rng.Perm(m.first)[:outdated] {
		m.nodes[i].cfg.protocol = protocol.Oldest
		m.note("%s supports only the protocol of %s", m.nodes[i].name, protocol.Release(protocol.Oldest))
	}
}

func (m *pushSimulation) run() {
	defer func() {
		m.end()
		m.report()
	}()
	all := m.nodes
	m.nodes = all[:m.first]
	m.startAll(m.nodes)
	if !m.settle("the first start") {
		return
	}
	time.Sleep(15 * time.Second) // A node scrapes the push port.
	if !m.freezeOwner() || !m.deleteDuringRestart() {
		return
	}
	m.nodes = all
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for i := range uint64(pushSimGroups) {
		clients.Go(func() { m.pushCounter(ctx, fmt.Sprint("counter", i), rand.New(rand.NewPCG(m.seed, 100+i))) })
		clients.Go(func() { m.runJobs(ctx, fmt.Sprint("job", i), rand.New(rand.NewPCG(m.seed, 200+i))) })
	}
	for i, group := range sharedGroups() {
		for j := range pushSimProcesses {
			rng := rand.New(rand.NewPCG(m.seed, uint64(300+i*pushSimProcesses+j)))
			clients.Go(func() { m.runProcesses(ctx, group, rng) })
		}
	}
	m.disturb()
	stop() // Later pushes would hide old values that have come back.
	m.heal()
	clients.Wait()
	if m.settle("the faults") {
		time.Sleep(10 * time.Second)
		m.note("%d groups were pushed and %d deleted; %d processes shared groups", len(m.values), len(m.deleted), len(m.processes))
		for _, n := range m.nodes {
			m.verifyGroups(n)
			m.verifyProcesses(n)
		}
		m.endProcesses()
	}
}

// freezeOwner pushes twice to each group while a node is frozen. The first push is forwarded to that node, if it is the owner.
func (m *pushSimulation) freezeOwner() bool {
	frozen := m.some(2)
	for v := range 3 {
		if v == 1 {
			m.note("FAULT: %s stands still", frozen[0].name)
			m.pause(frozen[0])
		}
		m.eachGroup("frozen", func(group string) { m.put(frozen[1], group, v) })
	}
	time.Sleep(2 * pushSimInterval)
	m.resume(frozen[0])
	return m.settle("a freeze")
}

// deleteDuringRestart deletes groups as soon as they have new owners.
func (m *pushSimulation) deleteDuringRestart() bool {
	nodes := m.some(2)
	m.eachGroup("ending", func(group string) { m.put(nodes[1], group, 1) })
	m.note("FAULT: %s is restarted", nodes[0].name)
	m.stop(nodes[0])
	m.eachGroup("ending", func(group string) {
		if !m.delete(nodes[1], group) {
			m.fail("%s does not delete %s", nodes[1].name, group)
		}
	})
	m.start(nodes[0])
	return m.settle("a restart")
}

func (m *pushSimulation) eachGroup(prefix string, do func(group string)) {
	var clients sync.WaitGroup
	for i := range pushSimGroups {
		clients.Go(func() { do(fmt.Sprint(prefix, i)) })
	}
	clients.Wait()
}

// pushCounter pushes rising values to random nodes, with pauses that are often long enough for repeats.
func (m *pushSimulation) pushCounter(ctx context.Context, group string, rng *rand.Rand) {
	for v := 1; ctx.Err() == nil; v++ {
		m.put(m.nodes[rng.IntN(len(m.nodes))], group, v)
		pause(ctx, time.Duration(rng.Int64N(int64(5*pushSimInterval))))
	}
}

// runJobs runs one short job after another. Each pushes a group of its own, and deletes it.
func (m *pushSimulation) runJobs(ctx context.Context, prefix string, rng *rand.Rand) {
	for i := 0; ctx.Err() == nil; i++ {
		group := fmt.Sprint(prefix, "-", i)
		pushed := m.put(m.nodes[rng.IntN(len(m.nodes))], group, 1)
		pause(ctx, time.Duration(rng.Int64N(int64(5*pushSimInterval))))
		for pushed && !m.delete(m.nodes[rng.IntN(len(m.nodes))], group) {
			time.Sleep(time.Second)
		}
	}
}

func (m *pushSimulation) put(n *simNode, group string, v int) bool {
	if !m.push(n, "sim/g/"+group, fmt.Sprint("sim_pushed ", v, "\nnoise 1\n")) {
		return false
	}
	m.acks.Lock()
	defer m.acks.Unlock()
	m.values[group] = append(m.values[group], simSample{time.Now().UnixMilli(), float64(v)})
	return true
}

func (m *pushSimulation) delete(n *simNode, group string) bool {
	p := n.running()
	if p == nil {
		return false
	}
	if w := p.do(context.Background(), http.MethodDelete, "/metrics/job/sim/g/"+group, nil); w.Code != http.StatusAccepted || !n.runs(p) {
		return false
	}
	m.acks.Lock()
	defer m.acks.Unlock()
	m.deleted[group] = time.Now().UnixMilli()
	return true
}

func (m *pushSimulation) verifyGroups(n *simNode) {
	for group := range m.series(n, `{__name__=~"noise|sim_pushed", env=""}`, "g") {
		m.fail("%s: %s was stored without the label of the scrape job", n.name, group)
	}
	for group := range m.series(n, "noise", "g") {
		m.fail("%s: %s has a metric that the scrape job drops", n.name, group)
	}
	stored := m.series(n, `sim_pushed{env="prod"}`, "g")
	for group, acked := range m.values {
		samples := stored[group]
		if len(samples) == 0 {
			m.fail("%s: %s has no samples", n.name, group)
			continue
		}
		m.verifyOrder(n, group, samples, acked)
		last := samples[len(samples)-1].t
		if at, deleted := m.deleted[group]; deleted && m.isAfter(last, at) {
			m.fail("%s: %s was deleted at %.3f, and has a sample at %.3f", n.name, group, m.since(at), m.since(last))
		} else if !deleted && time.Since(time.UnixMilli(last)) > 3*pushSimInterval {
			m.fail("%s: %s is not repeated after %.3f", n.name, group, m.since(last))
		}
	}
}

// verifyOrder checks that a series has no value after a newer one was acknowledged.
func (m *pushSimulation) verifyOrder(n *simNode, name string, samples, acked []simSample) {
	for _, s := range samples {
		for _, a := range acked {
			if m.isAfter(s.t, a.t) && s.v < a.v {
				m.fail("%s: %s has %v at %.3f, but %v was acknowledged at %.3f", n.name, name, s.v, m.since(s.t), a.v, m.since(a.t))
			}
		}
	}
}

// isAfter reports whether a timestamp is later than what any node's clock showed at a true time.
func (m *pushSimulation) isAfter(timestamp, trueTime int64) bool {
	return timestamp > trueTime+m.skew.Milliseconds()
}
