//go:build !race

package e2e

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// replicas returns the number of a node's complete replicas, and the number of all moves, according to another node.
func (r *region) replicas(from *regionNode, name string) (whole, moving int) {
	s, err := r.status(from)
	if err != nil {
		return 0, 1
	}
	for _, n := range s.Nodes {
		if n.Name == name {
			whole = n.Replicas - n.Filling
		}
	}
	return whole, s.Moving + s.Waiting
}

// command runs a subcommand of barograph cluster on a node.
func (r *region) command(n *regionNode, args ...string) string {
	r.t.Helper()
	out, err := r.try(n, args...)
	require.NoError(r.t, err, "%s", out)
	return out
}

func (r *region) try(n *regionNode, args ...string) (string, error) {
	args = append([]string{"cluster", args[0], "--url=http://" + n.web}, args[1:]...)
	out, err := exec.Command(binary, args...).CombinedOutput()
	return string(out), err
}

// forget removes a stopped node from the cluster.
func (r *region) forget(n *regionNode) {
	r.t.Helper()
	r.nodes = slices.DeleteFunc(slices.Clone(r.nodes), func(o *regionNode) bool { return o == n })
	eventually(r.t, 30*time.Second, "the other nodes see the node as dead", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && slices.ContainsFunc(s.Nodes, func(o cluster.NodeStatus) bool { return o.Name == n.name && o.Health != "alive" })
	})
	eventually(r.t, time.Minute, "the node is removed", func() bool { // If the node was the leader, there must be a new one first.
		_, err := r.try(r.nodes[0], "remove", n.name)
		return err == nil
	})
}

// A fourth node joins three under load, and gets its share. Then one of the three is drained and removed, and another
// one is lost. No acknowledged sample is lost, and no answer is ever wrong.
func TestClusterGrowsAndShrinks(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := planRegion(t, 3, "--cluster.replication-factor=2")
	for _, n := range r.nodes[:2] { // So that the others have few shards, which move faster.
		n.args = append(n.args, "--cluster.weight=3")
	}
	r.start()
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli(), pause: 20 * time.Millisecond}
	founders := r.nodes
	load.nodes.Store(&founders)
	old := load.history()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var loading sync.WaitGroup
	loading.Go(func() { load.run(ctx) })
	answers := 0
	loading.Go(func() { answers = load.ask(ctx) })

	fourth := r.add()
	fourth.args = append(fourth.args, "--cluster.move-rate=8KiB") // So that a copy lasts long enough to be seen.
	r.launch(fourth)
	r.ready(fourth)
	nodes := r.nodes
	load.nodes.Store(&nodes)
	var seen string
	eventually(t, 3*time.Minute, "the fourth node has its share of the replicas", func() bool {
		if seen == "" { // Each command starts a process.
			if text := r.command(r.nodes[0], "status"); strings.Contains(text, "days") {
				seen = text
			}
		}
		whole, moving := r.replicas(r.nodes[0], fourth.name)
		return moving == 0 && whole == 64
	})
	require.Contains(t, seen, "n4", "the status has shown the copy")
	t.Logf("joined:\n%s", seen)

	third := r.nodes[2]
	r.command(r.nodes[0], "drain", third.name)
	eventually(t, 4*time.Minute, "the drained node has no replicas", func() bool {
		whole, moving := r.replicas(r.nodes[0], third.name)
		return moving == 0 && whole == 0
	})
	left := slices.DeleteFunc(slices.Clone(r.nodes), func(n *regionNode) bool { return n == third })
	load.nodes.Store(&left)
	eventually(t, time.Minute, "the other nodes have all samples", r.whole)
	require.Zero(t, third.terminate())
	r.forget(third)
	from := load.acked.Load()
	eventually(t, time.Minute, "writes succeed again", func() bool { return load.acked.Load() > from+20 })
	stop()
	loading.Wait()
	eventually(t, time.Minute, "all nodes have all samples", r.whole)

	t.Logf("%d batches acknowledged, %d answers", load.acked.Load(), answers)
	checkTiming(t, "the longest refusal of writes", load.refused, maxRefusal)
	r.holds(load, old)

	// Then another node loses its disk.
	lost := fourth
	eventually(t, time.Minute, "there are three voters", func() bool { return r.voters() == 3 })
	lost.kill()
	r.forget(lost)
	eventually(t, 4*time.Minute, "the lost replicas are restored", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && s.Moving+s.Waiting+s.Thin == 0
	})
	r.holds(load, old)
}

// voters returns the number of living voters.
func (r *region) voters() (n int) {
	s, err := r.status(r.nodes[0])
	if err != nil {
		return 0
	}
	for _, node := range s.Nodes {
		if node.Voter && node.Health == "alive" {
			n++
		}
	}
	return n
}

// roles returns the leader and the followers.
func (r *region) roles() (leader *regionNode, followers []*regionNode) {
	eventually(r.t, time.Minute, "the cluster has a leader", func() bool {
		i := slices.IndexFunc(r.nodes, func(n *regionNode) bool {
			s, err := r.status(n)
			return err == nil && s.Self == s.Leader
		})
		if i < 0 {
			return false
		}
		leader, followers = r.nodes[i], slices.Delete(slices.Clone(r.nodes), i, i+1)
		return true
	})
	return leader, followers
}

// holds checks that each node returns all acknowledged samples.
func (r *region) holds(load *regionLoad, old int) {
	t := r.t
	t.Helper()
	for _, n := range r.nodes {
		got, err := load.count(t.Context(), n)
		require.NoError(t, err)
		require.GreaterOrEqual(t, got, float64(load.acked.Load()), n.name)
		require.LessOrEqual(t, got, float64(load.sent.Load()), n.name)
		all, err := load.countOver(t.Context(), n, "30d")
		require.NoError(t, err)
		require.InDelta(t, got+float64(old), all, 0, "%s has the samples that are weeks old", n.name)
	}
}
