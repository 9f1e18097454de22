package node

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var overloadScenarios = map[string]struct {
	nodes int
	play  func(*simulation)
}{
	"three nodes":     {3, (*simulation).keepsItsRate},
	"six nodes":       {6, (*simulation).keepsItsRate},
	"frozen node":     {6, func(m *simulation) { m.sickNode(m.pause, m.resume, 0.85) }},
	"slow disk":       {6, func(m *simulation) { m.sickNode(setSlow(true), setSlow(false), 0.7) }},
	"rolling restart": {3, (*simulation).restartUnderOverload},
	"HA pair":         {3, (*simulation).pairWithBacklog},
	"import":          {3, (*simulation).importUnderOverload},
	"cost rules":      {3, (*simulation).costRulesUnderOverload},
	"scarce memory":   {3, (*simulation).refusalsWithScarceMemory},
}

func setSlow(slow bool) func(*simNode) { return func(n *simNode) { n.store.slow.Store(slow) } }

func TestOverload(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario != "" {
		c := overloadScenarios[*simScenario]
		bubble.Test(t, func(t *testing.T) {
			s := newScenario(t, c.nodes, 3)
			s.setZones(3)
			for _, n := range s.nodes {
				n.cfg.Cluster.OutboxSize = 0
			}
			const config = "barograph: {self_scrape: {enabled: false}, ha: {enabled: true}}"
			require.NoError(t, os.WriteFile(s.nodes[0].cfg.ConfigFile, []byte(config), 0o600))
			s.flood = s.newFlood()
			s.run(func(m *simulation) {
				c.play(m)
				m.flood.stop()
				if m.settle("the overload") {
					time.Sleep(2 * seenAfter)
					m.verify()
					m.flood.verify()
				}
			})
		})
		return
	}
	for name := range overloadScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			apart(t, "TestOverload", simLimit, "-sim.scenario="+name)
		})
	}
}

// loadFigures describe a period of load.
type loadFigures struct {
	share         float64 // acknowledged samples, as a share of what all stores together can take with three replicas
	amplification float64 // appended samples for each acknowledged one, divided by the number of replicas
	slowestWrite  time.Duration
	window        float64 // mean of the observed nodes
}

// observe sends current writes to some nodes for a while, and measures the flood.
func (m *simulation) observe(what string, d time.Duration, nodes []*simNode) (f loadFigures) {
	appended := func() (samples int64) {
		for _, n := range m.nodes {
			samples += n.store.samples.Load()
		}
		return samples
	}
	began, ackedBefore, appendedBefore, writes := time.Now(), m.flood.samples.Load(), appended(), 0
	for ; time.Since(began) < d; writes++ {
		n, sent := nodes[writes%len(nodes)], time.Now()
		m.mustWriteAll(n)
		f.slowestWrite = max(f.slowestWrite, time.Since(sent))
		f.window += m.metric(n, "barograph_admission_window_samples")
		time.Sleep(300 * time.Millisecond)
	}
	acked := float64(m.flood.samples.Load() - ackedBefore + int64(writes*simSeries))
	f.share = acked * 3 * simSampleCost.Seconds() / time.Since(began).Seconds() / float64(len(m.nodes))
	f.amplification, f.window = float64(appended()-appendedBefore)/acked/3, f.window/float64(writes)
	m.note("%s: %+v", what, f)
	return f
}

func (m *simulation) keepsItsRate() {
	calm := m.observe("without load", 3*time.Second, m.nodes)
	m.flood.start(sendersPerNode)
	loaded := m.observe("under overload", 30*time.Second, m.nodes)
	if loaded.share < 0.85 || loaded.amplification > 1.1 || loaded.slowestWrite > 2*time.Second {
		m.fail("under overload: %+v", loaded)
	}
	for _, n := range m.nodes {
		if hints := m.metric(n, "barograph_router_missed_frames_total"); hints > 0 {
			m.fail("%s has stored %v hints for nodes that are as fast as itself", n.name, hints)
		}
	}
	problems := m.nodes[0].running().do(context.Background(), http.MethodGet, "/api/v1/status/problems", nil).Body.String()
	if !strings.Contains(problems, `"id":"overloaded"`) {
		m.fail("the overload is not among the problems: %s", problems)
	}
	m.flood.stop()
	time.Sleep(2 * time.Second)
	if after := m.observe("afterwards", 3*time.Second, m.nodes); after.slowestWrite > calm.slowestWrite+50*time.Millisecond {
		m.fail("a write takes %s after the overload, and took %s before", after.slowestWrite, calm.slowestWrite)
	}
}

// sickNode checks that a fault of one node does not shrink the windows of the others, and that the cluster keeps a share of its
// rate. A slow disk costs more than a frozen node, because writes still wait for it.
func (m *simulation) sickNode(fault, heal func(*simNode), keeps float64) {
	sick, others := m.nodes[0], m.nodes[1:]
	m.flood.start(sendersPerNode)
	time.Sleep(3 * time.Second)
	before := m.observe("before the fault", 15*time.Second, others)
	fault(sick)
	m.observe("as the fault begins", 5*time.Second, others)
	during := m.observe("during the fault", 20*time.Second, others)
	heal(sick)
	if during.share < keeps*before.share || during.amplification > 1.1 || during.window < 0.75*before.window {
		m.fail("before the fault: %+v; during it: %+v", before, during)
	}
}

func (m *simulation) restartUnderOverload() {
	m.flood.start(sendersPerNode)
	for i, n := range m.nodes {
		time.Sleep(6 * time.Second)
		began := time.Now()
		m.stop(n)
		if took := time.Since(began); took > 7*time.Second {
			m.fail("%s took %s to stop", n.name, took)
		}
		m.mustWriteAll(m.nodes[(i+1)%len(m.nodes)])
		m.start(n)
		if !m.eventually(time.Minute, n.running().node.Ready) {
			m.fail("%s does not become ready under overload", n.name)
		}
	}
}

// occupant is a write that lasts for a time.
type occupant time.Duration

func (d occupant) Append(context.Context, *ingest.Batch) (ingest.Result, error) {
	time.Sleep(time.Duration(d))
	return ingest.Result{}, nil
}

// occupy fills the window of a node, so that it refuses all writes of clients for a time.
func (n *simNode) occupy(d time.Duration) {
	a := admission.Appender{Gate: n.running().node.admission, Next: occupant(d)}
	_, _ = a.Append(context.Background(), &ingest.Batch{Times: make([]int64, 100*simWindow)})
}

// pairWithBacklog has both replicas of a pair replay ten minutes. The elected one delivers half of its series, and is then
// refused for longer than the failover timeout. Electing the other one would leave a gap in the remaining series.
func (m *simulation) pairWithBacklog() {
	began := time.Now()
	replay := func(replica string, to, from, until int) {
		for at := began.Add(-10 * time.Minute); at.Before(began); at = at.Add(scrapeInterval) {
			req := &prompb.WriteRequest{}
			for i := from; i < until; i++ {
				req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
					Labels: []prompb.Label{
						{Name: "__name__", Value: "paired"}, {Name: "__replica__", Value: replica}, {Name: "cluster", Value: "eu"}, {Name: "i", Value: strconv.Itoa(i)},
					},
					Samples: []prompb.Sample{{Timestamp: at.UnixMilli() + int64(replica[0]), Value: 1}},
				})
			}
			m.deliver(context.Background(), m.nodes, to, req)
			if replica == "b" {
				time.Sleep(2 * time.Second)
			}
		}
	}
	replay("a", 0, 0, 10)
	var all sync.WaitGroup
	all.Go(func() { m.nodes[0].occupy(70 * time.Second) })
	time.Sleep(time.Second)
	all.Go(func() { replay("a", 0, 10, 20) })
	replay("b", 1, 0, 20)
	all.Wait()
	if m.metric(m.nodes[0], `barograph_admission_refused_total{class="backlog"}`) < 8 {
		m.fail("the elected replica was not refused")
	}
	m.expectCount("sum(count_over_time(paired[1h]))", 20*40)
}

// importUnderOverload checks that a text import that has begun waits for a node that refuses writes.
func (m *simulation) importUnderOverload() {
	const lines = 100_000
	var body strings.Builder
	for i := range lines {
		fmt.Fprintf(&body, "imported{i=\"%d\"} 1 %d\n", i%10, time.Now().Add(-time.Hour).UnixMilli()+int64(i))
	}
	n := m.nodes[0]
	var occupied sync.WaitGroup
	occupied.Go(func() {
		time.Sleep(time.Millisecond)
		n.occupy(20 * time.Second)
	})
	w := n.running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body.String()))
	occupied.Wait()
	if w.Code != http.StatusOK || m.metric(n, `barograph_admission_refused_total{class="backlog"}`) == 0 {
		m.fail("the import has failed, or was never refused: %d %s", w.Code, w.Body)
	}
	m.expectCount("sum(count_over_time(imported[2h]))", lines)
}

// refusalsWithScarceMemory checks that no route lets a sender repeat a refused request at once.
func (m *simulation) refusalsWithScarceMemory() {
	n := m.nodes[0]
	limits := n.running().node.limits
	for !limits.MemoryScarce() {
		hold := limits.Hold()
		require.NoError(m.t, hold.Grow(limits.Options().RequestBytes/8))
		m.t.Cleanup(hold.Release)
	}

	var occupied sync.WaitGroup
	defer occupied.Wait()
	occupied.Go(func() { n.occupy(20 * time.Second) })
	synctest.Wait()

	written, err := m.flood.request(0).Marshal()
	require.NoError(m.t, err)
	for _, c := range []struct{ path, contentType, body string }{
		{"/api/v1/write", "application/x-protobuf", string(snappy.Encode(nil, written))},
		{"/api/v1/import/prometheus", "text/plain", "imported 1\n"},
		{"/otlp/v1/metrics", "application/json", exported("usage")},
	} {
		r := httptest.NewRequestWithContext(m.t.Context(), http.MethodPost, c.path, strings.NewReader(c.body))
		r.Header.Set("Content-Type", c.contentType)
		w, began := httptest.NewRecorder(), time.Now()
		n.running().handler.ServeHTTP(w, r)

		require.Equal(m.t, http.StatusServiceUnavailable, w.Code, c.path)
		require.Contains(m.t, w.Body.String(), "their share of in_flight_bytes", c.path)
		require.Equal(m.t, 3*time.Second, time.Since(began), c.path)
	}
}

// costRulesUnderOverload checks that relabeling and retention rules hold during a flood, and that retries count no dropped sample twice.
func (m *simulation) costRulesUnderOverload() {
	const requests = 5
	rules, n := digitRules{{"0", 1}}, m.nodes[0]
	config := "barograph: {self_scrape: {enabled: false}, " + rules.yaml() + `}
receive_relabel_configs:
- {source_labels: [__name__], regex: noise, action: drop}
- {source_labels: [__name__], regex: flood|old, target_label: relabeled, replacement: 'yes'}`
	require.NoError(m.t, os.WriteFile(n.cfg.ConfigFile, []byte(config), 0o600))
	for _, n := range m.nodes {
		require.NoError(m.t, n.running().node.Reload())
	}
	m.flood.start(sendersPerNode)
	var occupied sync.WaitGroup
	occupied.Go(func() { n.occupy(10 * time.Second) })
	time.Sleep(time.Second)
	for i := range requests {
		req := &prompb.WriteRequest{}
		for _, name := range []string{"noise", "old"} {
			req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
				Labels:  []prompb.Label{{Name: "__name__", Value: name}, {Name: "i", Value: strconv.Itoa(i)}},
				Samples: []prompb.Sample{{Timestamp: time.Now().AddDate(0, 0, -3).UnixMilli()}},
			})
		}
		m.deliver(context.Background(), m.nodes, 0, req)
	}
	occupied.Wait()
	require.EqualValues(m.t, requests, m.metric(n, `barograph_ingest_dropped_samples_total{rule="1"}`))
	const stored = `sum(count_over_time(old{relabeled="yes"}[5d]))`
	m.expectCount(stored, requests)
	_, ok := data[retentionrules.Status](n.running(), http.MethodPost, retentionrules.ConfirmPath+"?id="+m.awaitRules(n, rules).Pending.ID)
	require.True(m.t, ok)
	if loaded := m.observe("under overload", 10*time.Second, m.nodes); loaded.share < 0.85 {
		m.fail("under overload: %+v", loaded)
	}
	m.expectCount(stored, requests-1)
}

func (m *simulation) expectCount(query string, want int) {
	time.Sleep(2 * seenAfter)
	w := m.nodes[1].running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+query, nil)
	if !strings.Contains(w.Body.String(), fmt.Sprintf(`,"%d"]`, want)) {
		m.fail("%s is not %d: %s", query, want, w.Body)
	}
}
