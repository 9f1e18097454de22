package fitness

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// noticed is enough time for all nodes to act on a change.
const noticed = 5 * time.Second

// rig is a cluster of three voters. The first one leads.
type rig struct {
	t       *testing.T
	cluster *peerstest.Cluster
	nodes   []*testNode
	tasks   sync.WaitGroup
}

type testNode struct {
	*Monitor
	rig   *rig
	peers *peerstest.Node

	full, hangs    atomic.Bool // faults
	syncTime       atomic.Int64
	silent, exited atomic.Bool // effects
}

func (n *testNode) Servers() (all []consensus.Server) {
	for i := range 3 {
		all = append(all, consensus.Server{ID: peerstest.ID(i), Voter: true})
	}
	return all
}

func (n *testNode) TransferLeadership(_ context.Context, to consensus.Server) error {
	n.rig.cluster.SetLeader(indexOf(to.ID))
	return nil
}

func (n *testNode) SetStalled(stalled bool) { n.silent.Store(stalled) }

func indexOf(id placement.NodeID) int { return int(id[0]) - 1 }

// stall makes the node's syncs hang, and begins one.
func (n *testNode) stall() {
	n.hangs.Store(true)
	n.rig.tasks.Go(func() { assert.NoError(n.rig.t, durable.Replace(n.opts.Disk, "/file", nil)) })
}

func newRig(t *testing.T, replicas int, exitAfter time.Duration) *rig {
	p, err := placement.Bootstrap(3, replicas, peerstest.Members(3))
	require.NoError(t, err)
	r := &rig{t: t, cluster: peerstest.New(p)}

	for range 3 {
		n := &testNode{rig: r, peers: r.cluster.Add()}
		disk := NewDisk(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync {
				time.Sleep(time.Duration(n.syncTime.Load()))
			}
			for op.Kind == errorfs.OpFileSync && n.hangs.Load() && t.Context().Err() == nil {
				time.Sleep(time.Second)
			}
			return nil
		})), nil)
		t.Cleanup(func() { require.NoError(t, disk.Close()) })

		n.Monitor = NewMonitor(Options{Disk: disk, Dir: "/", Full: n.full.Load, ExitAfter: exitAfter, Exit: func(error) { n.exited.Store(true) }})
		neverYields := func(links.Sparing) (bool, bool) { return false, false }
		require.NoError(t, n.Join(Cluster{Peers: n.peers, Raft: n, Yielding: neverYields}))
		r.nodes = append(r.nodes, n)
	}

	r.cluster.SetLeader(0)
	for _, n := range r.nodes {
		r.tasks.Go(func() { n.Run(t.Context()) })
	}
	t.Cleanup(r.tasks.Wait)
	return r
}

func TestFullDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 3, DefaultExitAfter)
		sick, second, third := r.nodes[0], r.nodes[1], r.nodes[2]

		sick.full.Store(true)
		time.Sleep(noticed)
		require.True(t, sick.Withdrawn())
		require.False(t, second.Fit(sick.peers.Self()))
		require.NotEqual(t, 0, r.cluster.Leader())

		second.full.Store(true)
		time.Sleep(noticed)
		require.False(t, sick.Withdrawn() || second.Withdrawn(), "one fit node can't accept writes")
		require.Equal(t, 2, r.cluster.Leader())

		third.full.Store(true)
		time.Sleep(time.Hour)
		require.Equal(t, 2, r.cluster.Leader())
		for _, n := range r.nodes {
			require.False(t, n.Withdrawn() || n.silent.Load() || n.exited.Load())
		}

		sick.full.Store(false)
		time.Sleep(recoveryTime - noticed)
		require.Equal(t, Recovering, sick.Own())
		time.Sleep(2 * noticed)
		require.True(t, second.Fit(sick.peers.Self()))
	})
}

func TestStalledDisk(t *testing.T) {
	for _, c := range []struct {
		name      string
		replicas  int
		exitAfter time.Duration
		other     func(*testNode) // the state of a second node

		withdrawn, silent, exits bool
	}{
		{name: "healthy peers", replicas: 3, exitAfter: DefaultExitAfter, withdrawn: true, silent: true, exits: true},
		{name: "exit disabled", replicas: 3, withdrawn: true, silent: true},
		{name: "only replica", replicas: 1, exitAfter: DefaultExitAfter, silent: true},
		{name: "dead peer", replicas: 3, exitAfter: DefaultExitAfter, other: func(n *testNode) { n.peers.SetDown(true) }},
		{name: "full peer", replicas: 3, exitAfter: DefaultExitAfter, other: func(n *testNode) { n.full.Store(true) }},
		{name: "stalled peer", replicas: 3, exitAfter: DefaultExitAfter, other: (*testNode).stall},
		{
			name: "idle peer that has not noticed its stall", replicas: 3, exitAfter: DefaultExitAfter,
			other: func(n *testNode) { n.hangs.Store(true) }, withdrawn: true, silent: true,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newRig(t, c.replicas, c.exitAfter)
				sick := r.nodes[0]
				sick.stall()
				if c.other != nil {
					c.other(r.nodes[1])
				}

				time.Sleep(StalledAfter - time.Second)
				require.Equal(t, Fit, sick.Own())
				time.Sleep(noticed)
				require.Equal(t, Stalled, sick.Own())
				require.Equal(t, c.withdrawn, sick.Withdrawn())
				require.Equal(t, c.silent, sick.silent.Load())

				time.Sleep(DefaultExitAfter - StalledAfter - noticed)
				require.False(t, sick.exited.Load())
				time.Sleep(2 * noticed)
				require.Equal(t, c.exits, sick.exited.Load())
				time.Sleep(10 * time.Minute)
				require.Equal(t, c.exits, sick.exited.Load())

				// The end of a shared stall ends no node either.
				for _, n := range r.nodes {
					n.hangs.Store(false)
				}
				time.Sleep(recoveryTime + 2*noticed)
				require.Equal(t, c.exits, sick.exited.Load())
				require.False(t, r.nodes[1].exited.Load())
			})
		})
	}
}

func TestSlowDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		sync, pause time.Duration
		want        State
	}{
		{name: "all syncs are slow", sync: 3 * time.Second, want: Stalled},
		{name: "syncs in step with the health checks", sync: 2 * time.Second, want: Stalled},
		{name: "all syncs just escape the limit", sync: 17 * time.Second, want: Stalled},
		{name: "a slow sync now and then", sync: 10 * time.Second, pause: 10 * time.Second, want: Fit},
		{name: "busy", sync: 900 * time.Millisecond, want: Fit},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := newRig(t, 3, DefaultExitAfter).nodes[0]
				n.syncTime.Store(int64(c.sync))
				f, err := n.opts.Disk.Create("/wal", vfs.WriteCategoryUnspecified)
				require.NoError(t, err)
				defer f.Close()

				for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(c.pause) {
					require.NoError(t, f.Sync())
					if time.Since(began) > crawlingAfter+noticed {
						require.Equal(t, c.want, n.Own())
					}
				}
				require.False(t, n.exited.Load())
			})
		})
	}
}
