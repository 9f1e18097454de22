package node

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simCopy = flag.Uint64("sim.copy", 0, "run the simulation of a region and its copy with this seed in this process, and print its history")

// TestSimulatedCopy has a cluster follow another one while links are cut and nodes of both crash: in the end it has every
// sample that the region has acknowledged.
func TestSimulatedCopy(t *testing.T) {
	testenv.NoRace(t)
	if *simCopy != 0 {
		bubble.Test(t, func(t *testing.T) { newCopied(t, *simCopy).run() })
		return
	}
	t.Parallel()
	if *simTime == 0 {
		apart(t, "TestSimulatedCopy", simLimit, "-sim.copy=1")
	}
	for end := time.Now().Add(*simTime); time.Now().Before(end) && !t.Failed(); {
		apart(t, "TestSimulatedCopy", simLimit, fmt.Sprint("-sim.copy=", time.Now().UnixNano()))
	}
}

// copied are a region and its copy.
type copied struct {
	region, copy *simulation
	rng          *rand.Rand
}

func newCopied(t *testing.T, seed uint64) *copied {
	f := newFleet(t, seed, shape{nodes: 6, factor: 3})
	rng := rand.New(rand.NewPCG(seed, 0))
	join := f.nodes[0].cfg.Cluster.Join
	site := func(name string, from int) *simulation {
		nodes := f.nodes[from : from+3]
		for _, n := range nodes {
			n.cfg.Cluster.Name, n.cfg.Cluster.BootstrapExpect, n.cfg.Cluster.Join = name, len(nodes), join[from:from+3]
		}
		own := &fleet{t: t, began: f.began, net: f.net, nodes: nodes}
		return &simulation{fleet: own, seed: seed, ledger: newBooks(), faults: rng}
	}
	c := &copied{region: site("region", 0), copy: site("copy", 3), rng: rng}
	var urls []string
	for _, n := range c.region.nodes {
		urls = append(urls, fmt.Sprintf("'http://%s:11013'", f.net.Host(n.name).IP()))
	}
	file := filepath.Join(t.TempDir(), "copy.yml")
	require.NoError(t, os.WriteFile(file, []byte("barograph: {follow: {every: 10s, urls: ["+strings.Join(urls, ", ")+"]}}"), 0o600))
	for _, n := range c.copy.nodes {
		n.cfg.ConfigFile = file
	}
	return c
}

// end ends all processes, and prints what has happened.
func (c *copied) end() {
	var both sync.WaitGroup
	both.Go(c.region.end)
	both.Go(c.copy.end)
	both.Wait()
	c.region.report()
	c.copy.report()
}

func (c *copied) run() {
	defer c.end()
	c.region.startAll(c.region.nodes)
	c.copy.startAll(c.copy.nodes)
	if !c.region.settle("the first start") || !c.copy.settle("the first start") {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	clients.Go(func() { c.region.write(ctx, rand.New(rand.NewPCG(c.region.seed, 10)), c.region.ledger) })
	clients.Go(func() { c.region.keepBackfilling(ctx, rand.New(rand.NewPCG(c.region.seed, 15)), c.region.ledger) })
	for range 4 {
		time.Sleep(time.Duration(5+c.rng.IntN(20)) * time.Second)
		c.disturb()
	}
	time.Sleep(20 * time.Second)
	stop()
	clients.Wait()
	if !c.region.settle("the faults") || !c.copy.settle("the faults") {
		return
	}
	time.Sleep(time.Minute)
	c.verify(c.copy.began.Add(-simLateMax))

	// A standby compares each older time at most once in five minutes.
	time.Sleep(5 * time.Minute)
	c.verify(c.copy.began.Add(-simBackfillMax - simLateMax))
}

// verify checks that each node of the standby has the acknowledged samples from a time on.
func (c *copied) verify(from time.Time) {
	for _, n := range c.copy.nodes {
		ok, wrong := c.copy.query(n.running(), c.region.ledger, time.Now(), time.Since(from))
		if !ok || len(wrong) > 0 {
			c.copy.fail("%s, which answers: %t\n\t%s", n.name, ok, strings.Join(head(wrong, 20), "\n\t"))
		}
	}
}

// disturb cuts the link between the sites, one way or both, and has a node of each crash meanwhile.
func (c *copied) disturb() {
	for _, a := range c.region.nodes {
		for _, b := range c.copy.nodes {
			way := c.rng.IntN(4)
			c.cut(way != 0, a.name, b.name)
			c.cut(way != 1, b.name, a.name)
		}
	}
	c.copy.note("FAULT: the link is cut")
	var again []func()
	for _, s := range []*simulation{c.region, c.copy} {
		if c.rng.IntN(3) > 0 {
			again = append(again, s.crash(c.rng.IntN(101), []*simNode{s.nodes[c.rng.IntN(len(s.nodes))]}))
		}
	}
	time.Sleep(time.Duration(c.rng.IntN(40)) * time.Second)
	for _, start := range again {
		start()
	}
	c.region.net.HealAll()
	c.copy.note("the link is back")
}

func (c *copied) cut(whether bool, from, to string) {
	if whether {
		c.region.net.Cut(from, to)
	}
}
