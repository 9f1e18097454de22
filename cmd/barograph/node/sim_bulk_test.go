package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// bulkScenarios are the situations in which an import of chunks could lose samples. All have three replicas.
var bulkScenarios = map[string]struct {
	nodes int
	play  func(*simulation)
}{
	"node down": {5, (*simulation).importWithoutNode},
	"deletion":  {3, (*simulation).importAfterDeletion},
	"move":      {4, (*simulation).importDuringMove},
}

func TestChunkImport(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		for name := range bulkScenarios {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				apart(t, "TestChunkImport", simLimit, "-sim.scenario="+name)
			})
		}
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c := bulkScenarios[*simScenario]
		newScenario(t, c.nodes, 3).run(c.play)
	})
}

// RoundTrip lets an HTTP client call the node.
func (n *simNode) RoundTrip(r *http.Request) (*http.Response, error) {
	p := n.running()
	if p == nil {
		return nil, errors.New("connection refused")
	}
	return p.do(r.Context(), r.Method, r.URL.Path, r.Body).Result(), nil
}

func (n *simNode) bulkClient() *bulk.Client {
	return bulk.NewClient(&url.URL{Scheme: "http", Host: n.name, Path: "/"}, &http.Client{Transport: n})
}

func (n *simNode) sendChunks(all []chunk.Series) error {
	s := n.bulkClient().NewSender(context.Background(), bulk.SenderOptions{})
	defer s.Close()
	for _, one := range all {
		if err := s.Add(one); err != nil {
			return err
		}
	}
	if err := s.Flush(); err != nil || len(s.Result().Rejected) == 0 {
		return err
	}
	return fmt.Errorf("rejected: %+v", s.Result().Rejected)
}

// imported has the samples that a scenario has imported.
type imported map[sampleKey]float64

// add returns ten samples of each series, a minute apart.
func (h imported) add(from time.Time) (all []chunk.Series) {
	for i := range someSeries {
		var ts []int64
		var vs []float64
		for j := range 10 {
			ts, vs = append(ts, from.Add(time.Duration(j)*time.Minute).UnixMilli()), append(vs, float64(i*j))
			h[sampleKey{i, ts[j]}] = vs[j]
		}
		c, _ := chunk.EncodeFloats(nil, ts, vs)
		all = append(all, chunk.Series{Labels: series.FromStrings("__name__", "imported", "i", fmt.Sprint(i)), Chunks: []chunk.Chunk{c}})
	}
	return all
}

func (m *simulation) mustImport(n *simNode, all []chunk.Series) {
	m.note("import through %s", n.name)
	if err := n.sendChunks(all); err != nil {
		m.fail("the import through %s: %v", n.name, err)
	}
}

// counts checks how many imported samples a node finds. The query ends long ago, where only the gaps of imports reach.
func (m *simulation) counts(n *simNode, samples int) (answered bool) {
	query := url.Values{"query": {"sum(count_over_time(imported[20d] offset 1d))"}}
	w := n.running().do(context.Background(), http.MethodGet, "/api/v1/query?"+query.Encode(), nil)
	if w.Code == http.StatusOK && !strings.Contains(w.Body.String(), fmt.Sprintf(`,"%d"]}]`, samples)) {
		m.fail("%s should find %d samples: %s", n.name, samples, w.Body)
	}
	return w.Code == http.StatusOK
}

// startAndQuery starts a node, and queries it from the moment at which it is ready until it has repaired a gap.
func (m *simulation) startAndQuery(n *simNode, samples int) {
	m.start(n)
	for !n.running().node.Ready() {
		time.Sleep(100 * time.Microsecond)
	}
	if !m.counts(n, samples) {
		m.fail("%s does not answer its first query", n.name)
	}
	for wait := time.Millisecond; m.metric(n, "barograph_repair_closed_gaps_total") == 0; wait = min(2*wait, time.Second) {
		if time.Since(n.running().node.started) > time.Minute {
			m.fail("%s repairs no gap", n.name)
			return
		}
		time.Sleep(wait)
		m.counts(n, samples)
	}
}

// allReplicasHave stops all nodes, and checks that each has the samples of its shards.
func (m *simulation) allReplicasHave(h imported) {
	if !m.settle("the import") {
		return
	}
	p := m.nodes[0].placement()
	for _, n := range m.nodes {
		if !m.counts(n, len(h)) {
			m.fail("%s does not answer", n.name)
		}
	}
	for _, n := range m.nodes {
		id := n.running().node.cluster().Self()
		m.stop(n)
		held, lacks := m.held(n), 0
		for k, v := range h {
			shard := series.FromStrings("__name__", "imported", "i", fmt.Sprint(k.series)).Fingerprint().Shard(p.Bits)
			if got, ok := held[k]; p.Holds(shard, id) && (!ok || got != v) {
				lacks++
			}
		}
		if lacks > 0 {
			m.fail("%s lacks %d samples of its shards", n.name, lacks)
		}
	}
}

func daysAgo(n int) time.Time { return time.Now().Add(-time.Duration(n) * 24 * time.Hour) }

// importWithoutNode has a node miss an import, and return when the coordinator is down.
func (m *simulation) importWithoutNode() {
	h := imported{}
	stored := func() (n float64) {
		for _, node := range m.nodes {
			n += m.metric(node, "barograph_storage_imported_samples_total")
		}
		return n
	}
	first := h.add(daysAgo(10))
	for _, n := range m.nodes[:2] {
		if m.mustImport(n, first); stored() != float64(3*len(h)) {
			m.fail("the replicas have stored %v samples after the import through %s, not three times %d", stored(), n.name, len(h))
		}
	}

	coordinator, away := m.nodes[0], m.nodes[1]
	m.kill(m.faults, 0, away) // The others have not noticed yet.
	m.mustImport(coordinator, h.add(daysAgo(5)))
	m.kill(m.faults, 0, m.nodes...) // The gap must be on disk.
	m.startAll(m.nodes[2:])
	time.Sleep(10 * time.Second)
	m.startAndQuery(away, len(h))
	m.start(coordinator)
	m.allReplicasHave(h)
}

// importAfterDeletion restores deleted samples while a node that still has them is down.
func (m *simulation) importAfterDeletion() {
	h, away := imported{}, m.nodes[2]
	all := h.add(daysAgo(5))
	m.mustImport(m.nodes[0], all)
	m.stop(away)
	m.admin(m.nodes[0], "delete_series?match[]=imported")
	m.mustImport(m.nodes[1], all)
	m.counts(m.nodes[0], len(h))

	// The node can't append to its Raft log, so its repair starts long before it learns what was deleted.
	away.mute.Store(true)
	time.AfterFunc(10*time.Second, func() { away.mute.Store(false) })
	m.startAndQuery(away, len(h))
	time.Sleep(20 * time.Second)
	m.allReplicasHave(h)
}

// importDuringMove imports all the time while a node is drained, and while one that receives its shards restarts.
func (m *simulation) importDuringMove() {
	h, rng := imported{}, rand.New(rand.NewPCG(m.seed, 3))
	drained, receiver := m.nodes[3], m.nodes[2]
	if w := m.nodes[0].running().do(context.Background(), http.MethodPost, "/api/v1/cluster/drain?node="+drained.name, nil); w.Code != http.StatusOK {
		m.fail("drain: %s", w.Body)
	}
	id, whileFilling := drained.running().node.cluster().Self(), 0
	for i := 0; ; i++ {
		p := m.nodes[0].placement()
		if replicas, _ := p.Holding(id); replicas == 0 {
			break
		}
		if _, filling := p.Holding(receiver.running().node.cluster().Self()); filling > 0 {
			whileFilling++
		}
		if i == 300 {
			m.fail("the node is not drained")
			return
		}
		if whileFilling == 6 {
			m.kill(m.faults, 100, receiver)
			m.mustImport(m.nodes[0], h.add(daysAgo(9)))
			m.start(receiver)
			for whileFilling++; !receiver.running().node.Ready(); {
				time.Sleep(100 * time.Millisecond)
			}
		}
		m.mustImport(m.nodes[rng.IntN(len(m.nodes))], h.add(daysAgo(2+i%3)))
		time.Sleep(2*time.Second + time.Millisecond) // No two imports have the same timestamps.
		m.counts(m.nodes[rng.IntN(len(m.nodes))], len(h))
	}
	if whileFilling <= 6 {
		m.fail("only %d imports have met a move", whileFilling)
	}
	m.allReplicasHave(h)
}

// TestStandbyGetsImportedWindows imports a downsampled day into a region while a node of its standby is down.
func TestStandbyGetsImportedWindows(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestStandbyGetsImportedWindows", simLimit, "-sim.scenario=windows")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		for _, site := range []*simulation{c.region, c.copy} {
			for _, n := range site.nodes {
				require.NoError(t, n.cfg.Storage.Retention.Set("2d,5m:1y"))
			}
			if site.startAll(site.nodes); !site.settle("the first start") {
				return
			}
		}
		_, err := c.copy.nodes[0].bulkClient().Describe(t.Context())
		require.ErrorContains(t, err, "standby")

		day := daysAgo(9).Truncate(24 * time.Hour)
		var all []chunk.Series
		for s := range 10 {
			var b chunk.Builder
			for i := range 2880 {
				require.NoError(t, b.Append(series.Sample{T: day.UnixMilli() + 1000 + int64(i)*30_000, V: float64(i * (s + 1) % 4001)}))
			}
			windows, err := chunk.Downsample(nil, b.Close(nil), (5 * time.Minute).Milliseconds())
			require.NoError(t, err)
			all = append(all, chunk.Series{Labels: series.FromStrings("__name__", "old_total", "s", fmt.Sprint(s)), Chunks: windows})
		}
		time.Sleep(20 * time.Second) // The standby has replicated the empty region.
		away := c.copy.nodes[2]
		c.copy.stop(away)
		c.region.mustImport(c.region.nodes[0], all)
		answers := map[string]string{}
		c.region.same(answers, day)
		require.Contains(t, answers["sum(count_over_time(old_total[1h]))"], `"1200"`)

		c.copy.nodes = c.copy.nodes[:2]
		time.Sleep(40 * time.Second)
		c.copy.same(maps.Clone(answers), day)
		c.copy.nodes = c.copy.nodes[:3]
		if c.copy.start(away); c.copy.settle("the return") {
			c.copy.same(answers, day)
		}
	})
}
