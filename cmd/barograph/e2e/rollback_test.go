//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// rollbackRetention keeps the samples of work raw.
const rollbackRetention = "--storage.retention=5d,5m:60d"

// rollbackSizes has the number of nodes for each subtest.
var rollbackSizes = map[string]int{"cluster": 3, "standalone": 1}

// rollback is a cluster or a standalone node that changes its release.
type rollback struct {
	*region
	backup     bucket.Config
	readers    *readers
	load       *regionLoad
	written    int // samples of the metric "trial"
	backfilled sampleSet
	backedUp   sampleSet // what the load had written before the last backup
}

// All nodes of the previous release are upgraded, work, flush and back up, and go back. Once the upgrade is finalized, that is refused.
// The backup, a standby and a destination of remote write keep up throughout, and the first two get every backfill.
func TestRollbackToPreviousRelease(t *testing.T) {
	testenv.Long(t)
	prometheus := testenv.Program(t, "prometheus")
	previous := previousRelease.build(t)
	t.Parallel()
	for name, size := range rollbackSizes {
		t.Run(name, func(t *testing.T) {
			beside(t)
			newRollback(t, size, previous, prometheus).upgradeTwice()
		})
	}
}

// upgradeTwice rolls the first upgrade back, and finalizes the second.
func (r *rollback) upgradeTwice() {
	previous, first := r.program, r.nodes[0]
	defer r.load.start()()
	r.fill()

	r.switchTo(binary)
	r.work()
	require.Contains(r.t, r.command(first, "status"), "you can still roll back to "+previousRelease.version())

	r.requireRestorable(previous)
	r.switchTo(previous)
	r.work()

	r.backfill()
	r.beginTrial(binary)
	r.work()
	r.requireRestorable(binary)

	r.backfill()
	r.command(first, "finalize")
	r.requireRefused(previous)
	r.readers.startStandby(binary)
	r.work()
	r.requireRestorable(binary)
}

func newRollback(t *testing.T, size int, program, prometheus string) *rollback {
	r := &rollback{region: planRegion(t, size), backup: bucket.Config{URL: "file://" + t.TempDir()}}
	if size == 1 {
		r.args, r.join = []string{"--web.enable-admin-api"}, nil
		r.nodes = []*regionNode{{name: "standalone", web: loopback.Address()}}
	}
	r.program = program
	r.args = append(r.args, rollbackRetention)
	r.backfilled.metric = "backfilled"
	r.readers = newReaders(r.region, prometheus, rollbackRetention)

	// Backups are rare, so that none comes between a backfill and the restart that follows.
	r.configure(fmt.Sprintf("barograph: {backup: {url: %q, every: 1h}, push: {interval: 1s}}\n", r.backup.URL) + r.readers.remoteWriteConfig())
	r.start()
	r.readers.startStandby(program)
	r.readers.awaitSending()

	r.load = &regionLoad{t: t, pause: 500 * time.Millisecond, patient: true, standalone: size == 1}
	r.load.nodes.Store(&r.nodes)
	r.load.onClock.Store(true)
	return r
}

// fill adds rules, pushed groups and the first samples.
func (r *rollback) fill() {
	r.importText(r.nodes[0], fmt.Sprintf("temperature{instance=\"0\"} 20 %d\n", time.Now().Add(-time.Minute).UnixMilli()))
	r.addState()
	r.work()
}

// beginTrial switches to a program, which must not count the time of an earlier trial, or take the switch for a loss of samples.
func (r *rollback) beginTrial(program string) {
	began := time.Now()
	r.switchTo(program)
	eventually(r.t, time.Minute, "the trial lasts a whole day", func() bool { return r.trialEnd().After(began.Add(day)) })
	r.requireNoLoss()
}

// requireNoLoss requires that no node has found samples missing since its start.
func (r *region) requireNoLoss() {
	for _, n := range r.nodes {
		require.NotRegexp(r.t, `\nbarograph_repair_losses_total\S* [1-9]`, r.metrics(n), n.name)
		require.NotContains(r.t, ask(r.t, n.web, "/api/v1/status/problems"), "samples-lost", n.name)
	}
}

// switchTo does a rolling restart with another program, and then restarts the standby with it.
func (r *rollback) switchTo(program string) {
	r.program = program
	for _, n := range r.nodes {
		require.Zero(r.t, n.terminate())
		r.launch(n)
		eventually(r.t, time.Minute, n.name+" has caught up", func() bool {
			return strings.HasPrefix(r.text(n, "/-/ready?whole=true"), "Barograph is ready") && r.whole()
		})
	}
	r.readers.stopStandby()
	r.readers.startStandby(program)
}

// backfill writes late samples and imports chunks, both within the raw retention and beyond it. It first stops the standby, which
// is to learn of them only after a restart.
func (r *rollback) backfill() {
	r.readers.stopStandby()
	n := r.nodes[0]
	for _, age := range []time.Duration{3 * day, 20 * day} {
		// Each sample has a window to itself, so downsampling keeps it.
		written := time.Now().Add(-age - time.Duration(len(r.backfilled.times))*3*time.Hour)
		imported := written.Add(-day)
		r.backfilled.write(r.region, n, written.UnixMilli())
		r.backfilled.importChunks(r.t, n, imported.UnixMilli())
	}
}

const countTrial = "sum(count_over_time(trial[3d]))"

// work leaves samples in parts, in the WAL and in a backup. It checks all samples so far, the rules, the pushed groups and the
// readers.
func (r *rollback) work() {
	const series = 50
	began := time.Now()
	write := func(at time.Time) {
		var text strings.Builder
		for i := range series {
			fmt.Fprintf(&text, "trial{i=\"%d\"} 1 %d\n", i, at.UnixMilli())
		}
		r.importText(r.nodes[0], text.String())
		r.written += series
	}

	write(began.Add(-48 * time.Hour))
	for _, n := range r.nodes {
		status, text := r.send(n, http.MethodPost, "/api/v1/admin/storage/flush", "", "")
		require.Equal(r.t, http.StatusNoContent, status, text)
	}
	write(began)
	r.allReturn(map[string]int{countTrial: r.written})
	r.awaitState(began)

	r.load.progress("with " + r.program)
	r.backedUp = r.load.acknowledged()
	r.backUp(r.backup)
	r.readers.await(r.backedUp, "with "+r.program)
	r.backfilled.await(r.t, r.readers.standby, "with "+r.program)
}

// requireRestorable has a program restore the last backup into a new node.
func (r *rollback) requireRestorable(program string) {
	target := &region{t: r.t, dir: r.t.TempDir(), program: program, nodes: []*regionNode{{name: "restored", web: loopback.Address()}}}
	target.args = []string{rollbackRetention}
	target.start()
	out, err := exec.Command(program, "restore", "--url=http://"+target.nodes[0].web, "--from="+r.backup.URL).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	target.allReturn(map[string]int{countTrial: r.written})
	r.backedUp.await(r.t, target.nodes[0], "after a restore")
	r.backfilled.await(r.t, target.nodes[0], "after a restore")
	target.killAll()
}

// requireRefused starts an earlier release on a node, which must exit, and then the present one again.
func (r *rollback) requireRefused(program string) {
	n := r.nodes[0]
	require.Zero(r.t, n.terminate())
	r.program = program
	require.Contains(r.t, r.refusal(n), "a later release has been finalized")

	r.program = binary
	r.launch(n)
	r.ready(n)
}

// trialEnd returns the time of the automatic finalization, or zero if there is none.
func (r *rollback) trialEnd() time.Time {
	return nodesStatus(r.t, r.nodes[0]).Upgrade.FinalizesAt
}
