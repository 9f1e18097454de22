//go:build !race

package dirimport

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	nodelosses "github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	firstDay       = steady{labels: named("m"), from: march(1), until: march(2)}
	lostOnFirstDay = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: dayOf(march(1))})
)

// writeSnapshot returns the snapshot of a node of a cluster with four shards.
func writeSnapshot(t *testing.T, node string, data steady, lacks catalog.SnapshotCoverage, shards ...int) string {
	dir := writeStore(t, false, data)
	about := &catalog.Snapshot{ClusterID: "id", NodeID: node, Time: time.UnixMilli(data.until), ShardCount: 4, Shards: shards}
	require.NoError(t, catalog.WriteSnapshot(vfs.Default, dir, about, &catalog.Catalog{}))
	require.NoError(t, lacks.Save(vfs.Default, dir))
	return dir
}

func TestSnapshotWithALoss(t *testing.T) {
	const reported = "samples from 2024-03-01T00:00:00Z to 2024-03-01T23:59:59Z that may be missing from %s (lost): it has lost samples"
	dir := writeSnapshot(t, "a", firstDay, catalog.SnapshotCoverage{Cluster: lostOnFirstDay}, 0, 1, 2, 3)

	f := newFakeServer(t)
	require.ErrorContains(t, f.run(Options{}, dir), fmt.Sprintf(reported+". Add --allow-missing", dir))
	require.Equal(t, samplesOf(firstDay), f.received())

	f = newFakeServer(t)
	require.NoError(t, f.run(Options{AllowMissing: true}, dir))
	require.Contains(t, f.output.String(), fmt.Sprintf("warning: the import lacks "+reported, dir))

	require.NoError(t, newFakeServer(t).run(Options{Span: new(dayOf(march(2)))}, dir), "another day")
	require.ErrorContains(t, newFakeServer(t).run(Options{Resume: new(march(1) - 1)}, dir), "(lost)", "a resumed import is the whole import")

	edit(t, filepath.Join(dir, catalog.CoverageFile), func(b []byte) []byte { return b[:len(b)/2] })
	require.ErrorContains(t, newFakeServer(t).run(Options{}, dir), "the coverage of the snapshot")
}

func TestDirectoryOfASite(t *testing.T) {
	dir := writeStore(t, false, firstDay)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "role.json"), []byte(`{"version":1,"number":0}`), 0o600))

	f := newFakeServer(t)
	require.ErrorContains(t, f.run(Options{}, dir), "had yet to copy from its other site")
	require.Equal(t, samplesOf(firstDay), f.received())
	require.NoError(t, newFakeServer(t).run(Options{AllowMissing: true}, dir))
}

func TestSnapshotWithAnEmptyStore(t *testing.T) {
	dir := writeSnapshot(t, "a", firstDay, catalog.SnapshotCoverage{}, 0, 1, 2, 3)
	for _, name := range []string{"store", "wal", "generation", "wal-end"} {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "store"), 0o750))

	require.ErrorContains(t, newFakeServer(t).run(Options{}, dir), "its folder store is empty")
}

func TestDataDirectoryLacksACatalog(t *testing.T) {
	const warning = "its rule groups, pushed groups and metadata are not imported"
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{}, writeStore(t, false, firstDay)))
	require.Contains(t, f.output.String(), warning)

	f = newFakeServer(t)
	require.NoError(t, f.run(Options{SamplesOnly: true}, writeStore(t, false, firstDay)))
	require.NotContains(t, f.output.String(), warning)
}

func TestOtherSnapshotsCoverALossOfOneReplica(t *testing.T) {
	whole, lacking := catalog.SnapshotCoverage{}, catalog.SnapshotCoverage{Replica: lostOnFirstDay}
	dayBefore := steady{labels: named("m"), from: march(0), until: march(1)}
	damaged := writeSnapshot(t, "a", firstDay, lacking, 0, 1)
	firstShard, secondShard := writeSnapshot(t, "b", firstDay, whole, 0, 2), writeSnapshot(t, "c", firstDay, whole, 1, 3)

	require.NoError(t, newFakeServer(t).run(Options{SamplesOnly: true}, damaged, firstShard, secondShard))
	for name, other := range map[string]string{
		"another shard":     writeSnapshot(t, "c", firstDay, whole, 3),
		"the same loss":     writeSnapshot(t, "c", firstDay, lacking, 1),
		"the same node":     writeSnapshot(t, "a", firstDay, whole, 1),
		"an older snapshot": writeSnapshot(t, "c", dayBefore, whole, 1),
	} {
		require.ErrorContains(t, newFakeServer(t).run(Options{SamplesOnly: true}, damaged, firstShard, other), damaged+" (lost)", name)
	}
}

func TestDirectoriesOfMembers(t *testing.T) {
	const shardBits, replicas = 2, 2
	p, err := placement.Bootstrap(shardBits, replicas, peerstest.Members(replicas))
	require.NoError(t, err)

	var dirs []string
	for _, n := range p.Nodes {
		dirs = append(dirs, memberDirectory(t, p, n.ID))
	}
	require.NoError(t, newFakeServer(t).run(Options{}, dirs[0]))

	// One replica has yet to repair a loss of its own.
	const checkedVersion = 2
	gaps := fmt.Appendf(nil, `{"version":1,"gaps":[{"from":%d,"to":%d,"forgot":true}]}`, march(1), march(2))
	for _, file := range [][]byte{gaps, durable.EncodeChecked(checkedVersion, json.RawMessage(gaps))} {
		require.NoError(t, os.WriteFile(filepath.Join(dirs[0], "repair.json"), file, 0o600))
		require.ErrorContains(t, newFakeServer(t).run(Options{}, dirs[0]), dirs[0]+" (lost)")
		require.NoError(t, newFakeServer(t).run(Options{}, dirs...))
	}

	// No replica makes up for a loss of the cluster, until that is acknowledged.
	shards := &series.ShardSet{Bits: shardBits}
	shards.Add(0)
	latest := nodelosses.OpenLatest(vfs.Default, dirs[1], slog.New(slog.DiscardHandler))
	latest.ObserveCluster(placement.Loss{Shards: shards, Before: march(2)}, time.Now())
	require.ErrorContains(t, newFakeServer(t).run(Options{}, dirs...), "samples until 2024-03-01T23:59:59Z that may be missing from "+dirs[1])

	latest.ObserveCluster(placement.Loss{}, time.Now())
	require.NoError(t, newFakeServer(t).run(Options{}, dirs...))
}

func TestDirectoryOfAMemberThatHasDroppedDays(t *testing.T) {
	const shardBits, replicas = 2, 2
	p, err := placement.Bootstrap(shardBits, replicas, peerstest.Members(replicas))
	require.NoError(t, err)
	short, whole := memberDirectory(t, p, p.Nodes[0].ID), memberDirectory(t, p, p.Nodes[1].ID)

	for _, record := range []string{
		`{"version":1,"before":%d}`,
		`{"version":1,"before":-9223372036854775808,"copied":{"shards":"Aw==","before":%d}}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(short, "horizon"), fmt.Appendf(nil, record, march(1)), 0o600))
		require.ErrorContains(t, newFakeServer(t).run(Options{}, short), "until 2024-02-29T23:59:59Z that may be missing from "+short+" (dropped)")
		require.NoError(t, newFakeServer(t).run(Options{AllowMissing: true}, short))
		require.NoError(t, newFakeServer(t).run(Options{Span: new(dayOf(march(1)))}, short))
		require.NoError(t, newFakeServer(t).run(Options{}, short, whole))
	}
}

func TestDirectoryWithSomeOfTheShards(t *testing.T) {
	const shardBits, replicas, nodes = 2, 1, 2
	p, err := placement.Bootstrap(shardBits, replicas, peerstest.Members(nodes))
	require.NoError(t, err)
	dir := memberDirectory(t, p, p.Nodes[0].ID)

	server := newFakeServer(t)
	require.NoError(t, server.run(Options{}, dir))
	require.Contains(t, server.output.String(), "the given directories lack 2 of the 4 shards")
}

func memberDirectory(t *testing.T, p *placement.Placement, node placement.NodeID) string {
	dir, clusterID := writeStore(t, false, firstDay), placement.NodeID{7}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node-id"), []byte(node.String()+"\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "placement"), slices.Concat([]byte{1}, clusterID[:], p.Append(nil)), 0o600))
	return dir
}

func TestDownsampledMonthsOfAServerAreReadAtOnce(t *testing.T) {
	const daysOfMarch = 3
	span := series.Span{Mint: march(-40), Maxt: march(1+daysOfMarch) - 1}
	ranges := plan(extentsOfServer(span, march(2)))

	require.Equal(t, []series.Span{series.MonthOf(span.Mint).Intersect(span), series.MonthOf(march(0))}, ranges[:2])
	require.Len(t, ranges[2:], daysOfMarch)
}
