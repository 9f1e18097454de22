package node

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	simSeed  = flag.Uint64("sim.seed", 0, "run the simulation of this seed in this process, and print its history")
	simFirst = flag.Uint64("sim.first", 0, "run the usual number of simulations from this seed on, without those that have failed before")
	simTime  = flag.Duration("sim.time", 0, "run simulations of new seeds for so long, of each kind")
)

const (
	// simSeeds are run by TestSimulation.
	simSeeds = 8
	// faultTime is how long faults come, writes and queries a little longer.
	faultTime = 60 * time.Second
	// settleTime is how long the nodes may take to be at rest when there are no more faults.
	settleTime = 5 * time.Minute
	// simLimit is how long a simulation may take on a slow machine, in the time outside.
	simLimit = 5 * time.Minute
)

// failedSeeds are the seeds that have found a fault, by test. They run after the first seeds.
var failedSeeds = map[string][]uint64{
	"TestSimulation": {
		1798423000199997075, // Remote write lost samples in a series of crashes.
		9105, 9125,          // A backup read a replica that had missed a backfill.
	},
	"TestLifeOfSamples": {
		101, // Queries failed on an imported histogram with custom buckets and a zero bucket.
		117, // A backup reported a loss after downsampling had dropped a stale marker of deltas.

		1799490955422270816, // A backup reported a loss while samples were being deleted.
	},
	"TestPushesUnderFaults": {
		1798383195618739941,
		270407, // A busy shared group was never reloaded.
	},
}

// TestSimulation has whole clusters live through faults: no sample that was acknowledged is lost, and
// no query that is answered is wrong, and notifications keep their promises. Each seed has a process of its own, so that
// several run at once.
func TestSimulation(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed != 0 {
		bubble.Test(t, func(t *testing.T) { newSimulation(t, *simSeed).run() })
		return
	}
	simulateSeeds(t, "TestSimulation", simSeeds, simLimit) // `make test` has this one simulation.
}

// simulate is simulateSeeds for a long test.
func simulate(t *testing.T, name string, first uint64, limit time.Duration) {
	testenv.Long(t)
	simulateSeeds(t, name, first, limit)
}

// simulateSeeds runs a test with its first seeds and those that have failed before, or with new ones for the time of -sim.time. Each
// seed has a process of its own.
func simulateSeeds(t *testing.T, name string, first uint64, limit time.Duration) {
	seeds := make(chan uint64)
	var workers sync.WaitGroup
	for range max(2, runtime.GOMAXPROCS(0)/2) {
		workers.Go(func() {
			for seed := range seeds {
				runApart(t, name, limit, fmt.Sprint("-sim.seed=", seed))
			}
		})
	}
	defer workers.Wait()
	defer close(seeds)

	if *simTime > 0 {
		began := time.Now()
		for seed := uint64(began.UnixNano()); time.Since(began) < *simTime && !t.Failed(); seed++ {
			seeds <- seed
		}
		return
	}
	for i := range first {
		seeds <- max(1, *simFirst) + i
	}
	if *simFirst != 0 {
		return
	}
	for _, seed := range failedSeeds[name] {
		seeds <- seed
	}
}

// apart is runApart for a long test.
func apart(t *testing.T, name string, limit time.Duration, flags ...string) {
	t.Helper()
	testenv.Long(t)
	runApart(t, name, limit, flags...)
}

// runApart runs a test in a process of its own, with flags, for so long at most. Such tests run beside each other: each keeps one processor busy.
func runApart(t *testing.T, name string, limit time.Duration, flags ...string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^"+name+"$", "-test.v", fmt.Sprint("-test.timeout=", limit))
	cmd.Args = append(cmd.Args, flags...)
	flag := strings.Join(flags, " ")
	// Nodes normally save memory by collecting garbage often, which takes a fifth of the CPU time of a simulation. The
	// caller has already decided whether the test runs under the race detector.
	cmd.Env = slices.Concat([]string{"GOGC=400"}, os.Environ(), []string{"BAROGRAPH_TEST_RACE=all"})
	out, err := cmd.CombinedOutput()
	if err == nil && !strings.Contains(string(out), "--- PASS: "+name+" ") {
		err = fmt.Errorf("%s did not run", name)
	}
	if err != nil {
		var wrong []string // comes first, since who shows long output may cut its middle
		for line := range strings.Lines(string(out)) {
			if strings.Contains(line, "WRONG: ") {
				wrong = append(wrong, line)
			}
		}
		t.Errorf("%s: %v\n%s\n%s", flag, err, strings.Join(head(wrong, 20), ""), out)
	}
	if s := cmd.ProcessState; s != nil {
		t.Logf("%s took %s of CPU", flag, (s.UserTime() + s.SystemTime()).Round(time.Millisecond))
	}
}

// simulation is one fleet, what was sent to it and what befell it.
type simulation struct {
	*fleet
	seed     uint64
	ledger   *books
	faults   *rand.Rand
	loss     float64  // of packets, while nothing else is wrong
	first    int      // nodes that start first
	drained  bool     // a node hands over what it has
	old      *oldDay  // nil: there is none
	outdated *simNode // the last node of a rolling upgrade; nil if there is none
	upgraded bool     // the rolling upgrade has ended
	flood    *flood   // nil if overload is not among the faults

	removesSeries bool // The heads keep removing series, and a node with hints is drained first.

	atCrashes []ruleProgress
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	return newSimulationOf(t, seed, []shape{
		{3, 3, false, 0},
		{3, 3, true, 0},
		{3, 2, false, 0},
		{5, 3, true, 0},
		{3, 3, false, 1},
		{3, 3, false, 1},
		{3, 2, false, 1},
		{1, 3, false, 2},
		{3, 1, false, 0},
		{3, 1, false, 1},
	})
}

// newSimulationOf returns a simulation with one of the shapes.
func newSimulationOf(t *testing.T, seed uint64, shapes []shape) *simulation {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := shapes[rng.IntN(len(shapes))]
	m := &simulation{fleet: newFleet(t, seed, s), seed: seed, ledger: newBooks(), faults: rng, first: s.nodes}
	if seed%5 == 0 { // As where a firewall lets TCP pass and nothing else.
		m.loss = 1
	}
	m.net.LossAll(m.loss)
	if ages(seed) {
		m.addOldDay()
	}
	if overloads(seed) {
		m.flood = m.newFlood()
	}
	m.note("seed %d: %+v, %.0f %% of the packets are lost", seed, s, 100*m.loss)
	return m
}

func (m *simulation) run() {
	defer func() {
		m.end()
		m.report()
	}()
	alertmanager := m.addRules()
	defer alertmanager.close()
	backups := m.addBackup()
	webhook, poster := m.newWebhook(), &simPoster{simulation: m, nodes: m.nodes}
	defer webhook.close()
	webhook.configure(m.nodes...)
	var receiver *strictReceiver
	if m.seed%2 == 1 && m.outdated == nil { // A cluster that 0.2.0 has created does not send by default.
		receiver = m.newReceiver("central")
		defer receiver.close()
		m.sendTo(receiver)
	}
	all := m.nodes
	m.nodes = all[:m.first]
	m.startAll(m.nodes)
	settled := m.settle("the first start")
	if settled && m.old != nil {
		m.fillDay(m.old.start)
		m.same(m.old.answers, m.old.start)
	}
	if m.nodes = all; !settled {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for i := range uint64(3) {
		clients.Go(func() { m.write(ctx, rand.New(rand.NewPCG(m.seed, 10+i)), m.ledger) })
	}
	clients.Go(func() { m.keepBackfilling(ctx, rand.New(rand.NewPCG(m.seed, 15)), m.ledger) })
	clients.Go(func() { poster.run(ctx) })
	var answers, refused int
	clients.Go(func() { answers, refused = m.ask(ctx, rand.New(rand.NewPCG(m.seed, 20)), m.ledger) })
	if m.old != nil {
		clients.Go(func() { m.askOld(ctx, rand.New(rand.NewPCG(m.seed, 30))) })
	}
	orderly := &orderlyClient{metric: "steady", series: 10, interval: 2 * time.Second}
	lagging := &orderlyClient{metric: "lagging", series: 4, interval: 5 * time.Second, lag: 20 * time.Second, next: time.Now().Add(time.Second), asText: true}
	if receiver != nil {
		for _, c := range []*orderlyClient{orderly, lagging} {
			clients.Go(func() { c.run(ctx, m.fleet, func() []*simNode { return all }) })
		}
	}
	if m.removesSeries {
		clients.Go(func() { m.keepRemovingSeries(ctx, rand.New(rand.NewPCG(m.seed, 40))) })
		m.drainWithHints()
	}
	m.disturb()
	m.heal()
	pause(ctx, 5*time.Second)
	stop()
	clients.Wait()
	m.note("%d of %d batches acknowledged, %d queries answered and %d not", m.ledger.mu.acked, m.ledger.mu.batches, answers, refused)
	if m.settle("the faults") {
		time.Sleep(2 * seenAfter)
		m.verify()
		if m.flood != nil {
			m.flood.verify()
		}
		m.verifyRules(alertmanager)
		poster.verifyNotifications(webhook, alertmanager)
		m.verifyBackups(backups)
		if receiver != nil {
			receiver.await(orderly, m.began)
			receiver.await(lagging, m.began)
		}
		if m.old != nil {
			m.verifyOldDay()
		}
	}
}

// settle waits for the nodes to be at rest.
func (m *simulation) settle(after string) bool {
	why := m.settled()
	for end := time.Now().Add(settleTime); why != "" && time.Now().Before(end); why = m.settled() {
		time.Sleep(time.Second)
	}
	if why != "" {
		m.fail("%s after %s: %s", settleTime, after, why)
		return false
	}
	m.note("at rest after %s", after)
	return true
}

// verify reads everything from each node.
func (m *simulation) verify() {
	for _, n := range m.nodes {
		ok, wrong := m.query(n.running(), m.ledger, time.Now(), time.Since(m.began)+simBackfillMax+simLateMax)
		if !ok {
			m.fail("%s does not answer", n.name)
		}
		if len(wrong) > 0 {
			m.fail("%s:\n\t%s", n.name, strings.Join(head(wrong, 20), "\n\t"))
		}
	}
}

// report prints the history.
func (m *simulation) report() {
	m.mu.Lock() // Timers of processes that have ended may still log.
	defer m.mu.Unlock()
	m.t.Logf("history of seed %d:\n%s", m.seed, strings.Join(m.mu.history, "\n"))
	if m.mu.wrong > 0 {
		m.t.Errorf("%d things went wrong; to try it again: make sim SIM=%s SEED=%d", m.mu.wrong, m.t.Name(), m.seed)
	}
}
