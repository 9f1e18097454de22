package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// forwardingScenarios are the situations in which forwarding could lose a guarantee. All have three replicas.
var forwardingScenarios = map[string]struct {
	nodes, zones int
	prepare      func(*simulation) // before the nodes start; may be nil
	play         func(*simulation)
}{
	"former replica":     {9, 3, nil, (*simulation).formerReplica},
	"read own writes":    {7, 0, nil, (*simulation).readOwnWrites},
	"silent node":        {9, 3, nil, (*simulation).silentNode},
	"goodbye":            {9, 3, nil, (*simulation).goodbye},
	"series limit":       {9, 3, (*simulation).limitSeries, (*simulation).seriesLimit},
	"outage of one set":  {9, 3, nil, (*simulation).outageOfOneSet},
	"pairs and metadata": {7, 3, (*simulation).enablePairs, (*simulation).pairsAndMetadata},
	"failover":           {9, 3, nil, (*simulation).failover},
	"cached results":     {9, 3, nil, (*simulation).cachedResults},
}

func TestForwarding(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario != "" {
		c := forwardingScenarios[*simScenario]
		bubble.Test(t, func(t *testing.T) {
			s := newScenario(t, c.nodes, 3)
			s.setZones(c.zones)
			for _, n := range s.nodes {
				n.cfg.Cluster.OutboxSize = 0
			}
			if c.prepare != nil {
				c.prepare(s.simulation)
			}
			s.run(c.play)
		})
		return
	}
	for name := range forwardingScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			apart(t, "TestForwarding", simLimit, "-sim.scenario="+name)
		})
	}
}

func (n *simNode) member() *member { return n.running().node.membership.Load() }

func (n *simNode) id() placement.NodeID { return n.member().cluster.Self() }

func (n *simNode) placement() *placement.Placement { return n.member().cluster.Placement() }

// peersOf returns the nodes that share shards with n, and the remaining ones.
func (m *simulation) peersOf(n *simNode) (peers, others []*simNode) {
	ids := n.placement().Peers(n.id())
	for _, other := range m.nodes {
		switch {
		case slices.Contains(ids, other.id()):
			peers = append(peers, other)
		case other != n:
			others = append(others, other)
		}
	}
	return peers, others
}

// writeAll writes a sample of each series through a node, and reports whether that was acknowledged.
func (m *simulation) writeAll(n *simNode) bool {
	time.Sleep(time.Millisecond) // Each write has its own timestamp.
	var body strings.Builder
	var keys []sampleKey
	m.ledger.mu.Lock()
	for i := range simSeries {
		key := sampleKey{i, time.Now().UnixMilli()}
		m.ledger.mu.last++
		m.ledger.mu.samples[key], keys = &sent{value: float64(m.ledger.mu.last)}, append(keys, key)
		fmt.Fprintf(&body, "sim{i=\"%d\"} %d %d\n", i, m.ledger.mu.last, key.t)
	}
	m.ledger.mu.Unlock()
	ok := m.send(n, body.String())
	if ok {
		m.ledger.acknowledge(keys)
	}
	return ok
}

func (m *simulation) mustWriteAll(n *simNode) {
	if !m.writeAll(n) {
		m.fail("%s does not acknowledge a write", n.name)
	}
}

// neverWrong queries all running nodes for a while. They may refuse, but must not answer with a hole.
func (m *simulation) neverWrong(when string, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, n := range m.nodes {
			if p := n.running(); p != nil {
				if _, wrong := m.query(p, m.ledger, time.Now(), time.Since(m.began)); len(wrong) > 0 {
					m.fail("%s: %s:\n\t%s", when, n.name, strings.Join(head(wrong, 4), "\n\t"))
					return
				}
			}
		}
	}
}

// gapsKnownTo returns the names of the nodes that have a gap according to n.
func (m *simulation) gapsKnownTo(n *simNode) (names []string) {
	s, err := n.running().status()
	require.NoError(m.t, err)
	for _, node := range s.Nodes {
		if len(node.Gaps) > 0 {
			names = append(names, node.Name)
		}
	}
	return names
}

// formerReplica has x give up its shards while it has hints for b, which is down. When b returns, x is gone.
func (m *simulation) formerReplica() {
	x := m.nodes[0]
	peers, others := m.peersOf(x)
	b, id := peers[0], x.id()
	m.stop(b)
	m.mustWriteAll(x)
	require.Equal(m.t, http.StatusOK, x.running().do(context.Background(), http.MethodPost, "/api/v1/cluster/drain?node="+x.name, nil).Code)
	gaveUp := func() bool { // At least one shard of b.
		f, _ := x.placement().FormerOf(id)
		return slices.ContainsFunc(f.Shards, func(s series.Shard) bool {
			return slices.ContainsFunc(x.placement().Shards[s], func(r placement.Replica) bool {
				n, _ := x.placement().Node(r.Node)
				return n.Name == b.name
			})
		})
	}
	drained := func() bool { held, _ := x.placement().Holding(id); return held == 0 }
	if !m.eventually(3*time.Minute, drained) {
		m.fail("%s is not drained", x.name)
		return
	}
	time.Sleep(5 * time.Second)
	if !gaveUp() {
		m.fail("%s is no former replica of the shards of %s, although it has hints for it", x.name, b.name)
	}
	m.stop(x) // Gossip forgets the gaps that it has published.
	m.start(b)
	m.neverWrong("without the former replica", 10*time.Second)
	m.start(x)
	if !m.settle("the return") {
		return
	}
	if !m.eventually(10*time.Second, func() bool { return len(others[0].placement().Former) == 0 }) {
		m.fail("the former replicas are not released:\n%s", others[0].placement())
	}
	m.readAll("after the release")
}

// readOwnWrites has a replica refuse writes at once, so that they are acknowledged before it notices its gap. The node that
// took a write must read it immediately, as dependent rules do.
func (m *simulation) readOwnWrites() {
	for i, n := range m.nodes {
		for _, full := range []*simNode{m.nodes[(i+1)%len(m.nodes)], m.nodes[(i+3)%len(m.nodes)]} {
			m.mustWriteAll(n)
			full.full.Store(true)
			m.mustWriteAll(n)
			got := m.valuesAt(n, "count(timestamp(sim) == on () group_left max(timestamp(sim)))")
			if !strings.Contains(got, fmt.Sprintf(`"%d"]`, simSeries)) {
				m.fail("%s does not read its own write while the disk of %s is full: %s", n.name, full.name, got)
			}
			full.full.Store(false)
			time.Sleep(4 * time.Second) // The reported gaps expire.
			m.settle("a full disk")
		}
	}
}

// valuesAt returns the response to an instant query.
func (m *simulation) valuesAt(n *simNode, query string) string {
	return n.running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(query), nil).Body.String()
}

// silentNode cuts a node off from its peers, while gossip still reaches it through the others.
func (m *simulation) silentNode() {
	x := m.nodes[0]
	peers, others := m.peersOf(x)
	require.NotEmpty(m.t, others)
	m.mustWriteAll(others[0])
	m.net.Partition(names([]*simNode{x}), names(peers))
	time.Sleep(2 * time.Second)
	// The peers have noticed by now. Gossip picks its receivers at random, so a node may only get their report with the next full
	// exchange. The same holds for the end of the reports from when the cluster started.
	m.eventually(time.Minute, func() bool {
		return !slices.ContainsFunc(others, func(n *simNode) bool {
			return !slices.Contains(n.member().watched().Silent(), x.id().String()) ||
				slices.ContainsFunc(others, func(healthy *simNode) bool { return n.member().replicas.Silent(healthy.id()) })
		})
	})
	frames := m.metric(x, "barograph_router_frames_total{target=\"local\"}")
	for _, n := range others {
		if !slices.Contains(n.member().watched().Silent(), x.id().String()) {
			m.fail("%s does not know that %s is silent", n.name, x.name)
		}
		for _, healthy := range others {
			if n.member().replicas.Silent(healthy.id()) {
				m.fail("%s takes %s for silent", n.name, healthy.name)
			}
		}
		m.mustWriteAll(n)
	}
	if m.metric(x, "barograph_router_frames_total{target=\"local\"}") > frames {
		m.fail("writes were forwarded to the silent node")
	}
	for _, name := range m.gapsKnownTo(others[0]) {
		if slices.Contains(names(others), name) {
			m.fail("%s has a gap, although it shares no shard with the silent node", name)
		}
	}
	m.neverWrong("with a silent node", 2*time.Second)
}

// goodbye stops x cleanly, which opens no gap. Then x returns, but is cut off from b, and acknowledges writes without it.
func (m *simulation) goodbye() {
	x := m.nodes[0]
	peers, others := m.peersOf(x)
	b := peers[0]
	m.mustWriteAll(x)
	m.stop(x)
	for range 100 {
		time.Sleep(100 * time.Millisecond)
		if lacking := slices.DeleteFunc(m.gapsKnownTo(others[0]), func(name string) bool { return name == x.name }); len(lacking) > 0 {
			m.fail("%v have a gap after a clean shutdown", lacking)
			return
		}
	}
	m.net.Partition([]string{x.name}, []string{b.name})
	m.start(x)
	if !m.eventually(30*time.Second, x.running().node.Ready) {
		m.fail("%s does not start", x.name)
		return
	}
	m.mustWriteAll(x)
	m.stop(x) // It has hints now, and says no goodbye. Gossip forgets the gaps that it has published.
	m.neverWrong("after the return", 5*time.Second)
	if !slices.Contains(m.gapsKnownTo(b), b.name) {
		m.fail("%s still trusts the goodbye", b.name)
	}
}

// configure gives a node its own configuration file.
func (m *simulation) configure(n *simNode, keys string) {
	n.cfg.ConfigFile = filepath.Join(m.t.TempDir(), "barograph.yml")
	require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, []byte("barograph: {self_scrape: {enabled: false}, "+keys+"}"), 0o600))
}

// limitSeries gives the nodes of the last zone a lower limit than the others, and no node has room for all series.
func (m *simulation) limitSeries() {
	for i, n := range m.nodes {
		m.configure(n, fmt.Sprintf("limits: {active_series: %d}", []int{simSeries - 10, simSeries - 10, 1}[i%3]))
	}
}

// seriesLimit checks that only coordinators apply the limit, each to its own series.
func (m *simulation) seriesLimit() {
	down := m.nodes[2]
	m.stop(down)
	m.mustWriteAll(m.nodes[0])
	m.start(down)
	if !m.settle("the delivery of hints beyond the limit") {
		return
	}
	for _, n := range m.nodes { // Known series are accepted, also by a node that is over its limit.
		m.mustWriteAll(n)
		if routed := m.metric(n, "barograph_router_series"); routed >= simSeries-10 {
			m.fail("the router of %s has %d series", n.name, routed)
		}
	}
	var body strings.Builder
	for i := range 20 {
		fmt.Fprintf(&body, "more{i=\"%d\"} 1\n", i)
	}
	w := down.running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body.String()))
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "err-barograph-too-many-series") || !strings.Contains(w.Body.String(), "20 samples") {
		m.fail("new series beyond the limit: %d %s", w.Code, w.Body)
	}
	if got := m.valuesAt(down, "more"); strings.Contains(got, "__name__") {
		m.fail("rejected series were stored by another replica: %s", got)
	}
	time.Sleep(seenAfter)
	m.readAll("at the limit")
}

// outageOfOneSet takes the quorum from one replica set. The other coordinators still succeed, but all requests fail.
func (m *simulation) outageOfOneSet() {
	peers, others := m.peersOf(m.nodes[0])
	m.kill(m.faults, 100, peers...)
	began := time.Now()
	for time.Since(began) < 8*time.Second {
		for _, n := range append(others, m.nodes[0]) {
			if m.writeAll(n) {
				m.fail("%s acknowledges a write without a quorum", n.name)
			}
		}
		time.Sleep(500 * time.Millisecond)
	}
	if m.metric(others[0], "barograph_coordinator_forwarded_samples_total") == 0 {
		m.fail("%s has coordinated nothing", others[0].name)
	}
	reports, _ := arrival.Gather(context.Background(), m.nodes[0].member().cluster, 0, 0)
	require.Len(m.t, reports, len(others))
	for _, r := range reports {
		if r.Able < began.UnixMilli() {
			m.fail("a node reports no outage: %+v", r)
		}
	}
}

func (m *simulation) enablePairs() {
	for _, n := range m.nodes {
		m.configure(n, "ha: {enabled: true, cluster_label: pair}")
	}
}

// pairsAndMetadata writes what needs more than a shard: samples of an HA pair, metadata, and two series with one fingerprint.
func (m *simulation) pairsAndMetadata() {
	twins := []string{"xxxxxxxxxxxxxxxaaaaaaaaaaaaaaaa", "xxxxxxxxxxxxxxxryZgyHIekEpWifhI"}
	fingerprint := func(i int) series.Fingerprint {
		return series.FromStrings("__name__", "twin", "i", twins[i]).Fingerprint()
	}
	require.Equal(m.t, fingerprint(0), fingerprint(1))
	rng := rand.New(rand.NewPCG(1, 1))
	for round, n := range m.nodes {
		for value, replica := range []string{"elected", "other"} {
			time.Sleep(100 * time.Millisecond)
			req := &prompb.WriteRequest{}
			for i := range simSeries {
				req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
					Labels: []prompb.Label{
						{Name: "__name__", Value: "paired"}, {Name: "__replica__", Value: replica}, {Name: "i", Value: fmt.Sprint(i)}, {Name: "pair", Value: "p"},
					},
					Samples: []prompb.Sample{{Timestamp: time.Now().UnixMilli(), Value: float64(value + 1)}},
				})
			}
			require.True(m.t, m.deliver(m.t.Context(), m.nodes, rng.IntN(len(m.nodes)), req))
		}
		require.True(m.t, m.send(n, fmt.Sprintf("# HELP metric%d Help %[1]d.\n# TYPE metric%[1]d gauge\nmetric%[1]d 1\ntwin{i=%q} 1\ntwin{i=%q} 2\n", round, twins[0], twins[1])))
	}
	time.Sleep(seenAfter)
	for _, n := range m.nodes {
		for query, want := range map[string]int{"sum(sum_over_time(paired[1h]))": simSeries * len(m.nodes), "sum(sum_over_time(twin[1h]))": 3 * len(m.nodes), "count(twin)": 2} {
			if got := m.valuesAt(n, query); !strings.Contains(got, fmt.Sprintf(`"%d"]`, want)) {
				m.fail("%s: %s is not %d: %s", n.name, query, want, got)
			}
		}
		if got := n.running().do(context.Background(), http.MethodGet, "/api/v1/metadata", nil).Body.String(); strings.Count(got, `"Help `) != len(m.nodes) {
			m.fail("%s lacks metadata: %s", n.name, got)
		}
	}
}

// failover has a coordinator die or freeze after it has taken a write, and before it has acknowledged it.
func (m *simulation) failover() {
	const hop = 100 * time.Millisecond
	receiver, coordinator := m.nodes[0], m.nodes[3] // in the same zone
	for _, fault := range []string{"freezes", "dies"} {
		m.mustWriteAll(receiver)
		peers, _ := m.peersOf(coordinator)
		for _, peer := range peers {
			m.net.Delay(peer.name, coordinator.name, 2*hop, 2*hop)
		}
		stored := m.metric(peers[0], "barograph_stream_received_samples_total")
		time.AfterFunc(hop, func() {
			if m.metric(peers[0], "barograph_stream_received_samples_total") == stored {
				m.fail("%s has not taken the write", coordinator.name)
			}
			if m.note("FAULT: %s %s", coordinator.name, fault); fault == "dies" {
				m.kill(m.faults, 0, coordinator)
			} else {
				m.pause(coordinator)
			}
		})
		for i, limit := range slices.Concat([]time.Duration{2 * time.Second}, slices.Repeat([]time.Duration{hop}, 30)) {
			began := time.Now()
			if m.mustWriteAll(receiver); time.Since(began) > limit {
				m.fail("write %d took %s after the coordinator %s", i, time.Since(began), fault)
			}
			time.Sleep(2 * hop)
		}
		for _, peer := range peers {
			m.net.Delay(peer.name, coordinator.name, 0, time.Millisecond)
		}
		m.heal()
		if !m.settle("the failover") {
			return
		}
		m.awaitHealedLinks(receiver, coordinator)
		m.mustWriteAll(receiver) // This one may be the probe.
		time.Sleep(hop)
		before := m.metric(coordinator, "barograph_coordinator_forwarded_samples_total")
		if m.mustWriteAll(receiver); m.metric(coordinator, "barograph_coordinator_forwarded_samples_total") == before {
			m.fail("%s is still avoided", coordinator.name)
		}
		time.Sleep(seenAfter)
		m.readAll("after the failover")
	}
}

// awaitHealedLinks waits until an observer counts a node that was paused as fit. The timers of a paused node keep running. If its
// probes fail before gossip gives up on its peers, it leaves its work to the others for a minute (package links).
func (m *simulation) awaitHealedLinks(observer, n *simNode) {
	hasHealed := func() bool {
		return len(n.member().cluster.Links().Links()) == 0 && observer.running().node.fitness.Fit(n.id())
	}
	if hasHealed() {
		return
	}

	m.note("the links of %s are healing", n.name)
	if !m.eventually(time.Minute+10*time.Second, hasHealed) {
		m.fail("%s still takes %s for unfit", observer.name, n.name)
	}
}

// cachedResults has other replicas answer for the preferred one, which then misses late samples. Cached steps must not hide
// them.
func (m *simulation) cachedResults() {
	asker, preferred, writer := m.nodes[0], m.nodes[3], m.nodes[1] // The first two are in the same zone.
	end := time.Now().Truncate(time.Minute)
	want := 0
	writeLate := func() {
		var body strings.Builder
		for i := range simSeries {
			fmt.Fprintf(&body, "late{i=\"%d\"} 1 %d\n", i, end.UnixMilli()-int64(want))
		}
		require.True(m.t, m.send(writer, body.String()))
		want += simSeries
		time.Sleep(seenAfter)
	}
	check := func(when string, steps int) {
		form := url.Values{
			"query": {fmt.Sprintf("sum(count_over_time(late[%dm]))", steps)}, "step": {"60"},
			"start": {fmt.Sprint(end.Unix() - 60*int64(steps))}, "end": {fmt.Sprint(end.Unix())},
		}
		for range 2 {
			got := asker.running().do(context.Background(), http.MethodGet, "/api/v1/query_range?"+form.Encode(), nil).Body.String()
			if !strings.Contains(got, fmt.Sprintf(`"%d"]`, want)) {
				m.fail("%s, the query does not count %d samples: %s", when, want, got)
			}
		}
	}
	hits := func() int { return int(m.metric(asker, `barograph_result_cache_requests_total{result="hit"}`)) }
	writeLate()
	check("without faults", 2)
	require.Equal(m.t, 1, hits())

	m.net.Delay(preferred.name, asker.name, 1500*time.Millisecond, 1500*time.Millisecond)
	check("with a slow replica", 3)
	require.Positive(m.t, m.metric(asker, `barograph_fanout_hedges_total{result="won"}`))
	m.clear()
	preferred.full.Store(true)
	writeLate()
	check("after a write that the preferred replica missed", 2)
	check("after a write that the preferred replica missed", 3)
	preferred.full.Store(false)
	m.settle("a full disk")

	for _, n := range m.nodes[3:] { // Whichever replicas an entry was read from, one of them is away for a write.
		check("before "+n.name+" freezes", 3)
		m.pause(n)
		writeLate()
		check("while "+n.name+" is frozen", 3)
		m.resume(n)
		check("after "+n.name+" has resumed", 3)
		m.settle("a frozen node")
	}
	require.Greater(m.t, hits(), 6)
}
