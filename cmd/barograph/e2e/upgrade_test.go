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

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	upgradeNodes   = flag.Int("upgrade.nodes", 0, "upgrade and regroup a cluster of so many nodes; 0 skips the test")
	upgradeProgram = flag.String("upgrade.program", "", "the program to upgrade from; by default it is built from release 0.2.0")
)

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

// progress waits until each node of the load has had a few more writes.
func (l *regionLoad) progress(what string) {
	l.t.Helper()
	target := l.acked.Load() + 2*int64(len(*l.nodes.Load()))
	eventually(l.t, time.Minute, what+": writes go on", func() bool { return l.acked.Load() >= target })
}

// upgrade takes a node out of the load, restarts it with the program under test, and waits until it has caught up.
func (r *region) upgrade(n *regionNode, load *regionLoad) {
	r.t.Helper()
	others := slices.DeleteFunc(slices.Clone(r.nodes), func(o *regionNode) bool { return o == n })
	load.nodes.Store(&others)
	load.progress("without " + n.name)
	require.Zero(r.t, n.terminate())
	load.progress(n.name + " is down")
	r.program = binary
	r.launch(n)
	r.ready(n)
	load.nodes.Store(&r.nodes)
	eventually(r.t, time.Minute, n.name+" has caught up", r.complete)
}

// Three nodes of the previous release, and their standby, are upgraded under load, one at a time. With each mix of versions the standby,
// the backup and a destination of remote write keep up, and in the end each of them has every acknowledged sample.
func TestRollingUpgradeFromRelease(t *testing.T) {
	testenv.Long(t)
	prometheus, previous := testenv.Program(t, "prometheus"), previousRelease.build(t)
	beside(t)
	backup := bucket.Config{URL: "file://" + t.TempDir()}
	r := planZones(t, 3, backupRetention)
	readers := newReaders(r, prometheus)
	r.program = previous
	r.configure(backupConfig(backup) + readers.remoteWriteConfig())
	r.start()
	readers.startStandby(previous)
	readers.awaitSending()

	// The timestamps are a millisecond apart, and whole seconds become due. So a node that takes remote write over finds a few new
	// samples among thousands that have been sent.
	load := &regionLoad{t: t, first: time.Now().UnixMilli(), pause: 100 * time.Millisecond, patient: true}
	load.nodes.Store(&r.nodes)
	stop := load.start()
	defer stop()
	awaitReaders := func(when string) {
		readers.await(load.acknowledged(), when)
		r.backUp(backup)
	}
	upgrade := func(n *regionNode) {
		r.upgrade(n, load)
		awaitReaders("after the upgrade of " + n.name)
	}
	load.progress("before the upgrade")
	awaitReaders("before the upgrade")
	upgrade(r.nodes[0])
	upgrade(r.nodes[1])

	readers.stopStandby()
	readers.startStandby(binary)
	load.progress("after the upgrade of the standby")
	awaitReaders("after the upgrade of the standby")
	upgrade(r.nodes[2])

	stop()
	awaitReaders("in the end")
	r.holds(load, 0)

	r.killAll()
	restored := newTarget(t, 1).nodes[0]
	mustRun(t, backup, "restore", "--from="+backup.URL, "--url=http://"+restored.web)
	load.acknowledged().await(t, restored, "after a restore")
}

// A cluster of release 0.2.0 is stopped, upgraded, and then regrouped under load. No acknowledged sample is
// ever missing or doubled, and every node that runs answers every write and query.
func TestUpgradeAndRegroup(t *testing.T) {
	testenv.Long(t)
	if *upgradeNodes == 0 {
		t.Skip("takes minutes; see `make upgrade`")
	}
	r := planZones(t, *upgradeNodes)
	if r.program = *upgradeProgram; r.program == "" {
		r.program = release02.build(t)
	}
	r.start()
	eventually(t, time.Minute, "the cluster is complete", r.complete)
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli(), pause: 20 * time.Millisecond}
	load.nodes.Store(&r.nodes)
	old := load.history()
	for _, n := range r.nodes {
		require.Zero(t, n.terminate())
	}
	r.program = binary
	r.confirmUpgrade()
	r.start()
	eventually(t, time.Minute, "the cluster is complete again", r.complete)

	ctx, stop := context.WithCancel(t.Context())
	var loading sync.WaitGroup
	defer loading.Wait()
	defer stop()
	loading.Go(func() { load.run(ctx) })
	answers := 0
	loading.Go(func() { answers = load.ask(ctx) })

	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" forwards", func() bool { return r.forwards(n) })
	}
	require.Contains(t, r.command(r.nodes[0], "status"), "barograph cluster regroup")
	t.Logf("%s", r.command(r.nodes[0], "regroup"))

	r.command(r.nodes[0], "regroup", "--start")
	load.progress("regrouping")
	r.command(r.nodes[1], "regroup", "--pause")
	load.progress("paused")
	r.command(r.nodes[2], "regroup", "--start")
	eventually(t, 20*time.Minute, "the cluster is regrouped", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && s.Layout == "grouped" && s.Moving+s.Waiting == 0
	})
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" has two peers left", func() bool { return strings.Count(r.metrics(n), "\nbarograph_stream_up{") == 2 })
	}
	load.progress("regrouped")
	stop()
	loading.Wait()
	eventually(t, time.Minute, "the cluster is complete", r.complete)
	t.Logf("%d batches acknowledged, %d answers, %d writes or queries failed, slowest write %v", load.acked.Load(), answers, load.failed.Load(), load.refused)
	require.Zero(t, load.failed.Load())
	r.holds(load, old)
}
