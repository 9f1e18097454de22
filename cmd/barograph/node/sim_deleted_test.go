package node

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestDeletionWhileANodeIsLost(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"it keeps its replicas": {3, 3, (*simulation).deleteWhileLost},
		"its shards have moved": {4, 3, (*simulation).deleteWhileLost},
	})
}

func (m *simulation) deleteWhileLost() {
	const holdTime, overTheMoves = 20 * time.Second, 2 * time.Minute
	for _, n := range m.nodes {
		n.cfg.Cluster.HoldTime = config.Duration(holdTime)
		n.cfg.Cluster.Shards = monthShards
	}
	m.startReady()
	lost := m.nodes[2]
	m.put(lost, time.Now(), 1)
	time.Sleep(seenAfter)
	m.stop(lost)
	time.Sleep(holdTime + overTheMoves)

	m.admin(m.nodes[0], "delete_series?match[]=some")
	time.Sleep(5 * time.Second) // The leader trims the list of deletions every second.
	m.startReady()
	m.expect("the return", 0, m.nodes...)

	require.True(m.t, m.eventually(time.Minute, func() bool { return storageOf(lost).Deleted() > 0 }), "it learns of the deletion")
	m.stop(lost)
	require.Empty(m.t, m.held(lost))
}

// deleted has a node be away while samples are deleted: those that it had, and those that the others kept for
// it. They are seen nowhere again, also not on its return; what is written after the deletion stays.
func (m *simulation) deleted() {
	away := m.nodes[2]
	begin := time.Now()
	m.put(m.nodes[0], begin, 1)
	m.stop(away)
	time.Sleep(10 * time.Second)
	m.put(m.nodes[1], begin.Add(5*time.Second), 2)
	m.admin(m.nodes[0], "delete_series?match[]=some&match[]=none")
	m.expect("the deletion", 0, m.nodes[:2]...)

	time.Sleep(time.Second)
	want := map[sampleKey]float64{}
	for at, v := range map[time.Time]float64{begin.Add(time.Millisecond): 3, time.Now(): 4} { // As old as what was deleted, and new.
		for _, k := range m.put(m.nodes[1], at, v) {
			want[k] = v
		}
	}
	m.expect("what came later", len(want), m.nodes[:2]...)
	m.start(away)
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		m.expect("the return", len(want), m.nodes...)
	}
	if !m.settle("the return") {
		return
	}
	m.admin(away, "clean_tombstones")
	m.expect("cleaning", len(want), m.nodes...)
	for _, n := range m.nodes {
		m.stop(n)
		got := m.held(n)
		for k, v := range got {
			if want[k] != v {
				m.fail("%s has %v of %v", n.name, v, k)
			}
		}
		if len(got) != len(want) {
			m.fail("%s has %d samples, not %d", n.name, len(got), len(want))
		}
	}
}

const someSeries = 40

// put writes a sample of some series.
func (m *simulation) put(n *simNode, at time.Time, v float64) (keys []sampleKey) {
	var b strings.Builder
	for i := range someSeries {
		fmt.Fprintf(&b, "some{i=\"%d\"} %v %d\n", i, v, at.UnixMilli())
		keys = append(keys, sampleKey{i, at.UnixMilli()})
	}
	if w := n.running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(b.String())); w.Code/100 != 2 {
		m.fail("write: %d %s", w.Code, w.Body)
	}
	return keys
}

func (m *simulation) admin(n *simNode, what string) {
	m.note("%s: %s", n.name, what)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if w := n.running().do(ctx, http.MethodPost, "/api/v1/admin/tsdb/"+what, nil); w.Code != http.StatusNoContent {
		m.fail("%s: %d %s", what, w.Code, w.Body)
	}
}

// expect asks nodes that are ready for how many samples there are. One that has just started may not be able to
// say yet.
func (m *simulation) expect(after string, samples int, nodes ...*simNode) {
	want := `"result":[]`
	if samples > 0 {
		want = fmt.Sprintf(`,"%d"]}]`, samples)
	}
	query := "/api/v1/query?explain=1&query=" + url.QueryEscape("sum(count_over_time(some[1h]))")
	for _, n := range nodes {
		p := n.running()
		if !p.node.Ready() {
			continue
		}
		w := p.do(context.Background(), http.MethodGet, query, nil)
		early := w.Code == http.StatusServiceUnavailable && time.Since(p.node.started) < time.Second
		if !early && !strings.Contains(w.Body.String(), want) {
			m.fail("after %s %s says %d %s", after, n.name, w.Code, w.Body)
		}
	}
}
