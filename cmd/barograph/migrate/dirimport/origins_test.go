//go:build !race

package dirimport

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func anHour(labels ...string) steady {
	return steady{labels: named("m", labels...), from: march(1), until: march(1) + hour}
}

func touch(t *testing.T, path ...string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(path[:len(path)-1]...), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(path...), nil, 0o600))
}

func TestBlocksMarkedForDeletion(t *testing.T) {
	dir := t.TempDir()
	writeBlock(t, dir, anHour())
	own, global, halfGone := writeBlock(t, dir, anHour("a", "1")), writeBlock(t, dir, anHour("b", "1")), writeBlock(t, dir, anHour("c", "1"))
	touch(t, own, "deletion-mark.json")
	touch(t, dir, "markers", filepath.Base(global)+"-deletion-mark.json")
	touch(t, halfGone, "deletion-mark.json")
	require.NoError(t, os.Remove(filepath.Join(halfGone, "meta.json")))
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{}, dir))
	require.Equal(t, samplesOf(anHour()), f.received())
	for _, block := range []string{own, global} {
		require.Regexp(t, "skipping "+block+", which is marked for deletion, .*; other blocks cover that time", f.output.String())
	}
	require.NoError(t, f.run(Options{}, own))
	require.Contains(t, f.output.String(), "no other raw block covers that time")
}

func TestTenants(t *testing.T) {
	bucket := t.TempDir()
	shop, bank := filepath.Join(bucket, "shop"), filepath.Join(bucket, "bank")
	touch(t, shop, "bucket-index.json.gz")
	touch(t, bucket, "__mimir_cluster", "seed.json")
	require.NoError(t, os.Mkdir(bank, 0o755))
	addThanos(t, writeBlock(t, shop, anHour(), anHour("team", "web")), `{"labels": {"__compactor_shard_id__": "1_of_2"}}`)
	addThanos(t, writeBlock(t, bank, anHour()), `{"labels": {"__org_id__": "bank"}}`)
	for _, paths := range [][]string{{bucket}, {shop, bank}} {
		f := newFakeServer(t)
		require.ErrorContains(t, f.run(Options{}, paths...), `2 tenants, such as ["bank" "shop"]. Keep their series apart with --tenant-label`)
		require.Empty(t, f.bundles)

		require.NoError(t, f.run(Options{TenantLabel: "team"}, paths...))
		require.Equal(t, samplesOf(anHour("team", "shop"), anHour("exported_team", "web", "team", "shop"), anHour("team", "bank")), f.received())
		require.NotContains(t, f.output.String(), "warning")

		f = newFakeServer(t)
		require.NoError(t, f.run(Options{MergeSources: true}, paths...))
		require.Equal(t, samplesOf(anHour(), anHour("team", "web")), f.received())
		require.NotContains(t, f.output.String(), "warning")
	}
	require.NoError(t, newFakeServer(t).run(Options{}, shop))

	touch(t, shop, "wal", "00000000")
	require.ErrorContains(t, newFakeServer(t).run(Options{}, bucket), "is not a data directory", "a WAL is never left out")
}

func TestSeriesOfDifferentServers(t *testing.T) {
	bucket, east, west := t.TempDir(), t.TempDir(), t.TempDir()
	for site, dir := range map[string]string{"east": east, "west": west} {
		writeBlock(t, dir, anHour())
		writeBlock(t, dir, anHour())
		addThanos(t, writeBlock(t, bucket, anHour("cluster", "logs")), `{"labels": {"cluster": "`+site+`"}}`)
	}
	for _, c := range []struct {
		opts    Options
		paths   []string
		warning string
		want    samples
	}{
		{Options{}, []string{east}, "", samplesOf(anHour())},
		{Options{}, []string{east, west}, "import each directory with its own --label", samplesOf(anHour())},
		{Options{MergeSources: true}, []string{east, west}, "", samplesOf(anHour())},
		{Options{}, []string{bucket}, "use --export-labels", samplesOf(anHour("cluster", "logs"))},
		{Options{DropLabels: []string{"cluster"}}, []string{bucket}, "", samplesOf(anHour())},
		{Options{ExportLabels: true}, []string{bucket}, "", samplesOf(
			anHour("cluster", "east", "exported_cluster", "logs"), anHour("cluster", "west", "exported_cluster", "logs"))},
	} {
		f := newFakeServer(t)
		require.NoError(t, f.run(c.opts, c.paths...))
		require.Equal(t, c.want, f.received())
		if c.warning == "" {
			require.NotContains(t, f.output.String(), "warning")
		} else {
			require.Contains(t, f.output.String(), c.warning)
		}
	}
}

func TestTenantWarning(t *testing.T) {
	var o Options
	require.Contains(t, o.tenantWarning([]string{"shop"}), `no label marks the series of the tenant "shop"`)
	require.Empty(t, o.tenantWarning([]string{"", "0", "anonymous", "multitenant", "shop|pay"}))

	o.DropLabels = []string{"vm_account_id"}
	require.Contains(t, o.tenantWarning([]string{"multitenant"}), "without the label vm_account_id")
	o.TenantLabel = "tenant"
	require.Empty(t, o.tenantWarning([]string{"shop"}))
}
