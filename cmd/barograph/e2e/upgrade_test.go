//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	upgradeNodes   = flag.Int("upgrade.nodes", 0, "upgrade and regroup a cluster of so many nodes; 0 skips the test")
	upgradeProgram = flag.String("upgrade.program", "", "the program to upgrade from; by default it is built from the last release")
)

// beforeForwarding is the last release in which every node coordinates every shard.
const beforeForwarding = "78e2dbf1"

// planZones returns a region of n nodes in three zones, and does not start them.
func planZones(t *testing.T, n int, args ...string) *region {
	t.Helper()
	r := planRegion(t, n, args...)
	for i, node := range r.nodes {
		node.args = append(node.args, fmt.Sprint("--cluster.zone=z", i%3))
	}
	return r
}

// forwards reports whether a node has forwarded a write.
func (r *region) forwards(n *regionNode) bool {
	text := r.metrics(n)
	return strings.Contains(text, "\nbarograph_forward_sent_bytes_total ") && !strings.Contains(text, "\nbarograph_forward_sent_bytes_total 0\n")
}

// complete reports whether every node has all its samples, and no hints for another one.
func (r *region) complete() bool {
	return r.whole() && !slices.ContainsFunc(r.nodes, func(n *regionNode) bool {
		resp, err := client.Get("http://" + n.web + "/-/ready?whole=true")
		if err != nil {
			return true
		}
		resp.Body.Close()
		return resp.StatusCode != http.StatusOK
	})
}

// A cluster of the last release is upgraded under load, one node at a time, and then regrouped. No acknowledged sample is
// ever missing or doubled, and every node that runs answers every write and query.
func TestUpgradeAndRegroup(t *testing.T) {
	if *upgradeNodes == 0 {
		t.Skip("takes minutes; see `make upgrade`")
	}
	r := planZones(t, *upgradeNodes)
	if r.program = *upgradeProgram; r.program == "" {
		r.program = earlier(t, beforeForwarding)
	}
	r.start()
	eventually(t, time.Minute, "the cluster is complete", r.complete)
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli(), pause: 20 * time.Millisecond}
	load.nodes.Store(&r.nodes)
	old := load.history()
	ctx, stop := context.WithCancel(t.Context())
	var loading sync.WaitGroup
	defer loading.Wait()
	defer stop()
	loading.Go(func() { load.run(ctx) })
	answers := 0
	loading.Go(func() { answers = load.ask(ctx) })
	progress := func(what string) {
		from := load.acked.Load()
		eventually(t, time.Minute, what+": writes go on", func() bool { return load.acked.Load() >= from+2*int64(len(r.nodes)) })
	}

	r.program = binary
	for _, n := range r.nodes {
		require.False(t, slices.ContainsFunc(r.nodes, r.forwards), "no node forwards before all are upgraded")
		others := slices.DeleteFunc(slices.Clone(r.nodes), func(o *regionNode) bool { return o == n })
		load.nodes.Store(&others)
		progress("without " + n.name)
		require.Zero(t, n.terminate())
		progress(n.name + " is down")
		r.launch(n)
		r.ready(n)
		load.nodes.Store(&r.nodes)
		eventually(t, time.Minute, n.name+" has caught up", r.complete)
	}
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" forwards", func() bool { return r.forwards(n) })
	}
	require.Contains(t, r.command(r.nodes[0], "status"), "barograph cluster regroup")
	t.Logf("%s", r.command(r.nodes[0], "regroup"))

	r.command(r.nodes[0], "regroup", "--start")
	progress("regrouping")
	r.command(r.nodes[1], "regroup", "--pause")
	progress("paused")
	r.command(r.nodes[2], "regroup", "--start")
	eventually(t, 20*time.Minute, "the cluster is regrouped", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && s.Layout == "grouped" && s.Moving+s.Waiting == 0
	})
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" has two peers left", func() bool { return strings.Count(r.metrics(n), "\nbarograph_stream_up{") == 2 })
	}
	progress("regrouped")
	stop()
	loading.Wait()
	eventually(t, time.Minute, "the cluster is complete", r.complete)
	t.Logf("%d batches acknowledged, %d answers, %d writes or queries failed, slowest write %v", load.acked.Load(), answers, load.failed.Load(), load.refused)
	require.Zero(t, load.failed.Load())
	r.holds(load, old)
}
