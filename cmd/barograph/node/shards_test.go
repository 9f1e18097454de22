package node

import (
	"context"
	"flag"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simShards = flag.Bool("sim.shards", false, "run the simulation of a cluster with 1024 shards in this process, and print its history")

func TestShardsFlag(t *testing.T) {
	for shards, valid := range map[int]bool{0: true, 1: true, 1024: true, 4096: true, -2: false, 300: false, 8192: false} {
		cfg := Config{Cluster: config.ClusterFlags{Shards: shards}}
		require.NoError(t, cfg.EnsureDefaults())
		if valid {
			require.NoError(t, cfg.Validate())
		} else {
			require.ErrorContains(t, cfg.Validate(), "must be a power of two, at most 4096")
		}
	}

	db, err := storage.Open("data", storage.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	with := func(shards int) *Node {
		return &Node{cfg: Config{Flags: config.Flags{Cluster: config.ClusterFlags{Shards: shards}}}}
	}
	require.NoError(t, with(1024).applyShardsFlag(db))
	require.NoError(t, with(64).applyShardsFlag(db))
	require.Equal(t, 1024, with(0).newClusterShards(db))
	require.Equal(t, 64, with(64).newClusterShards(db))
}

// In a cluster with 1024 shards, nodes that join with another number or none adopt it, and drop exactly the shards that
// move away.
func TestManyShards(t *testing.T) {
	testenv.NoRace(t)
	if !*simShards {
		t.Parallel()
		apart(t, "TestManyShards", 2*simLimit, "-sim.shards")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, shape{nodes: 1, factor: 1, late: 2})
		m := &moves{&simulation{fleet: f, seed: 1, ledger: newBooks()}, f.nodes}
		defer func() {
			m.end()
			m.report()
		}()
		dbs := make([]atomic.Pointer[storage.DB], len(m.all))
		for i, n := range m.all {
			n.cfg.Cluster.Shards = []int{1024, 0, 4096}[i]
			n.cfg.dropHold, n.cfg.opened = 20*time.Second, dbs[i].Store
		}
		for i, n := range m.all {
			m.nodes = m.all[:i+1]
			m.start(n)
			if !m.settle("a join") || !m.moved("a join", func(s cluster.NodeStatus) bool { return s.Replicas > 0 }) {
				return
			}
			writing, stop := context.WithTimeout(context.Background(), 5*time.Second)
			m.write(writing, rand.New(rand.NewPCG(1, uint64(i))), m.ledger)
			stop()
			n.running().do(context.Background(), http.MethodPost, "/api/v1/admin/storage/flush", nil)
		}
		p := m.all[0].running().node.cluster().Placement()
		if len(p.Shards) != 1024 {
			m.fail("the cluster has %d shards", len(p.Shards))
		}
		for i, n := range m.all {
			if bits := dbs[i].Load().ShardBits(); bits != 10 {
				m.fail("the directory of %s has %d shard bits", n.name, bits)
				return
			}
			m.within("dropping on "+n.name, func() bool {
				held, err := dbs[i].Load().Holdings(context.Background())
				for s := range held.Shards.All() {
					if !p.Holds(s, n.running().node.cluster().Self()) {
						return false
					}
				}
				return err == nil
			})
		}
		if m.all[0].running().metric("barograph_storage_dropped_shards_total") == 0 {
			m.fail("the first node has dropped nothing")
		}
		time.Sleep(2 * seenAfter)
		m.verify()
	})
}
