//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest/feed/backup/bucket"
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

// Three nodes of the last release, and their standby, are upgraded under load, one at a time. With each mix of versions the standby,
// the backup and a destination of remote write keep up, and in the end each of them has every acknowledged sample.
func TestRollingUpgradeFromRelease(t *testing.T) {
	prometheus, previous := testenv.Program(t, "prometheus"), release03.build(t)
	beside(t)
	dir, backup := t.TempDir(), bucket.Config{URL: "file://" + t.TempDir()}
	in := func(name string) string { return filepath.Join(dir, name) }
	receiver, standby := &regionNode{name: "the receiver", web: loopback.Address()}, &regionNode{name: "the standby", web: loopback.Address()}
	require.NoError(t, os.WriteFile(in("prometheus.yml"), []byte("global: {}\n"), 0o600))
	launch(t, "http://"+receiver.web+"/-/ready", in("prometheus.log"), prometheus, "--config.file="+in("prometheus.yml"),
		"--storage.tsdb.path="+in("prometheus"), "--web.listen-address="+receiver.web, "--web.enable-remote-write-receiver")

	r := planZones(t, 3, backupRetention)
	r.program = previous
	r.configure(backupConfig(backup) + fmt.Sprintf("remote_write: [{url: 'http://%s/api/v1/write', queue_config: {batch_send_deadline: 1s}}]\n", receiver.web))
	r.start()
	follow := fmt.Sprintf("barograph: {follow: {urls: ['http://%s', 'http://%s', 'http://%s'], every: 1s}}", r.nodes[0].web, r.nodes[1].web, r.nodes[2].web)
	require.NoError(t, os.WriteFile(in("standby.yml"), []byte(follow), 0o600))
	startStandby := func(program string) {
		standby.process = launch(t, "http://"+standby.web+"/-/ready", in("standby.log"), program,
			"serve", "--storage.path="+in("standby"), "--web.listen-address="+standby.web, "--config.file="+in("standby.yml"))
	}
	startStandby(previous)
	eventually(t, time.Minute, "remote write has begun", func() bool { return len(now(t, newAPI(t, receiver.web), "up")) > 0 })

	// A node that takes remote write over repeats whole seconds. If all batches had timestamps within one second, it would repeat them
	// all, which is more than it can separate from new samples; see docs/limits.md.
	const interval = 100 * time.Millisecond
	load := &regionLoad{t: t, first: time.Now().UnixMilli(), pause: interval, step: interval, patient: true}
	load.nodes.Store(&r.nodes)
	ctx, stop := context.WithCancel(t.Context())
	var loading sync.WaitGroup
	defer loading.Wait()
	defer stop()
	loading.Go(func() { load.run(ctx) })
	defer func() { // This tells samples that remote write has given up from ones that it has not sent yet.
		for i := 0; t.Failed() && i < len(r.nodes); i++ {
			t.Log(r.nodes[i].name, regexp.MustCompile(`(?m)^barograph_remote_write_(dropped|lag).*`).FindAllString(r.metrics(r.nodes[i]), -1))
		}
	}()
	awaitReaders := func(when string) {
		acked := float64(load.acked.Load())
		for _, n := range []*regionNode{standby, receiver} {
			eventually(t, 2*time.Minute, n.name+" has the acknowledged samples "+when, func() bool {
				got, err := load.count(t.Context(), n)
				return err == nil && got >= acked
			})
		}
		r.backUp(backup)
	}
	load.progress("before the upgrade")
	awaitReaders("before the upgrade")
	for i, n := range r.nodes {
		r.upgrade(n, load)
		awaitReaders("after the upgrade of " + n.name)
		if i == 1 {
			require.Zero(t, standby.terminate())
			startStandby(binary)
			load.progress("after the upgrade of the standby")
			awaitReaders("after its own upgrade")
		}
	}
	stop()
	loading.Wait()
	awaitReaders("in the end")
	r.holds(load, 0)

	r.killAll()
	restored := newTarget(t, 1).nodes[0]
	mustRun(t, backup, "restore", "--from="+backup.URL, "--url=http://"+restored.web)
	require.GreaterOrEqual(t, firstCount(t, load, restored), float64(load.acked.Load()))
}

// A cluster of release 0.2.0 is upgraded under load, one node at a time, and then regrouped. No acknowledged sample is
// ever missing or doubled, and every node that runs answers every write and query.
func TestUpgradeAndRegroup(t *testing.T) {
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
	ctx, stop := context.WithCancel(t.Context())
	var loading sync.WaitGroup
	defer loading.Wait()
	defer stop()
	loading.Go(func() { load.run(ctx) })
	answers := 0
	loading.Go(func() { answers = load.ask(ctx) })

	for _, n := range r.nodes {
		require.False(t, slices.ContainsFunc(r.nodes, r.forwards), "no node forwards before all are upgraded")
		r.upgrade(n, load)
	}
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
