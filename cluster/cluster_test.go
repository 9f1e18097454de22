package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// probesEnd is how long memberlist may still wait for an answer after its shutdown.
const probesEnd = 10 * time.Second

// fleet has nodes on one network, in a bubble.
type fleet struct {
	t     *testing.T
	net   *simnet.Network
	disks map[int]*vfs.MemFS
	nodes map[int]*testNode
	edit  func(*cluster.Options)
}

type testNode struct {
	*cluster.Cluster
	cancel context.CancelFunc
	ended  chan error
}

// remove is Remove without its warnings.
func (n *testNode) remove(ctx context.Context, node string, force bool) error {
	_, err := n.Remove(ctx, node, force)
	return err
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{
		t: t, net: simnet.New(1), disks: map[int]*vfs.MemFS{}, nodes: map[int]*testNode{},
		edit: func(*cluster.Options) {},
	}
	f.net.DelayAll(100*time.Microsecond, time.Millisecond)
	t.Cleanup(func() {
		for i := range f.nodes {
			f.stop(i)
		}
		time.Sleep(probesEnd)
	})
	return f
}

func nodeID(i int) placement.NodeID { return placement.NodeID{15: byte(i)} }

func nodeOf(i int) placement.Node { return placement.Node{ID: nodeID(i), Name: fmt.Sprint("n", i)} }

// start starts node i with the addresses of others to join. The node keeps the disk of its last run.
func (f *fleet) start(i int, join ...int) *testNode {
	f.t.Helper()
	host := f.net.Host(fmt.Sprint("host", i))
	if f.disks[i] == nil {
		f.disks[i] = vfs.NewMem()
		require.NoError(f.t, f.disks[i].MkdirAll("data", 0o755))
	}
	opts := cluster.Options{
		Name: "test", Node: placement.Node{ID: nodeID(i), Name: fmt.Sprint("n", i), Zone: fmt.Sprint("z", i)},
		AdvertiseHost: host.IP().String(), Shards: 16, Dir: "data", FS: f.disks[i], Network: host,
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, j := range join {
		opts.Join = append(opts.Join, net.JoinHostPort(f.net.Host(fmt.Sprint("host", j)).IP().String(), "11015"))
	}
	f.edit(&opts)
	c, err := cluster.New(opts)
	require.NoError(f.t, err)
	ctx, cancel := context.WithCancel(f.t.Context())
	n := &testNode{Cluster: c, cancel: cancel, ended: make(chan error, 1)}
	go func() { n.ended <- c.Run(ctx) }()
	f.nodes[i] = n
	return n
}

func (f *fleet) stop(i int) {
	f.t.Helper()
	f.nodes[i].cancel()
	require.NoError(f.t, <-f.nodes[i].ended)
	delete(f.nodes, i)
}

// kill ends a node like kill -9. Its files stay.
func (f *fleet) kill(i int) {
	f.net.Kill(fmt.Sprint("host", i))
	f.nodes[i].cancel()
	<-f.nodes[i].ended
	delete(f.nodes, i)
}

// eventually waits for a condition, in the bubble's time.
func (f *fleet) eventually(within time.Duration, what string, condition func() bool) {
	f.t.Helper()
	for end := time.Now().Add(within); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			for i, n := range f.nodes {
				f.t.Logf("node %d: %+v", i, n.Status())
			}
			f.t.Fatalf("%s: not within %s", what, within)
		}
	}
}

// agreed reports whether all nodes have the same leader and the same placement, which has this number of nodes.
func (f *fleet) agreed(nodes int) bool {
	var epoch uint64
	leader := ""
	for _, n := range f.nodes {
		p, s := n.Placement(), n.Status()
		if p == nil || len(p.Nodes) != nodes || epoch != 0 && p.Epoch != epoch || s.Leader == "" || leader != "" && s.Leader != leader {
			return false
		}
		epoch, leader = p.Epoch, s.Leader
	}
	return true
}

// voters returns the number of voters that node i knows.
func (f *fleet) voters(i int) int {
	voters := 0
	for _, n := range f.nodes[i].Status().Nodes {
		if n.Voter {
			voters++
		}
	}
	return voters
}

// state returns the state of node j in the placement of node i.
func (f *fleet) state(i, j int) string {
	for _, n := range f.nodes[i].Status().Nodes {
		if n.ID == nodeID(j).String() {
			return n.State
		}
	}
	return ""
}

func TestOneNodeFoundsByItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		n := f.start(1)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.NoError(t, n.Wait(ctx))
		s := n.Status()
		require.Equal(t, 16, s.Shards)
		require.Zero(t, s.Unwritable)
		require.Len(t, s.Nodes, 1)
		require.Equal(t, 16, s.Nodes[0].Replicas)

		f.stop(1)
		again := f.start(1)
		require.Equal(t, uint64(1), again.Placement().Epoch, "the placement is known from the start")
	})
}

// All nodes know that a node's clock is wrong, including that node, which uses the others' time. If only two clocks
// differ, nobody knows which is right.
func TestWrongClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		var ahead atomic.Int64
		ahead.Store(int64(time.Hour))
		f := newFleet(t)
		f.edit = func(o *cluster.Options) {
			o.BootstrapExpect = 3
			if o.Node.ID == nodeID(2) {
				o.Logger = log.logger()
				o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			}
		}
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		time.Sleep(30 * time.Second)
		for _, n := range f.nodes {
			require.Equal(t, []placement.NodeID{nodeID(2)}, n.WrongClocks())
			require.InDelta(t, 0, time.Since(n.Now()), float64(10*time.Millisecond))
		}
		for _, s := range f.nodes[2].Status().Nodes {
			require.InDelta(t, map[bool]float64{true: 0, false: -3600}[s.Name == "n2"], s.Clock.Offset, 0.01, "offsets are relative to the node that reports them")
			require.Equal(t, s.Name == "n2", s.Clock.Wrong)
		}
		require.Equal(t, 1, log.count("clock differs from those of other nodes"))
		f.kill(3)
		time.Sleep(30 * time.Second)
		for _, n := range f.nodes {
			require.Empty(t, n.WrongClocks())
			require.InDelta(t, 0, time.Since(n.Now()), float64(10*time.Millisecond), "the corrected time stays in use")
		}
		ahead.Store(0)
		time.Sleep(30 * time.Second)
		require.Equal(t, 1, log.count("clock agrees with those of other nodes again"))
	})
}

// A node may be stopped while it starts.
func TestEndedAtOnce(t *testing.T) {
	for range 50 {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.start(1)
			for range rand.IntN(100) {
				runtime.Gosched()
			}
		})
	}
}

// Three nodes that expect each other create one cluster, and no shard has to move.
func TestThreeExpectEachOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		f.start(1, 1, 2, 3)
		f.start(2, 1, 2, 3)
		time.Sleep(20 * time.Second)
		require.Nil(t, f.nodes[1].Placement(), "two nodes are not enough")
		f.start(3, 1, 2, 3)
		f.eventually(20*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		s := f.nodes[2].Status()
		require.Zero(t, s.Moving+s.Waiting+s.Thin)
		for _, n := range s.Nodes {
			require.Equal(t, 16, n.Replicas, "three replicas of each shard on three nodes")
			require.Equal(t, "alive", n.Health)
		}
		f.eventually(30*time.Second, "all three vote", func() bool { return f.voters(1) == 3 })
	})
}

// Nodes that join are added. When the leader dies another node leads. After the hold time the dead node is lost, and
// when it returns it is active again.
func TestLeaderDies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.start(1)
		f.start(2, 1)
		f.start(3, 1)
		f.eventually(20*time.Second, "all nodes are added", func() bool { return f.agreed(3) })
		f.eventually(20*time.Second, "all vote", func() bool { return f.voters(1) == 3 })
		require.Equal(t, nodeID(1).String(), f.nodes[1].Status().Leader)
		f.kill(1)
		f.eventually(10*time.Second, "another leads", func() bool {
			return f.agreed(3) && f.nodes[2].Status().Leader != nodeID(1).String()
		})
		f.eventually(5*time.Second, "its death is noticed", func() bool { return !f.nodes[2].Alive(nodeID(1)) })
		state := func() string { return f.state(2, 1) }
		time.Sleep(4 * time.Minute)
		require.Equal(t, "active", state(), "the node is not lost before the hold time")
		f.eventually(2*time.Minute, "the node is lost", func() bool { return state() == "lost" })
		f.start(1, 2)
		f.eventually(20*time.Second, "the node is back", func() bool { return f.agreed(3) && state() == "active" })
	})
}

// A leader that has not heard a node since its own start waits for the node as long as other leaders do.
func TestUnheardOf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		f.eventually(30*time.Second, "all three vote", func() bool { return f.voters(1) == 3 })
		f.kill(1)
		f.stop(2)
		f.stop(3)
		f.start(2, 1, 2, 3)
		f.start(3, 1, 2, 3)
		f.eventually(30*time.Second, "there is a leader", func() bool { return f.agreed(3) })
		time.Sleep(4 * time.Minute)
		require.Equal(t, 3, f.voters(2), "the node stays a voter until the hold time is over")
		state := func() string { return f.state(2, 1) }
		require.Equal(t, "active", state())
		f.eventually(3*time.Minute, "the node is lost", func() bool { return state() == "lost" })
	})
}

// A cluster keeps its replication factor, whichever node leads, until a leader has another one configured.
func TestReplicationFactorStays(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		factor := 2
		f.edit = func(o *cluster.Options) { o.Factor = factor }
		f.start(1)
		f.eventually(20*time.Second, "the cluster exists", func() bool { return f.agreed(1) })
		for _, tc := range []struct{ given, want int }{{0, 2}, {1, 1}, {0, 1}} {
			f.stop(1)
			factor = tc.given
			f.start(1)
			f.eventually(20*time.Second, "it leads", func() bool { return f.agreed(1) })
			time.Sleep(20 * time.Second)
			require.Equal(t, tc.want, f.nodes[1].Placement().Factor)
		}
	})
}

// Without a quorum the placement stays known, also after a restart. Only changes have to wait.
func TestWithoutQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		f.kill(1)
		f.kill(2)
		time.Sleep(15 * time.Second)
		require.False(t, f.nodes[3].Isolated(), "the others can't have removed this node yet")
		time.Sleep(15 * time.Second)
		require.True(t, f.nodes[3].Isolated())
		f.stop(3)
		n := f.start(3, 1, 2, 3)
		require.NotNil(t, n.Placement())
		f.eventually(5*time.Second, "it may have been removed while it was down", n.Isolated)
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.Error(t, n.Drain(ctx, "n1"))
		f.start(1, 1, 2, 3)
		f.eventually(30*time.Second, "changes go on", func() bool { return n.Drain(t.Context(), "n2") == nil })
		f.eventually(2*time.Second, "it is not isolated any more", func() bool { return !n.Isolated() })
	})
}

// Two of three nodes are lost for good. An operator makes the third one continue alone, with the committed placement.
// If the others return, they are no quorum, and follow.
func TestRecover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		f.eventually(30*time.Second, "all three vote", func() bool { return f.voters(3) == 3 })
		clusterID, epoch := f.nodes[3].Status().ClusterID, f.nodes[3].Placement().Epoch
		request := func(confirmed bool) error {
			_, err := f.nodes[3].Recover(t.Context(), cluster.RecoverOptions{Confirmed: confirmed})
			return err
		}
		require.ErrorIs(t, request(true), cluster.ErrQuorum)
		f.kill(1)
		f.kill(2)
		unconfirmed := func() bool { return errors.Is(request(false), cluster.ErrUnconfirmed) }
		f.eventually(20*time.Second, "the quorum is lost", unconfirmed)
		require.ErrorContains(t, request(false), "start one of these again: n1, n2.")

		// The request to recover is deleted when there is a quorum again.
		require.NoError(t, request(true))
		f.start(1, 1, 2, 3)
		f.eventually(20*time.Second, "there is a quorum", func() bool { return f.nodes[3].Status().Leader != "" })
		time.Sleep(5 * time.Second)
		f.kill(1)
		f.stop(3)
		f.start(3, 1, 2, 3)
		time.Sleep(20 * time.Second)
		require.Empty(t, f.nodes[3].Status().Leader)

		f.eventually(20*time.Second, "the request to recover is saved", func() bool { return request(true) == nil })
		f.stop(3)
		f.start(3, 1, 2, 3)
		f.eventually(20*time.Second, "it leads", func() bool { return f.nodes[3].Status().Leader == nodeID(3).String() })
		require.Equal(t, clusterID, f.nodes[3].Status().ClusterID)
		require.Greater(t, f.nodes[3].Placement().Epoch, epoch)
		require.Len(t, f.nodes[3].Placement().Nodes, 3)
		f.eventually(20*time.Second, "a lost one is removed", func() bool { return f.nodes[3].remove(t.Context(), "n1", false) == nil })

		f.start(1, 1, 2, 3)
		f.start(2, 1, 2, 3)
		for i := 1; i <= 2; i++ {
			require.ErrorIs(t, <-f.nodes[i].ended, consensus.ErrOutdated)
			f.start(i, 1, 2, 3)
		}
		f.eventually(time.Minute, "all nodes are in one cluster", func() bool { return f.agreed(3) && f.voters(1) == 3 })
		require.Equal(t, clusterID, f.nodes[1].Status().ClusterID)
	})
}

// Two clusters with the same name, each created separately, do not mix.
func TestClustersDoNotMix(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.start(1)
		f.eventually(20*time.Second, "the cluster exists", func() bool { return f.agreed(1) })
		f.start(2)
		f.eventually(20*time.Second, "the other cluster exists", func() bool { return f.nodes[2].Placement() != nil })
		f.stop(2)
		f.start(2, 1)
		time.Sleep(time.Minute)
		require.Len(t, f.nodes[1].Placement().Nodes, 1)
		require.Len(t, f.nodes[2].Placement().Nodes, 1)
		require.NotEqual(t, f.nodes[1].Status().ClusterID, f.nodes[2].Status().ClusterID)
	})
}

// One of three nodes has samples from before: it creates the cluster, and has all shards at first. Another node with
// samples is not added, and two such nodes create no cluster.
func TestNodesThatBringSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		brings := map[placement.NodeID]bool{nodeID(2): true, nodeID(4): true}
		var said logged
		f.edit = func(o *cluster.Options) {
			o.BootstrapExpect, o.HasSamples, o.Logger = 3, brings[o.Node.ID], said.logger()
		}
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		for s := range f.nodes[1].Placement().Shards {
			whole, _ := f.nodes[1].Placement().Replicas(series.Shard(s))
			require.Equal(t, []placement.Replica{{Node: nodeID(2)}}, whole)
		}
		require.Zero(t, said.count("samples from before they joined"))

		f.start(4, 1)
		f.eventually(20*time.Second, "all nodes log it", func() bool { return said.count("samples from before they joined") == 4 })
		time.Sleep(time.Minute)
		require.Nil(t, f.nodes[4].Placement())
		require.Len(t, f.nodes[1].Placement().Nodes, 3)
		require.Equal(t, 4, said.count("samples from before they joined"), "each node logs this once")
		require.Equal(t, "outside", f.state(1, 4))

		// Once a node belongs to a cluster, its samples are the cluster's.
		f.stop(2)
		f.start(2, 1)
		f.eventually(20*time.Second, "the node is back", func() bool { return f.nodes[2].Placement() != nil })
		for _, n := range f.nodes[2].Status().Nodes {
			require.Equal(t, n.Name == "n4", n.BringsSamples)
		}
	})
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var said logged
		f.edit = func(o *cluster.Options) {
			o.BootstrapExpect, o.HasSamples, o.Logger = 2, true, said.logger()
		}
		f.start(1, 1, 2)
		f.start(2, 1, 2)
		f.eventually(20*time.Second, "both nodes log it", func() bool { return said.count(`nodes="n1, n2"`) == 2 })
		time.Sleep(time.Minute)
		require.Nil(t, f.nodes[1].Placement())
		require.Nil(t, f.nodes[2].Placement())
	})
}

// logged has the log of some nodes.
type logged struct {
	sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(b []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.text.Write(b)
}

func (l *logged) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func (l *logged) count(what string) int {
	l.Lock()
	defer l.Unlock()
	return strings.Count(l.text.String(), what)
}

// A node without a common version of the protocol is shown and not added, and the log has the reason.
func TestIncompatibleNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var said logged
		f.edit = func(o *cluster.Options) { o.Logger = said.logger() }
		n := f.start(1)
		f.eventually(10*time.Second, "the cluster exists", func() bool { return f.agreed(1) })
		host := f.net.Host("host2")
		pool, err := gossip.New(gossip.Options{
			Cluster: "test", Node: nodeID(2), Name: "later", Software: "9.0.0", Protocol: 99, LowestProtocol: 98, RPCAddr: ":11014",
			Listen: host.IP().String() + ":11015", Network: host, Logger: slog.New(slog.DiscardHandler),
			Join: []string{f.net.Host("host1").IP().String() + ":11015"},
		})
		require.NoError(t, err)
		require.NoError(t, pool.Publish("region", make([]byte, 17))) // The node belongs to no cluster yet.
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- pool.Run(ctx) }()
		f.eventually(20*time.Second, "the node is seen", func() bool { return len(n.Status().Nodes) == 2 })
		time.Sleep(30 * time.Second)
		for _, s := range n.Status().Nodes {
			require.Equal(t, s.Name == "later", s.Incompatible)
			require.Equal(t, s.Name == "later", s.State == "outside")
		}
		require.Len(t, n.Placement().Nodes, 1)
		stop()
		require.NoError(t, <-ended)
		require.Equal(t, 1, said.count("supports no protocol version in common"))
		require.Equal(t, 1, said.count(fmt.Sprintf(`supports="versions 98 to 99, software 9.0.0" own=%q`, rpc.Versions{Lowest: rpc.Supported.Highest, Highest: rpc.Supported.Highest}.String())))
	})
}

func TestOperatorsChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(3) })
		require.ErrorIs(t, f.nodes[2].Drain(t.Context(), "nobody"), cluster.ErrUnknownNode)
		require.NoError(t, f.nodes[2].Drain(t.Context(), "n3"), "any node accepts an operator's request")
		require.ErrorIs(t, f.nodes[3].remove(t.Context(), nodeID(1).String(), false), cluster.ErrAlive)
		f.kill(3)
		f.eventually(10*time.Second, "its death is noticed", func() bool { return !f.nodes[2].Alive(nodeID(3)) })
		f.eventually(20*time.Second, "the node is removed", func() bool { return f.nodes[2].remove(t.Context(), "n3", false) == nil })
		f.eventually(10*time.Second, "all nodes know", func() bool { return f.agreed(2) })
	})
}

// Samples may be on two of three replicas. Removing both before they are replaced is possible, with a warning.
func TestRemovingTheLastCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var said logged
		f.edit = func(o *cluster.Options) { o.BootstrapExpect, o.Logger = 5, said.logger() }
		for i := 1; i <= 5; i++ {
			f.start(i, 1, 2, 3, 4, 5)
		}
		f.eventually(time.Minute, "all nodes vote", func() bool {
			return f.agreed(5) && !slices.ContainsFunc(f.nodes[1].Status().Nodes, func(n cluster.NodeStatus) bool { return !n.Voter })
		})
		require.NoError(t, f.nodes[1].PublishGaps([]placement.Gap{{Node: nodeID(1)}}))
		f.kill(4)
		f.kill(5)
		for warnings, name := range []string{"n4", "n5"} {
			f.eventually(time.Minute, name+" is removed", func() bool { return f.nodes[1].remove(t.Context(), name, false) == nil })
			require.Equal(t, warnings, said.count("the last copy of some samples"))
		}
	})
}

// A returning node waits for the latest placement, unless no other node answers.
func TestWaitForThePlacement(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.start(1)
		f.start(2, 1)
		f.eventually(20*time.Second, "both nodes are added", func() bool { return f.agreed(2) })
		f.kill(2)
		f.eventually(20*time.Second, "one is removed", func() bool { return f.nodes[1].remove(t.Context(), "n2", false) == nil })
		left := f.nodes[1].Placement()
		require.NoError(t, f.nodes[1].Follow(left))
		f.net.DelayAll(50*time.Millisecond, 100*time.Millisecond)
		back := f.start(2, 1)
		require.Less(t, back.Placement().Epoch, left.Epoch)
		require.NoError(t, back.Wait(t.Context()))
		require.Greater(t, back.Placement().Epoch, left.Epoch, "the node was added again")

		require.NoError(t, back.Follow(back.Placement()), "the new placement is saved")
		f.kill(1)
		f.kill(2)
		began := time.Now()
		require.NoError(t, f.start(2, 1).Wait(t.Context()))
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}

// A removed node may lead until it loses its vote, and adds itself again.
func TestARemovedNodeLeads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		leader := f.start(1)
		f.start(2, 1)
		f.eventually(20*time.Second, "both nodes are added", func() bool { return f.agreed(2) })
		clusterID, err := placement.ParseNodeID(leader.Status().ClusterID)
		require.NoError(t, err)
		f.eventually(20*time.Second, "the node is removed", func() bool {
			without, err := leader.Placement().Remove(leader.Self(), true)
			require.NoError(t, err)
			answer, err := leader.Propose(t.Context(), "placement", without.Append(append([]byte{1}, clusterID[:]...)))
			require.NoError(t, err)
			return answer[0] == 0
		})
		f.eventually(20*time.Second, "the node is added again", func() bool { return f.agreed(2) })
	})
}

// The vote of a removed node goes to another one at once, not after the hold time. Otherwise the next death might cost
// the quorum.
func TestARemovedNodesVote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 4 }
		for i := 1; i <= 4; i++ {
			f.start(i, 1, 2, 3, 4)
		}
		f.eventually(30*time.Second, "the cluster exists", func() bool { return f.agreed(4) })
		voters := func(at int) (names []string) {
			for _, n := range f.nodes[at].Status().Nodes {
				if n.Voter {
					names = append(names, n.Name)
				}
			}
			return names
		}
		f.eventually(30*time.Second, "three vote", func() bool { return len(voters(1)) == 3 })
		gone := 0
		for i := 4; i > 0 && gone == 0; i-- {
			if name := fmt.Sprint("n", i); slices.Contains(voters(1), name) && f.nodes[1].Status().Leader != nodeID(i).String() {
				gone = i
			}
		}
		at := 1 + gone%4
		f.kill(gone)
		f.eventually(20*time.Second, "the node is removed", func() bool { return f.nodes[at].remove(t.Context(), fmt.Sprint("n", gone), true) == nil })
		f.eventually(20*time.Second, "another votes", func() bool {
			names := voters(at)
			return len(names) == 3 && !slices.Contains(names, fmt.Sprint("n", gone))
		})
	})
}

// A new node copies its replicas. Once all nodes know the placement, it publishes its progress, and then that the
// replicas are complete.
func TestReplicasAreFilled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.start(1)
		f.eventually(20*time.Second, "the cluster exists", func() bool { return f.agreed(1) })
		f.start(2, 1)
		f.eventually(20*time.Second, "moves begin", func() bool { return f.agreed(2) && f.nodes[2].Status().Moving == 16 })
		since, all := f.nodes[2].Placement().Epoch, make([]series.Shard, 16)
		for i := range all {
			all[i] = series.Shard(i)
		}
		require.False(t, f.nodes[2].Fenced(since, all))
		require.NoError(t, f.nodes[2].Follow(f.nodes[2].Placement()))
		require.False(t, f.nodes[2].Fenced(since, all), "node 1 does not follow the placement yet")
		require.NoError(t, f.nodes[1].Follow(f.nodes[1].Placement()))
		f.eventually(20*time.Second, "node 2 learns that both follow", func() bool { return f.nodes[2].Fenced(since, all) })
		told := cluster.Filling{Shards: 16, DaysDone: 3, DaysLeft: 28, Bytes: 1 << 33, Samples: 1 << 34}
		require.NoError(t, f.nodes[2].PublishFilling(told))
		f.eventually(20*time.Second, "others see how far it is", func() bool {
			for _, n := range f.nodes[1].Status().Nodes {
				if n.Name == "n2" && n.Copy != nil && n.Filling == 16 {
					return *n.Copy == told
				}
			}
			return false
		})
		shards := make([]series.Shard, 16)
		for i := range shards {
			shards[i] = series.Shard(i)
		}
		require.ErrorContains(t, f.nodes[2].Filled(t.Context(), since+1, shards), "has not received epoch")
		require.NoError(t, f.nodes[2].Filled(t.Context(), since-1, shards))
		require.Equal(t, 16, f.nodes[2].Status().Moving, "the copy of an earlier move does not complete this one")
		require.NoError(t, f.nodes[2].Filled(t.Context(), since, shards[:4]))
		require.Equal(t, 12, f.nodes[2].Status().Moving, "the node itself knows at once")
		require.NoError(t, f.nodes[2].Filled(t.Context(), since, shards), "complete replicas stay complete")
		require.NoError(t, f.nodes[1].Filled(t.Context(), since, shards), "there is nothing to propose for other replicas")
		f.eventually(20*time.Second, "all replicas are complete", func() bool { return f.nodes[1].Status().Moving == 0 && f.nodes[1].Status().Thin == 0 })

		// A node's announcements stay valid after its death, and when it returns with its files.
		f.kill(1)
		f.eventually(20*time.Second, "its death is noticed", func() bool { return !f.nodes[2].Alive(nodeID(1)) })
		require.True(t, f.nodes[2].Fenced(since, all[:0]))
		f.start(1, 2)
		require.GreaterOrEqual(t, f.nodes[1].Placement().Epoch, since)
	})
}
