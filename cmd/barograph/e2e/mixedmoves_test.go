//go:build !race

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// All shards pass from an earlier release to this one, on to another node of this one, and back. Each has one replica and
// goes to an empty node, so that neither repair nor an earlier copy can make up for a faulty move.
func TestMovesAcrossReleases(t *testing.T) {
	testenv.Long(t)
	const shards = 16
	previous := previousRelease.build(t)
	t.Parallel() // It mostly waits for the fences of moves.
	r := planRegion(t, 1, "--cluster.replication-factor=1", fmt.Sprint("--cluster.shards=", shards), longBackupRetention())
	r.program = previous
	r.start()
	holder := r.nodes[0]
	comparisons := r.writeEveryKindOfPart()

	check := func() {
		for _, c := range comparisons {
			c.check(t, holder)
		}
	}
	moveTo := func(program string) {
		next := r.add()
		r.program = program
		r.launch(next)
		r.ready(next)
		eventually(t, time.Minute, holder.name+" is draining", func() bool { // The next node must have been admitted.
			_, err := r.try(holder, "drain", holder.name)
			return err == nil
		})
		eventually(t, 3*time.Minute, next.name+" has all shards", func() bool {
			whole, moving := r.replicas(next, next.name)
			return whole == shards && moving == 0
		})
		holder = next
		check()
	}

	moveTo(binary)
	moveTo(binary)

	// The earlier release reads the parts that this one has received, and those that it has made of them.
	r.restartWith(holder, previous)
	check()
	r.restartWith(holder, binary)
	r.downsample()
	r.restartWith(holder, previous)
	check()

	r.restartWith(holder, binary)
	moveTo(previous)
	r.downsample()
	check()
}

// writeEveryKindOfPart gives a single node a merged month, downsampled days, raw days and unflushed samples. It returns queries
// that read all of them.
func (r *region) writeEveryKindOfPart() (all []*comparison) {
	const end, unflushed = historyDays * samplesPerDay, 30
	n, now := r.nodes[0], time.Now()
	r.writeOldMonth(now)
	r.downsample()
	require.Equal(r.t, 3+1, r.folds(n), "three days are downsampled, and then merged")

	r.writeHistory(now, 0, end-unflushed)
	r.downsample()
	r.writeHistory(now, end-unflushed, end)

	all = append(all, &comparison{expr: allFloats + "[100d]", over: promv1.Range{End: now}})
	lastHour := now.Truncate(time.Hour).Add(time.Hour)
	for _, expr := range []string{
		"count_over_time(temperature[1h])", "max_over_time(temperature[1h])", "increase(requests_total[1h])", "histogram_sum(latency_seconds)",
	} {
		all = append(all, &comparison{expr: expr, over: promv1.Range{Start: lastHour.Add(-100 * day), End: lastHour, Step: time.Hour}})
	}
	for _, c := range all {
		c.want = c.run(r.t, n)
		require.NotEmpty(r.t, c.want, c.expr)
	}
	return all
}

// restartWith restarts a node with another program.
func (r *region) restartWith(n *regionNode, program string) {
	require.Zero(r.t, n.terminate())
	r.program = program
	r.launch(n)
	r.ready(n)
}

// After release 0.4.0, a node with a size limit must assume that it has dropped whatever is older than its own samples. Neither
// an upgrade from the previous release nor its rollback may be taken for that.
func TestRollbackInventsNoLoss(t *testing.T) {
	testenv.Long(t)
	const series = 100 // enough for both nodes to have some
	previous := previousRelease.build(t)
	beside(t)
	r := planRegion(t, 2, "--cluster.replication-factor=1", "--storage.retention-size=100GB")
	r.program = previous
	r.start()

	at := time.Now().Add(-5 * day).Truncate(time.Second)
	var text strings.Builder
	fmt.Fprintf(&text, "old 1 %d\n", at.UnixMilli())
	for i := range series {
		fmt.Fprintf(&text, "current{i=\"%d\"} 1\n", i)
	}
	r.importText(r.nodes[0], text.String())
	old := dump(t, r.nodes[0], "old", at)

	for _, program := range []string{binary, previous} {
		for _, n := range r.nodes {
			r.restartWith(n, program)
		}
		r.allReturn(map[string]int{"count(last_over_time(current[1h]))": series})
		for _, n := range r.nodes {
			old.check(t, n)
		}
	}
}
