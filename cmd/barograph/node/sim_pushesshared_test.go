package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// pushSimProcesses is the number of processes that push to a shared group at one time.
const pushSimProcesses = 3

// sharedGroup is a group to which several processes push, as the TaskManagers of a Flink cluster do. Each has its own series of
// the same metric, so a POST leaves out the series of the others just as a PUT does.
type sharedGroup struct {
	name, method string
	maxPause     time.Duration // between two pushes of a process
}

// sharedGroups range from those whose series never end between two pushes to those that are often idle, and so are repeated.
func sharedGroups() (all []sharedGroup) {
	for _, method := range []string{http.MethodPut, http.MethodPost} {
		for _, intervals := range []time.Duration{1, 2, 5} {
			all = append(all, sharedGroup{fmt.Sprint(strings.ToLower(method), int(intervals)), method, intervals * pushSimInterval})
		}
	}
	return all
}

// sharingProcess pushes a counter to a shared group. Only its own goroutine uses it until that has ended.
type sharingProcess struct {
	group sharedGroup
	name  string
	value int
	acked []simSample // the acknowledged values, with the time of the acknowledgement
	// failed is set if its last push was not acknowledged.
	failed bool
}

func (m *pushSimulation) newProcess(group sharedGroup) *sharingProcess {
	m.acks.Lock()
	defer m.acks.Unlock()
	p := &sharingProcess{group: group, name: fmt.Sprint(group.name, "-", len(m.processes))}
	m.processes = append(m.processes, p)
	return p
}

// pushNext pushes the next value of a process to a random node.
func (m *pushSimulation) pushNext(p *sharingProcess, rng *rand.Rand) {
	p.value++
	n, text := m.nodes[rng.IntN(len(m.nodes))], fmt.Sprintf("sim_shared{process=%q} %d\n", p.name, p.value)
	p.failed = !m.pushWith(p.group.method, n, "sim/g/"+p.group.name, text)
	if !p.failed {
		p.acked = append(p.acked, simSample{time.Now().UnixMilli(), float64(p.value)})
	}
}

// runProcesses runs one process after another. Each joins the group, pushes for a while, and leaves without deleting anything.
func (m *pushSimulation) runProcesses(ctx context.Context, group sharedGroup, rng *rand.Rand) {
	const maxPushes = 12
	for ctx.Err() == nil {
		p := m.newProcess(group)
		for left := 1 + rng.IntN(maxPushes); left > 0 && ctx.Err() == nil; left-- {
			m.pushNext(p, rng)
			pause(ctx, upTo(rng, group.maxPause))
		}
	}
}

// verifyProcesses checks that each acknowledged value of a process is stored, and that no older one follows it.
func (m *pushSimulation) verifyProcesses(n *simNode) {
	stored := m.series(n, `sim_shared{env="prod"}`, "process")
	for _, p := range m.processes {
		for _, a := range p.acked {
			if !slices.ContainsFunc(stored[p.name], func(s simSample) bool { return s.v == a.v }) {
				m.fail("%s: %s lacks %v, which was acknowledged at %.3f", n.name, p.name, a.v, m.since(a.t))
			}
		}
		m.verifyOrder(n, p.name, stored[p.name], p.acked)
	}
}

// outliveProcesses has a new process join a group, and push for longer than any other. Then only its series may be left.
func (m *pushSimulation) outliveProcesses(group sharedGroup, rng *rand.Rand) {
	// One more process leaves without any fault, after its series has been left out and has returned.
	survivor, leaver := m.newProcess(group), m.newProcess(group)
	for range 2 {
		m.pushNext(survivor, rng)
		m.pushNext(leaver, rng)
	}
	m.pushNext(survivor, rng)
	alone := time.Now()

	// A series that was left out ends within two intervals. The third gives the owner time to store its stale marker.
	for time.Since(alone) < 3*pushSimInterval {
		time.Sleep(pushSimInterval / 2)
		m.pushNext(survivor, rng)
	}
	if len(survivor.acked) < survivor.value || len(leaver.acked) < leaver.value {
		m.fail("a push to %s has failed after the faults", group.name)
		return
	}
	for _, n := range m.nodes {
		m.verifyEnded(n, survivor, alone)
	}
}

// verifyEnded checks that the series of all other processes have ended in a group to which only one has pushed since some time.
func (m *pushSimulation) verifyEnded(n *simNode, survivor *sharingProcess, alone time.Time) {
	selector := fmt.Sprintf("sim_shared{g=%q}", survivor.group.name)
	stored := m.series(n, selector, "process")
	current := n.running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(selector), nil).Body.String()
	isCurrent := func(p *sharingProcess) bool { return strings.Contains(current, fmt.Sprintf(`"process":%q`, p.name)) }
	if !isCurrent(survivor) {
		m.fail("%s: %s is still pushed, but a query returns %.200s", n.name, survivor.name, current)
	}

	m.acks.Lock()
	defer m.acks.Unlock()
	for _, p := range m.processes {
		samples := stored[p.name]
		if p == survivor || len(samples) == 0 {
			continue
		}
		if last := samples[len(samples)-1].t; m.isAfter(last, alone.UnixMilli()) {
			m.fail("%s: %s had left by %.3f, and has a sample at %.3f", n.name, p.name, m.since(alone.UnixMilli()), m.since(last))
		}
		// A failed push may have stored a series without adding it to the list of its group. Then nothing marks it stale.
		if isCurrent(p) && !p.failed {
			m.fail("%s: %s has left, but has no stale marker after its sample at %.3f", n.name, p.name, m.since(samples[len(samples)-1].t))
		}
	}
}

// endProcesses runs outliveProcesses for all shared groups at once.
func (m *pushSimulation) endProcesses() {
	var clients sync.WaitGroup
	for i, group := range sharedGroups() {
		clients.Go(func() { m.outliveProcesses(group, rand.New(rand.NewPCG(m.seed, 400+uint64(i)))) })
	}
	clients.Wait()
}
