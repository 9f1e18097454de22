package node

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/replication"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simScenario = flag.String("sim.scenario", "", "run this scenario in this process, and print its history")

// scenarios are what befalls one of some nodes.
var scenarios = map[string]struct {
	nodes, factor int
	play          func(*simulation)
}{
	"lost":       {3, 3, (*simulation).lost},
	"forgotten":  {3, 3, (*simulation).forgotten},
	"wiped":      {3, 3, (*simulation).wiped},
	"restored":   {3, 3, (*simulation).restored},
	"rewound":    {3, 3, (*simulation).rewound},
	"damage":     {3, 3, (*simulation).damage},
	"leaderless": {3, 3, (*simulation).leaderless},
	"deleted":    {3, 3, (*simulation).deleted},
	"removed":    {2, 2, (*simulation).removed},
	"missed":     {5, 3, (*simulation).missed},
	"hold":       {3, 3, (*simulation).hold},
	"clock":      {3, 3, (*simulation).clock},
	"unheard":    {4, 3, (*simulation).unheard},
}

// TestRepair has a node miss or lose samples of which it hears nothing any more by itself, or miss that some were
// deleted or that it was removed: queries are not wrong meanwhile, and in the end it has what the others have.
func TestRepair(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario != "" {
		s := scenarios[*simScenario]
		bubble.Test(t, func(t *testing.T) { newScenario(t, s.nodes, s.factor).run(s.play) })
		return
	}
	for name := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			apart(t, "TestRepair", simLimit, "-sim.scenario="+name)
		})
	}
}

type scenario struct{ *simulation }

func newScenario(t *testing.T, nodes, factor int) scenario {
	m := &simulation{fleet: newFleet(t, 1, shape{nodes: nodes, factor: factor}), seed: 1, ledger: newBooks(), faults: rand.New(rand.NewPCG(1, 2))}
	for _, n := range m.nodes {
		n.cfg.Cluster.OutboxSize = 8 << 10
	}
	return scenario{m}
}

func (s scenario) run(play func(*simulation)) {
	defer func() {
		s.end()
		s.report()
	}()
	s.startAll(s.nodes)
	if s.settle("the first start") {
		play(s.simulation)
	}
}

// busy has clients write for a while, and ask.
func (m *simulation) busy(d time.Duration) {
	ctx, stop := context.WithTimeout(context.Background(), d)
	defer stop()
	var clients sync.WaitGroup
	for i := range uint64(3) {
		rng := rand.New(rand.NewPCG(m.faults.Uint64(), i))
		clients.Go(func() { m.write(ctx, rng, m.ledger) })
	}
	rng := rand.New(rand.NewPCG(m.faults.Uint64(), 9))
	clients.Go(func() { m.ask(ctx, rng, m.ledger) })
	clients.Wait()
}

// lost has a node be away for so long that others give up what they keep for it.
func (m *simulation) lost() {
	away := m.nodes[2]
	m.busy(5 * time.Second)
	m.stop(away)
	m.busy(60 * time.Second)
	if m.metric(m.nodes[0], "barograph_outbox_given_up_bytes_total") == 0 || m.metric(m.nodes[1], "barograph_outbox_given_up_bytes_total") == 0 {
		m.fail("nothing was given up")
	}
	m.start(away)
	m.repaired(away)
}

// forgotten has a node be away while the others lose what they keep for it, and that there was any.
func (m *simulation) forgotten() {
	away := m.nodes[2]
	m.busy(5 * time.Second)
	m.stop(away)
	m.busy(20 * time.Second)
	for _, n := range m.nodes[:2] {
		m.stop(n)
		require.NoError(m.t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, replication.OutboxDir)))
	}
	m.startAll(m.nodes)
	m.busy(5 * time.Second)
	m.repaired(away)
}

// missed has one node after the other not take what is written. Who has acknowledged it finds it at once, as rules
// do that read what the one before them has written, also while its disk keeps it from telling others.
func (m *simulation) missed() {
	writer, written := m.nodes[0], 0
	for _, misses := range m.nodes[1:] {
		misses.full.Store(true)
		writer.stuck.Store(true)
		time.Sleep(2 * gaps.SaveInterval)
		for range 10 {
			m.put(writer, time.Now(), 1)
			written += someSeries
			m.expect("a write that "+misses.name+" misses", written, writer)
			time.Sleep(time.Millisecond)
		}
		misses.full.Store(false)
		writer.stuck.Store(false)
		if !m.settle("all is well") {
			return
		}
		time.Sleep(2 * seenAfter)
	}
}

// unheard has two nodes after the other not reach each other, while gossip takes its time: what one acknowledges the other
// lacks, and who asks that has not heard of it.
func (m *simulation) unheard() {
	m.net.LossAll(1)
	for i, a := range m.nodes {
		for _, b := range m.nodes[i+1:] {
			heal := m.partition([]string{a.name}, []string{b.name})
			m.busy(5 * time.Second)
			heal()
			m.busy(time.Second)
		}
	}
}

// hold has a node be away for longer than the hold time: it is given up, and is taken in again.
func (m *simulation) hold() {
	for _, n := range m.nodes {
		m.stop(n)
		n.cfg.Cluster.HoldTime = config.Duration(20 * time.Second)
	}
	m.startAll(m.nodes)
	if !m.settle("the second start") {
		return
	}
	away := m.nodes[2]
	state := func() string {
		s, err := m.nodes[0].running().status()
		i := slices.IndexFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.Name == away.name })
		require.True(m.t, err == nil && i >= 0)
		return s.Nodes[i].State
	}
	m.stop(away)
	time.Sleep(10 * time.Second)
	before := state()
	time.Sleep(20 * time.Second)
	if after := state(); before != "active" || after != "lost" {
		m.fail("%s is %s, and later %s", away.name, before, after)
	}
	m.start(away)
	m.settle("the return")
}

// clock has that of a node be an hour late. It takes samples of now all the same, and evaluates no rules.
func (m *simulation) clock() {
	late := m.nodes[0]
	for _, n := range m.nodes {
		m.stop(n)
	}
	late.cfg.clock = func() time.Time { return time.Now().Add(-time.Hour) }
	alertmanager := m.addRules()
	defer alertmanager.close()
	m.startAll(m.nodes)
	if !m.settle("the second start") {
		return
	}
	time.Sleep(30 * time.Second) // One that was given the group before it was known is not any more.
	const evaluations = "barograph_rule_evaluation_duration_seconds_count"
	before := m.metric(late, evaluations)
	m.busy(20 * time.Second)
	after, others := m.metric(late, evaluations), m.metric(m.nodes[1], evaluations)+m.metric(m.nodes[2], evaluations)
	if after != before || others == 0 {
		m.fail("%s evaluates rules: %g, and then %g times; the others do %g times", late.name, before, after, others)
	}
	if ahead := m.metric(late, "barograph_cluster_clock_ahead_seconds"); math.Abs(ahead+3600) > 1 {
		m.fail("its clock is %g s ahead", ahead)
	}
}

// wiped has a node start with its identity and without its samples.
func (m *simulation) wiped() {
	away := m.nodes[1]
	m.busy(20 * time.Second)
	m.stop(away)
	for _, dir := range []string{"store", "wal"} {
		if err := away.mem.RemoveAll(filepath.Join(away.cfg.Storage.Path, dir)); err != nil {
			m.fail("%v", err)
		}
	}
	m.start(away)
	m.busy(5 * time.Second)
	m.repaired(away)
}

// restored has a node be given back what it had some time before. It lacks what was written since, also for times long
// before.
func (m *simulation) restored() {
	away, longAgo := m.nodes[1], time.Now().Add(-48*time.Hour)
	m.busy(20 * time.Second)
	copied := m.snapshot(away)
	m.busy(20 * time.Second)
	_, keys, late := m.ledger.batch(m.faults, longAgo)
	w := m.nodes[0].running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(late))
	require.Equal(m.t, http.StatusOK, w.Code, w.Body)
	m.ledger.acknowledge(keys)
	m.stop(away)
	m.restore(away, copied)
	m.start(away)
	for !away.running().node.Ready() {
		time.Sleep(time.Millisecond)
	}
	if ok, wrong := m.query(away.running(), m.ledger, longAgo, time.Hour); !ok || len(wrong) > 0 {
		m.fail("%s answers %t:\n\t%s", away.name, ok, strings.Join(wrong, "\n\t"))
	}
	m.busy(5 * time.Second)
	m.repaired(away)
}

// rewound has all nodes be given back what they had some time before.
func (m *simulation) rewound() {
	m.put(m.nodes[0], time.Now(), 1)
	time.Sleep(seenAfter)
	copied := map[*simNode]string{}
	for _, n := range m.nodes {
		copied[n] = m.snapshot(n)
	}
	m.put(m.nodes[0], time.Now(), 2)
	for _, n := range m.nodes {
		m.stop(n)
		m.restore(n, copied[n])
	}
	m.startAll(m.nodes)
	if m.settle("the return") {
		m.expect("the return", someSeries, m.nodes...)
	}
}

// snapshot makes one on a node, and returns its name.
func (m *simulation) snapshot(n *simNode) string {
	var made struct{ Data struct{ Name string } }
	w := n.running().do(context.Background(), http.MethodPost, "/api/v1/admin/tsdb/snapshot", nil)
	require.NoError(m.t, json.Unmarshal(w.Body.Bytes(), &made), w.Body)
	return made.Data.Name
}

// restore puts the store of a snapshot in the place of what a node has, whose process has ended.
func (m *simulation) restore(n *simNode, snapshot string) {
	data := n.cfg.Storage.Path
	require.NoError(m.t, errors.Join(n.mem.RemoveAll(filepath.Join(data, "store")), n.mem.RemoveAll(filepath.Join(data, "wal"))))
	require.NoError(m.t, n.mem.Rename(filepath.Join(data, "snapshots", snapshot, "store"), filepath.Join(data, "store")))
}

// leaderless has most voters unable to write down what is agreed upon, so that nothing can be changed. Writes and
// queries go on, by all nodes.
func (m *simulation) leaderless() {
	m.nodes[0].mute.Store(true)
	m.nodes[1].mute.Store(true)
	last := m.nodes[2].running()
	changes := func() bool { // Those that can't write notice by it.
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		s, err := last.status()
		return last.do(ctx, http.MethodPost, "/api/v1/admin/tsdb/delete_series?match[]=none", nil).Code == http.StatusNoContent ||
			err != nil || s.Leader != ""
	}
	for end := time.Now().Add(time.Minute); changes(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			m.fail("somebody leads still")
			return
		}
	}
	written := 0
	for range 10 {
		for _, n := range m.nodes {
			m.put(n, time.Now(), 1)
			written += someSeries
			time.Sleep(seenAfter)
			m.expect("a write to "+n.name, written, m.nodes...)
		}
	}
	time.Sleep(6 * time.Minute) // Longer than the hold time: but all are there, so that nobody goes on without another.
	if w := last.do(context.Background(), http.MethodGet, "/api/v1/query?query=some", nil); strings.Contains(w.Body.String(), "warnings") {
		m.fail("it answers %s", w.Body)
	}
	if changes() {
		m.fail("there was a quorum of voters")
	}
	m.nodes[0].mute.Store(false)
	m.nodes[1].mute.Store(false)
	if m.settle("all can write") {
		m.expect("the return", written, m.nodes...)
	}
}

// damage has a table of a node's be damaged.
func (m *simulation) damage() {
	hit := m.nodes[0]
	m.busy(30 * time.Second)
	w := hit.running().do(context.Background(), http.MethodPost, "/api/v1/admin/storage/flush", nil)
	if w.Code != http.StatusOK && w.Code != http.StatusNoContent {
		m.fail("flush: %d %s", w.Code, w.Body)
	}
	m.stop(hit)
	m.flip(hit)
	m.start(hit)
	m.busy(10 * time.Second)
	m.repaired(hit)
}

// flip changes bytes of the largest table of a node.
func (m *simulation) flip(n *simNode) {
	dir := filepath.Join(n.cfg.Storage.Path, "store")
	names, err := n.mem.List(dir)
	require.NoError(m.t, err)
	var largest []byte
	var path string
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			f, err := n.mem.Open(filepath.Join(dir, name))
			require.NoError(m.t, err)
			b, err := io.ReadAll(f)
			require.NoError(m.t, err)
			require.NoError(m.t, f.Close())
			if len(b) > len(largest) {
				largest, path = b, filepath.Join(dir, name)
			}
		}
	}
	m.note("%s has %d bytes, of which one is changed", path, len(largest))
	largest[100] ^= 0x40
	f, err := n.mem.Create(path, vfs.WriteCategoryUnspecified)
	require.NoError(m.t, err)
	_, err = f.Write(largest)
	require.NoError(m.t, err)
	require.NoError(m.t, f.Sync())
	require.NoError(m.t, f.Close())
}

// metric of a node, 0 if it tells of none.
func (m *simulation) metric(n *simNode, name string) (v float64) {
	w := n.running().do(context.Background(), http.MethodGet, "/metrics", nil)
	for line := range strings.Lines(w.Body.String()) {
		if text, ok := strings.CutPrefix(line, name+" "); ok {
			_, _ = fmt.Sscan(text, &v)
		}
	}
	return v
}

// repaired waits until a node has closed a gap and has none, and looks whether it has everything.
func (m *simulation) repaired(n *simNode) {
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) {
		p := n.running()
		if p != nil && p.node.Ready() && m.metric(n, "barograph_repair_closed_gaps_total") > 0 &&
			m.metric(n, "barograph_repair_gaps") == 0 && p.gaps() == "" {
			break
		}
		if time.Now().After(end) {
			m.fail("%s is not repaired", n.name)
			return
		}
	}
	m.note("%s is repaired", n.name)
	if m.metric(n, "barograph_repair_samples_total") == 0 {
		m.fail("nothing was fetched")
	}
	if !m.settle("the repair") {
		return
	}
	time.Sleep(2 * seenAfter)
	m.verify()
	m.stop(n)
	if wrong := m.ledger.compare(m.held(n), math.MinInt64, math.MaxInt64, time.Now()); len(wrong) > 0 {
		m.fail("%s has not all it should:\n\t%s", n.name, strings.Join(head(wrong, 20), "\n\t"))
	}
}

// held is what lies in the storage of a node whose process has ended.
func (m *simulation) held(n *simNode) map[sampleKey]float64 {
	return m.samplesIn(n.disk(), n.cfg.Storage.Path)
}

// samplesIn returns the samples in a data directory or a snapshot that no process has open.
func (m *simulation) samplesIn(fs vfs.FS, dir string) map[sampleKey]float64 {
	db, err := storage.Open(dir, storage.Options{FS: fs})
	require.NoError(m.t, err)
	defer db.Close()
	set, err := db.Select(context.Background(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
	require.NoError(m.t, err)
	got := map[sampleKey]float64{}
	for set.Next() {
		var i int
		_, err := fmt.Sscan(string(set.At().Labels.Get("i")), &i)
		require.NoError(m.t, err)
		it := chunk.NewIterator(set.At().Chunks)
		for it.Next() != chunkenc.ValNone {
			t, v := it.At()
			got[sampleKey{i, t}] = v
		}
		require.NoError(m.t, it.Err())
	}
	require.NoError(m.t, set.Err())
	return got
}
