package node

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simShared = flag.Int("sim.shared", 0, "run this simulation of scraped targets and pushed groups in this process, and print its history")

const (
	simTargets = 100
	simGroups  = 100
	// sharedInterval is that of scrapes, pushes and repeats.
	sharedInterval = 10 * time.Second
	ownPort        = "7000" // of what is each node's own
)

// TestSharedWork has three nodes scrape 100 targets and keep 100 pushed groups. One is killed, one joins, one is drained, and all are
// restarted, one after the other. Every timestamp is there once, but for one that a target may lack for the node that was killed; no counter
// goes back, and groups that nobody pushes any more go on. In the second simulation two nodes scrape, and no packets arrive, but for TCP's.
func TestSharedWork(t *testing.T) {
	testenv.NoRace(t)
	if *simShared != 0 {
		bubble.Test(t, func(t *testing.T) { newShared(t, *simShared).run() })
		return
	}
	for i := range 2 {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			apart(t, "TestSharedWork", 2*simLimit, fmt.Sprint("-sim.shared=", i+1))
		})
	}
}

type shared struct {
	*simulation
	exporters http.Server
	serving   sync.WaitGroup
	last      *simNode // joins later
	kills     int

	mu     sync.Mutex
	pushed map[string][]float64 // by group, those that were acknowledged
}

func newShared(t *testing.T, number int) *shared {
	f := newFleet(t, uint64(number), shape{nodes: 3, factor: 3, late: 1})
	m := &shared{
		simulation: &simulation{fleet: f, seed: 1, ledger: newBooks(), faults: rand.New(rand.NewPCG(1, 0))},
		last:       f.nodes[3], pushed: map[string][]float64{},
	}
	f.nodes = f.nodes[:3]
	scrapers := 0 // all
	if number == 2 {
		scrapers, m.loss = 2, 1
		m.net.LossAll(m.loss)
	}
	var targets []string
	host := m.net.Host("exporters")
	m.exporters.Handler = http.HandlerFunc(m.expose)
	for i := range simTargets {
		l, err := host.Listen(context.Background(), fmt.Sprint(":", 9000+i))
		require.NoError(t, err)
		m.serving.Go(func() { _ = m.exporters.Serve(l) }) // It ends by being closed.
		targets = append(targets, net.JoinHostPort(host.IP().String(), fmt.Sprint(9000+i)))
	}
	list, err := json.Marshal(targets)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.nodes[0].cfg.ConfigFile, fmt.Appendf(nil, `
global: {scrape_interval: 10s}
scrape_configs:
- job_name: sim
  static_configs: [{targets: %s}]
- job_name: own
  static_configs: [{targets: ['localhost:%s']}]
barograph: {self_scrape: {enabled: false}, push: {interval: 10s}, scrape: {nodes: %d}}
`, list, ownPort, scrapers), 0o600))
	return m
}

// expose answers a scrape: a counter that is the time, and so never goes back where samples are in order.
func (m *shared) expose(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "# TYPE sim_ms_total counter\nsim_ms_total %d\n", time.Since(m.began).Milliseconds())
}

// begin starts nodes, and on each what it scrapes as localhost.
func (m *shared) begin(nodes ...*simNode) {
	for _, n := range nodes {
		l, err := m.net.Host(n.name).Listen(context.Background(), ":"+ownPort)
		require.NoError(m.t, err)
		m.serving.Go(func() { _ = m.exporters.Serve(l) })
	}
	m.startAll(nodes)
}

func (m *shared) run() {
	defer func() {
		m.end()
		_ = m.exporters.Close()
		m.serving.Wait()
		m.report()
	}()
	m.begin(m.nodes...)
	if !m.settle("the first start") {
		return
	}
	time.Sleep(2 * sharedInterval)
	for i := range simGroups / 2 {
		m.push(m.nodes[i%3], fmt.Sprint("idle/i/", i), fmt.Sprint("sim_idle ", i, "\n"))
	}
	ctx, stop := context.WithCancel(context.Background())
	var pushers sync.WaitGroup
	first := slices.Clone(m.nodes)
	for i := range simGroups / 2 {
		pushers.Go(func() { m.keepPushing(ctx, first, fmt.Sprint("busy/i/", i), rand.New(rand.NewPCG(1, uint64(i)))) })
	}
	from := time.Now()
	ok := m.befall()
	stop()
	pushers.Wait()
	if !ok {
		return
	}
	time.Sleep(3 * sharedInterval) // What is late comes too.
	for _, n := range m.nodes {
		m.verifyScraped(n, from)
		m.verifyIdle(n, from)
		m.verifyBusy(n)
	}
}

// befall has happen to the nodes what may.
func (m *shared) befall() bool {
	time.Sleep(time.Minute)
	m.kills++
	gone := m.nodes[1]
	m.crash(0, []*simNode{gone})
	time.Sleep(30 * time.Second)
	m.begin(gone)
	if !m.settle("a death") {
		return false
	}
	time.Sleep(30 * time.Second)

	m.note("%s joins", m.last.name)
	m.nodes = append(m.nodes, m.last)
	m.begin(m.last)
	if !m.settle("a join") {
		return false
	}
	time.Sleep(30 * time.Second)

	drained := m.nodes[0]
	w := m.last.running().do(context.Background(), http.MethodPost, "/api/v1/cluster/drain?node="+drained.name, nil)
	m.note("%s drains: %d", drained.name, w.Code)
	if w.Code != http.StatusOK || !m.settle("a drain") {
		return false
	}
	time.Sleep(30 * time.Second)

	for _, n := range m.nodes {
		m.note("%s is restarted", n.name)
		m.stop(n)
		m.begin(n)
		if !m.settle("a restart of " + n.name) {
			return false
		}
	}
	time.Sleep(time.Minute)
	return true
}

// push puts a group, and reports whether it was taken.
func (m *shared) push(n *simNode, group, text string) bool {
	return m.pushWith(http.MethodPut, n, group, text)
}

// pushWith is push with the given method.
func (m *shared) pushWith(method string, n *simNode, group, text string) bool {
	p := n.running()
	if p == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	w := p.do(ctx, method, "/metrics/job/"+group, strings.NewReader(text))
	if w.Code != http.StatusOK && n.runs(p) && w.Code != http.StatusServiceUnavailable {
		m.fail("%s answers a push of %s: %d %s", n.name, group, w.Code, w.Body)
	}
	return w.Code == http.StatusOK && n.runs(p)
}

// keepPushing pushes a counter to nodes by chance until ctx ends, without trying again, as Flink does.
func (m *shared) keepPushing(ctx context.Context, nodes []*simNode, group string, rng *rand.Rand) {
	pause(ctx, time.Duration(rng.Int64N(int64(sharedInterval))))
	for v := 1.0; ctx.Err() == nil; v++ {
		if m.push(nodes[rng.IntN(len(nodes))], group, fmt.Sprint("sim_pushed_total ", v, "\n")) {
			m.mu.Lock()
			m.pushed[group] = append(m.pushed[group], v)
			m.mu.Unlock()
		}
		pause(ctx, sharedInterval)
	}
}

// sample of a series.
type simSample struct {
	t int64
	v float64
}

// series reads all series of a selector, by a label, up to a second ago: what is newer may arrive between two reads.
func (m *shared) series(n *simNode, selector, label string) map[string][]simSample {
	return m.seriesUntil(n, selector, label, time.Now().Add(-time.Second))
}

func (m *shared) seriesUntil(n *simNode, selector, label string, end time.Time) map[string][]simSample {
	q := fmt.Sprintf("%s[%dms]", selector, end.Sub(m.began).Milliseconds())
	w := n.running().do(context.Background(), http.MethodGet, fmt.Sprintf("/api/v1/query?time=%.3f&query=%s", float64(end.UnixMilli())/1000, url.QueryEscape(q)), nil)
	var a struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any
			}
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || w.Code != http.StatusOK {
		m.fail("%s answers %s with %d %.200s", n.name, selector, w.Code, w.Body)
		return nil
	}
	all := map[string][]simSample{}
	for _, s := range a.Data.Result {
		key := s.Metric[label]
		if all[key] != nil {
			m.fail("%s: there are two series of %s with %s=%q", n.name, selector, label, key)
		}
		for _, v := range s.Values {
			value, _ := strconv.ParseFloat(v[1].(string), 64)
			all[key] = append(all[key], simSample{int64(v[0].(float64)*1000 + 0.5), value})
		}
	}
	return all
}

// verifyTimes holds the timestamps of a series since from against its interval.
func (m *shared) verifyTimes(n *simNode, name string, list []simSample, from time.Time, missing int) {
	every := sharedInterval.Milliseconds()
	for i := 1; i < len(list); i++ {
		d := list[i].t - list[i-1].t
		if list[i-1].t < from.UnixMilli() || d == every {
			continue
		}
		if missing--; d != 2*every || missing < 0 {
			m.fail("%s: %s has nothing between %.3f and %.3f", n.name, name, m.since(list[i-1].t), m.since(list[i].t))
		}
	}
	if len(list) == 0 || time.Since(time.UnixMilli(list[len(list)-1].t)) > sharedInterval+2*time.Second {
		m.fail("%s: %s does not go on", n.name, name)
	}
}

// since is when in the history something was.
func (m *shared) since(t int64) float64 { return float64(t-m.began.UnixMilli()) / 1000 }

func (m *shared) verifyScraped(n *simNode, from time.Time) {
	end := time.Now().Add(-time.Second) // The same for both queries, since their samples are compared.
	counters, up := m.seriesUntil(n, `sim_ms_total{job="sim"}`, "instance", end), m.seriesUntil(n, `up{job="sim"}`, "instance", end)
	if len(counters) != simTargets || len(up) != simTargets {
		m.fail("%s: %d and %d targets have series, not %d", n.name, len(counters), len(up), simTargets)
	}
	for instance, list := range counters {
		m.verifyTimes(n, instance, list, from, m.kills)
		if len(up[instance]) != len(list) {
			m.fail("%s: up of %s has %d samples, its counter %d", n.name, instance, len(up[instance]), len(list))
		}
		for i, s := range list {
			if up[instance][i] != (simSample{s.t, 1}) {
				m.fail("%s: up of %s is %v", n.name, instance, up[instance][i])
			}
			if i > 0 && s.v <= list[i-1].v {
				m.fail("%s: %s goes back at %.3f", n.name, instance, m.since(s.t))
			}
			if late := s.v/1000 - m.since(s.t); late < -0.01 || late > sharedInterval.Seconds() {
				m.fail("%s: the scrape of %s at %.3f was %.3f s late", n.name, instance, m.since(s.t), late)
			}
		}
	}
	own := slices.Sorted(maps.Keys(m.series(n, `up{job="own"}`, "instance")))
	var want []string
	for _, n := range m.nodes {
		want = append(want, net.JoinHostPort(n.name, ownPort))
	}
	if !slices.Equal(own, want) {
		m.fail("%s: localhost is %v, not %v", n.name, own, want)
	}
}

func (m *shared) verifyIdle(n *simNode, from time.Time) {
	idle := m.series(n, "sim_idle", "i")
	if len(idle) != simGroups/2 {
		m.fail("%s: there are %d idle groups, not %d", n.name, len(idle), simGroups/2)
	}
	for i, list := range idle {
		m.verifyTimes(n, "idle group "+i, list, from.Add(sharedInterval), 0)
		for _, s := range list {
			if fmt.Sprint(s.v) != i {
				m.fail("%s: idle group %s has %v at %.3f", n.name, i, s.v, m.since(s.t))
			}
		}
	}
}

func (m *shared) verifyBusy(n *simNode) {
	busy := m.series(n, "sim_pushed_total", "i")
	m.mu.Lock()
	defer m.mu.Unlock()
	for group, pushed := range m.pushed {
		list := busy[strings.TrimPrefix(group, "busy/i/")]
		there := map[float64]bool{}
		for i, s := range list {
			if there[s.v] = true; i > 0 && s.v < list[i-1].v {
				m.fail("%s: %s goes back from %v to %v at %.3f", n.name, group, list[i-1].v, s.v, m.since(s.t))
			}
		}
		for _, v := range pushed {
			if !there[v] {
				m.fail("%s: push %v of %s was acknowledged and is not there", n.name, v, group)
			}
		}
	}
}
