package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/lifetest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestLifeOfSamples follows extreme and contradictory samples from every source to their deletion: see package lifetest. Odd
// seeds begin with a standalone node, and even ones with a cluster of three.
func TestLifeOfSamples(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		const seeds = 6
		simulate(t, "TestLifeOfSamples", seeds, simLimit)
		return
	}

	bubble.Test(t, func(t *testing.T) {
		// A bubble begins at midnight, where the recent samples would always belong to yesterday.
		rng := rand.New(rand.NewPCG(*simSeed, 1))
		time.Sleep(time.Duration(rng.IntN(24)) * time.Hour)

		c := newLifeCluster(t, *simSeed, rng)
		defer c.report()
		defer c.end()

		host := c.net.Host("client")
		transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) }}
		defer transport.CloseIdleConnections()
		target, err := host.Listen(t.Context(), net.JoinHostPort(host.IP().String(), "9000"))
		require.NoError(t, err)

		lifetest.Run(t, lifetest.Options{
			Seed: *simSeed, Cluster: c, Client: &http.Client{Transport: transport}, Target: target,
			BackupURL: "file:///backup", Backups: shareBackupDisk(t, c.machines...), Note: c.note, Fail: c.fail,
		})
	})
}

// lifeCluster implements lifetest.Cluster.
type lifeCluster struct {
	*simulation
	// machines has the nodes, and one more that joins for the first move.
	machines []*simNode
	// flags are those that a standalone node gets for that move.
	flags config.ClusterFlags
	// moves and emptyNodes count the calls of Move and StartEmpty.
	moves, emptyNodes int
}

func newLifeCluster(t *testing.T, seed uint64, rng *rand.Rand) *lifeCluster {
	s := shape{nodes: 1, factor: 1, late: 1}
	if seed%2 == 0 {
		// With fewer replicas than nodes, queries merge partial results.
		s.nodes, s.factor = 3, 1+int(seed/2%3)
	}

	c := &lifeCluster{simulation: &simulation{fleet: newFleet(t, seed, s), seed: seed, faults: rng}}
	for _, n := range c.nodes {
		n.cfg.Cluster.Shards, n.cfg.Web.EnableLifecycle = 16, true
		if rng.IntN(2) == 0 {
			n.cfg.Storage.ChunkMemory = 0 // Closed chunks are not spilled.
		}
	}
	c.machines, c.nodes, c.flags = c.nodes, c.nodes[:s.nodes], c.nodes[0].cfg.Cluster
	if s.nodes == 1 {
		c.standaloneNode()
	}
	c.note("seed %d: %+v", seed, s)
	return c
}

func (c *lifeCluster) Configure(config string) {
	require.NoError(c.t, os.WriteFile(c.nodes[0].cfg.ConfigFile, []byte(config), 0o600))
}

func (c *lifeCluster) Start() { c.startReady() }

func (c *lifeCluster) url(n *simNode) string {
	return "http://" + net.JoinHostPort(c.net.Host(n.name).IP().String(), "11013")
}

func (c *lifeCluster) URLs() (urls []string) {
	for _, n := range c.nodes {
		urls = append(urls, c.url(n))
	}
	return urls
}

func (c *lifeCluster) Kill() {
	c.kill(c.faults, c.faults.IntN(101), c.nodes...)
	c.startReady()
}

func (c *lifeCluster) Pause(d time.Duration) {
	c.stopEach()
	time.Sleep(d)
	c.startReady()
}

// Move drains one node after another.
func (c *lifeCluster) Move() {
	if len(c.nodes) == 1 {
		c.stopEach()
		c.nodes[0].cfg.Cluster = c.flags
	}
	c.nodes = c.machines
	c.startReady()

	last := c.nodes[len(c.nodes)-1]
	if c.moves > 0 {
		c.clusterCommand(last, "undrain?node="+c.nodes[c.moves-1].name, http.StatusOK)
	}
	c.clusterCommand(last, "drain?node="+c.nodes[c.moves].name, http.StatusOK)
	c.moves++

	time.Sleep(time.Second) // All nodes must have heard of the drain, or they would seem to be at rest.
	require.True(c.t, c.settle("a drain"))
}

func (c *lifeCluster) StartEmpty(config string) (url string, stop func()) {
	file := filepath.Join(c.t.TempDir(), "barograph.yml")
	require.NoError(c.t, os.WriteFile(file, []byte(config), 0o600))

	c.emptyNodes++
	n := newSimNode(c.t, fmt.Sprint("empty", c.emptyNodes), file)
	c.startServing(n)
	return c.url(n), func() { c.stop(n) }
}
