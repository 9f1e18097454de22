package node

import (
	"flag"
	"fmt"
	"math"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simOutage = flag.Duration("sim.outage", 3*time.Minute, "for how much of a remote write receiver's outage of three hours the cluster runs")

// remoteWriteScenarios have one node, which is standalone, or a cluster.
var remoteWriteScenarios = map[string]struct {
	shape shape
	play  func(*sending)
}{
	"healthy":     {shape{nodes: 3, factor: 3}, (*sending).healthy},
	"outage":      {shape{nodes: 3, factor: 3}, (*sending).outage},
	"moves":       {shape{nodes: 3, factor: 2, late: 1}, (*sending).importsAndMoves},
	"upgrade":     {shape{nodes: 3, factor: 3}, (*sending).rollingUpgrade},
	"standby":     {shape{nodes: 4, factor: 3}, (*sending).promotion},
	"restarts":    {shape{nodes: 1}, (*sending).restarts},
	"lagging":     {shape{nodes: 1}, (*sending).laggingClients},
	"downsampled": {shape{nodes: 1}, (*sending).downsampledBacklog},
	"footprint":   {shape{nodes: 1}, (*sending).footprint},

	"clean restart at 15s":     {shape{nodes: 1}, wideLoad.restartTwice},
	"clean restart at 250ms":   {shape{nodes: 1}, denseLoad.restartTwice},
	"rolling restart at 15s":   {shape{nodes: 3, factor: 3}, wideLoad.restartTwice},
	"rolling restart at 250ms": {shape{nodes: 3, factor: 3}, denseLoad.restartTwice},
}

// TestRemoteWrite has nodes send their samples to a receiver that is as strict as Prometheus.
func TestRemoteWrite(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		for name := range remoteWriteScenarios {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				apart(t, "TestRemoteWrite", simLimit, "-sim.scenario="+name)
			})
		}
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c := remoteWriteScenarios[*simScenario]
		m := &sending{simulation: newSimulationOf(t, 1, []shape{c.shape})}
		if c.shape.nodes == 1 {
			m.nodes[0].cfg.Cluster = config.ClusterFlags{}
		}
		m.all, m.nodes = m.nodes, m.nodes[:c.shape.nodes]
		m.receiver = m.newReceiver("central")
		defer func() {
			m.nodes = m.all
			m.end()
			m.receiver.close()
			m.report()
		}()
		m.sendTo(m.receiver)
		c.play(m)
	})
}

// sending is a simulation with a remote write destination.
type sending struct {
	*simulation
	all      []*simNode // includes those that start later
	receiver *strictReceiver
}

func steadyClient() *orderlyClient {
	return &orderlyClient{metric: "steady", series: 40, interval: 15 * time.Second}
}

// startReady starts the nodes that don't run, and waits until they are at rest.
func (m *simulation) startReady() {
	m.startAll(m.nodes)
	if len(m.nodes) > 1 {
		require.True(m.t, m.settle("a start"))
		return
	}
	require.Eventually(m.t, m.nodes[0].running().node.Ready, time.Minute, 10*time.Millisecond)
}

func (m *sending) leader() *simNode {
	s, err := m.nodes[0].running().status()
	require.NoError(m.t, err)
	for _, n := range m.nodes {
		if n.running().node.cluster().Self().String() == s.Leader {
			return n
		}
	}
	require.FailNow(m.t, "there is no leader")
	return nil
}

// healthy checks that each sample is sent once and promptly if nothing fails, and that a destination which is added
// gets nothing older.
func (m *sending) healthy() {
	m.startReady()
	c := steadyClient()
	c.interval = 2 * time.Second
	c.runFor(m.fleet, 40*time.Second)
	time.Sleep(15 * time.Second)
	require.Equal(m.t, receiverCounts{stored: c.acked * c.series}, m.receiver.counts())

	second := m.newReceiver("second")
	defer second.close()
	added := time.Now()
	m.sendTo(m.receiver, second)
	c.runFor(m.fleet, 40*time.Second) // It begins with the samples from before the reload.
	m.receiver.await(c, m.began)
	second.await(c, added.Add(time.Second))
	require.GreaterOrEqual(m.t, second.timesOf(c.metric)[0], added.UnixMilli())
	time.Sleep(20 * time.Second)
	require.Equal(m.t, receiverCounts{stored: c.acked * c.series}, m.receiver.counts())
	require.Equal(m.t, receiverCounts{stored: len(second.timesOf(c.metric))}, second.counts())
}

// outage takes the receiver down for three hours. The leader is killed meanwhile, and again while the cluster catches up.
// To save CPU time, all nodes are stopped for the first part of the outage, whose samples the client writes afterwards.
func (m *sending) outage() {
	m.startReady()
	c := steadyClient()
	stop := c.start(m.fleet, m.nodes)
	defer stop()
	time.Sleep(30 * time.Second)
	m.receiver.setDown(true)
	if skipped := 3*time.Hour - *simOutage; skipped > 0 {
		for _, n := range m.nodes {
			m.stop(n)
		}
		time.Sleep(skipped)
		m.startReady()
	}
	time.Sleep(*simOutage / 3)
	m.crash(0, []*simNode{m.leader()})
	time.Sleep(*simOutage / 3)
	m.startReady()
	time.Sleep(*simOutage / 3)
	require.Contains(m.t, m.call(http.MethodGet, "/api/v1/status/problems", ""), `"remote-write-late"`)

	leader := m.leader()
	m.receiver.setDown(false)
	require.Eventually(m.t, func() bool { return m.receiver.counts().stored > 240*c.series }, deliveryTimeout, time.Millisecond)
	m.crash(0, []*simNode{leader})
	require.Less(m.t, m.receiver.counts().stored, 720*c.series, "the cluster is still catching up")
	time.Sleep(30 * time.Second)
	stop()
	require.Greater(m.t, c.acked, 720)
	m.receiver.await(c, m.began)
}

// importsAndMoves checks that only writes make a time due. Imports and restores both send chunks.
func (m *sending) importsAndMoves() {
	m.startReady()
	c := steadyClient()
	c.runFor(m.fleet, 20*time.Second)
	m.receiver.await(c, m.began)
	time.Sleep(time.Minute)
	before := m.receiver.counts()

	var all []chunk.Series
	for i := range someSeries {
		encoded, _ := chunk.EncodeFloats(nil, []int64{time.Now().Add(-time.Second).UnixMilli()}, []float64{1})
		all = append(all, chunk.Series{Labels: series.FromStrings("__name__", "imported", "i", fmt.Sprint(i)), Chunks: []chunk.Chunk{encoded}})
	}
	m.mustImport(m.nodes[0], all)
	m.nodes = m.all
	m.startReady()
	require.Positive(m.t, m.replicasOf(m.all[3]))
	m.call(http.MethodPost, "/api/v1/cluster/drain?node="+m.nodes[1].name, "")
	require.Eventually(m.t, func() bool { return m.replicasOf(m.nodes[1]) == 0 }, moveTime, time.Second)
	time.Sleep(20 * time.Second)
	require.Equal(m.t, before, m.receiver.counts())

	c.next = time.Time{}
	c.runFor(m.fleet, 20*time.Second)
	m.receiver.await(c, m.began)
	require.Equal(m.t, receiverCounts{stored: c.acked * c.series}, m.receiver.counts())
}

func (m *sending) replicasOf(n *simNode) int {
	replicas, _ := m.nodes[0].placement().Holding(n.running().node.cluster().Self())
	return replicas
}

// rollingUpgrade checks that a cluster that 0.2.0 has created sends nothing until that is enabled, and nothing older then.
func (m *sending) rollingUpgrade() {
	for _, n := range m.nodes {
		n.cfg.protocol, n.cfg.createAs020 = protocol.Oldest, true
	}
	m.startReady()
	c := steadyClient()
	stop := c.start(m.fleet, m.nodes)
	defer stop()
	for _, n := range m.nodes {
		m.stop(n)
		n.cfg.protocol = 0
		m.startReady()
	}
	time.Sleep(30 * time.Second)
	require.Zero(m.t, m.receiver.counts())
	require.Contains(m.t, m.call(http.MethodGet, "/api/v1/status/problems", ""), "barograph.remote_write.enabled")

	enabled := time.Now()
	m.editConfig(func(text string) string {
		return strings.Replace(text, "barograph: {", "barograph: {remote_write: {enabled: true}, ", 1)
	})
	time.Sleep(40 * time.Second)
	stop()
	m.receiver.await(c, enabled.Add(time.Second))
	require.GreaterOrEqual(m.t, m.receiver.timesOf(c.metric)[0], enabled.UnixMilli())
}

// promotion loses a standalone primary whose receiver is down. Its standby has that destination and one of its own. It
// sends nothing until it is promoted, and then starts ten minutes before its newest sample.
func (m *sending) promotion() {
	primary := &simulation{fleet: &fleet{t: m.t, began: m.began, net: m.net, nodes: m.all[3:]}, faults: m.faults}
	defer func() {
		primary.end()
		primary.report()
	}()
	primary.nodes[0].cfg.Cluster = config.ClusterFlags{}
	m.all, m.nodes = m.all[:3], m.all[:3]
	for _, n := range m.nodes {
		n.cfg.Cluster.BootstrapExpect, n.cfg.Cluster.Join = 3, n.cfg.Cluster.Join[:3]
	}
	own := m.newReceiver("own")
	defer own.close()
	m.follow(primary)
	m.sendTo(m.receiver, own)

	primary.startReady()
	c := steadyClient()
	stop := c.start(primary.fleet, primary.nodes)
	defer stop()
	time.Sleep(20 * time.Minute)
	m.startReady()
	m.receiver.setDown(true)
	time.Sleep(time.Minute)
	stop()
	time.Sleep(20 * time.Second)
	primary.crash(100, primary.nodes)
	m.receiver.setDown(false)
	before := m.receiver.counts()
	time.Sleep(20 * time.Second)
	require.Equal(m.t, before, m.receiver.counts())
	require.Zero(m.t, own.counts())

	from := time.UnixMilli(c.times[c.acked-1]).Add(-10 * time.Minute)
	m.changeRole("promote")
	c.runFor(m.fleet, 30*time.Second)
	m.receiver.await(c, m.began)
	own.await(c, from.Add(time.Minute)) // The standby knows the time of its newest sample from its last replication.
	require.GreaterOrEqual(m.t, own.timesOf(c.metric)[0], from.Add(-time.Minute).UnixMilli())
}

// restarts stops a standalone node in each way, both while it sends and with a backlog that is longer than the ten minutes
// that it repeats.
func (m *sending) restarts() {
	m.startReady()
	c := steadyClient()
	stop := c.start(m.fleet, m.nodes)
	defer stop()
	for _, end := range []func(){
		func() { m.stop(m.nodes[0]) },
		func() { m.crash(100, m.nodes) },
		func() { m.crash(0, m.nodes) },
	} {
		time.Sleep(62 * time.Second)
		end()
		m.startReady()
		time.Sleep(time.Minute)
		m.receiver.setDown(true)
		time.Sleep(15 * time.Minute)
		end()
		time.Sleep(time.Minute)
		m.receiver.setDown(false)
		m.startReady()
	}
	time.Sleep(time.Minute)
	stop()
	m.receiver.await(c, m.began)
}

// laggingClients has clients whose samples arrive long after those of another. The receiver rejects the oldest of them,
// which must not cost the others anything. A sample that is older than the last one sent of its series is not sent.
func (m *sending) laggingClients() {
	m.startReady()
	time.Sleep(10 * time.Second)
	m.stop(m.nodes[0])
	time.Sleep(80 * time.Minute) // The destination is older than all samples.
	m.startReady()
	clients := []*orderlyClient{
		steadyClient(),
		{metric: "late", series: 40, interval: 15 * time.Second, lag: 3 * time.Minute},
		{metric: "later", series: 40, interval: 15 * time.Second, lag: 40 * time.Minute},
	}
	clients[0].runFor(m.fleet, 20*time.Second)
	m.receiver.await(clients[0], m.began)
	together := func(clients ...*orderlyClient) {
		for _, c := range clients {
			defer c.start(m.fleet, m.nodes)()
		}
		time.Sleep(5 * time.Minute)
	}
	together(clients...)
	stored := 0
	for _, c := range clients {
		m.receiver.await(c, m.began)
		stored += c.acked * c.series
	}
	m.call(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("steady{i=\"5\"} 1 %d\n", time.Now().Add(-2*time.Minute).UnixMilli()+1))
	time.Sleep(time.Minute)
	require.Equal(m.t, receiverCounts{stored: stored}, m.receiver.counts())

	together(append(clients, &orderlyClient{metric: "too_late", series: 40, interval: 15 * time.Second, lag: 70 * time.Minute})...)
	require.Positive(m.t, m.receiver.counts().rejected)
	for _, c := range clients {
		m.receiver.await(c, m.began)
	}
}

// downsampledBacklog downsamples a day that is still due. Its windows must neither be sent as samples nor hold up the
// samples that follow.
func (m *sending) downsampledBacklog() {
	n := m.nodes[0]
	require.NoError(m.t, n.cfg.Storage.Retention.Set("5d,5m:1y"))
	m.startReady()
	m.receiver.setDown(true)
	c := steadyClient()
	c.runFor(m.fleet, 6*time.Minute)
	m.stop(n)
	time.Sleep(10 * 24 * time.Hour)
	m.startReady()
	m.call(http.MethodPost, "/api/v1/admin/storage/flush", "")
	m.call(http.MethodPost, "/api/v1/admin/storage/downsample", "")
	require.Positive(m.t, n.folds())

	resumed := time.Now()
	c.next = time.Time{}
	c.runFor(m.fleet, time.Minute)
	m.receiver.setDown(false)
	m.receiver.await(c, resumed)
	require.GreaterOrEqual(m.t, m.receiver.timesOf(c.metric)[0], resumed.UnixMilli())
}

// footprint compares what three hours of samples add to the memory and the disk usage of a node without a destination, and
// of one whose receiver is down. A queued sample would take at least eight bytes in memory, and one on disk.
func (m *sending) footprint() {
	n := m.nodes[0]
	m.receiver.setDown(true)
	var samples int64
	grow := func(receivers ...*strictReceiver) (heap, disk int64) {
		m.sendTo(receivers...)
		sleepUntil(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)) // Both runs flush at the same points.
		m.startReady()
		c := &orderlyClient{metric: "steady", series: 400, interval: 15 * time.Second}
		c.runFor(m.fleet, 20*time.Second)
		write := func(d time.Duration) (heap, disk int64) {
			m.stop(n) // This saves the CPU time of an idle node.
			time.Sleep(d)
			m.startReady()
			c.runFor(m.fleet, 2*time.Minute)
			return m.usage(n)
		}
		heapBefore, diskBefore := write(20 * time.Minute)
		before := c.acked
		heap, disk = write(3 * time.Hour)
		require.Greater(m.t, c.acked-before, 720)
		samples = int64((c.acked - before) * c.series)
		m.stop(n)
		require.NoError(m.t, n.mem.RemoveAll(n.cfg.Storage.Path))
		require.NoError(m.t, n.mem.MkdirAll(n.cfg.Storage.Path, 0o700))
		m.note("with %d destinations, %d samples add %d bytes in memory and %d on disk", len(receivers), samples, heap-heapBefore, disk-diskBefore)
		return heap - heapBefore, disk - diskBefore
	}
	plainHeap, plainDisk := grow()
	heap, disk := grow(m.receiver)
	require.Less(m.t, heap-plainHeap, 4*samples)
	require.Less(m.t, disk-plainDisk, samples/2)
}

// usage returns the size of the heap, which includes the simulated disk, and of the node's files.
func (m *sending) usage(n *simNode) (heap, disk int64) {
	var walk func(path string)
	walk = func(path string) {
		info, err := n.mem.Stat(path)
		if err != nil {
			return // The node has just removed it.
		}
		disk += info.Size()
		if info.IsDir() {
			names, _ := n.mem.List(path)
			for _, name := range names {
				walk(n.mem.PathJoin(path, name))
			}
		}
	}
	walk(n.cfg.Storage.Path)
	// An attempt to send holds one batch, whatever the backlog. The smallest reading is from between two attempts.
	heap = math.MaxInt64
	for range 10 {
		runtime.GC()
		runtime.GC() // The second empties the pools.
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		heap = min(heap, int64(stats.HeapAlloc))
		time.Sleep(3700 * time.Millisecond)
	}
	return heap, disk
}
