package node

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// configOnASnapshot returns the configuration of a node whose data directory is the snapshot of a node with some protocol version.
func configOnASnapshot(t *testing.T, version uint8) Config {
	const text = "barograph: {" + quiet + "}"
	cfg := testConfig(t, text)
	cfg.Web.EnableAdminAPI, cfg.protocol = true, version
	r := start(t, cfg)
	_, response := r.do(http.MethodPost, "/api/v1/admin/tsdb/snapshot", "")
	require.NoError(t, r.stop())

	restored := testConfig(t, text)
	require.NoError(t, os.Rename(filepath.Join(cfg.Storage.Path, snapshotsDir, snapshotName(t, response)), restored.Storage.Path))
	return restored
}

func TestRollbackOnASnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		protocol     uint8
		lacksVersion bool
		wantRelease  string
	}{
		"this release":      {protocol: protocol.Current, wantRelease: protocol.Release(protocol.Current)},
		"before finalizing": {protocol: protocol.Oldest, wantRelease: "0.8.0"},
		"without a version": {protocol: protocol.Oldest, lacksVersion: true, wantRelease: protocol.Release(protocol.Current)},
	} {
		t.Run(name, func(t *testing.T) {
			restored := configOnASnapshot(t, c.protocol)
			dir := restored.Storage.Path
			lacks, err := catalog.ReadSnapshotCoverage(vfs.Default, dir)
			require.NoError(t, err)
			require.Equal(t, &catalog.SnapshotCoverage{}, lacks)
			if c.lacksVersion {
				require.NoError(t, os.Remove(filepath.Join(dir, "version")))
			}

			// Only the first start knows that the directory is a snapshot.
			for range 2 {
				r := start(t, restored)
				status := r.node.upgradeStatus()
				require.Equal(t, c.wantRelease, status.Version)
				require.Equal(t, c.wantRelease == protocol.Release(protocol.Current), status.Finalized)
				require.NoError(t, r.stop())
			}
		})
	}
}

func TestSnapshotWithoutItsStoreReportsALoss(t *testing.T) {
	restored := configOnASnapshot(t, protocol.Current)
	require.NoError(t, os.RemoveAll(filepath.Join(restored.Storage.Path, "store")))

	for range 2 {
		r := start(t, restored)
		_, body := r.do(http.MethodGet, "/api/v1/query?query=up[1h]", "")
		require.Contains(t, body, "the store came from a snapshot that lacked samples")
		require.NoError(t, r.stop())
	}
}

func TestJoiningDeletesNoFilesOfTheUser(t *testing.T) {
	cfg := testConfig(t, "barograph: {"+quiet+"}")
	file := filepath.Join(cfg.Storage.Path, "rules", "alerts.yml")
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o750))
	require.NoError(t, os.WriteFile(file, []byte("groups: []"), 0o600))

	cfg.disk = vfs.Default
	_, err := (&Node{cfg: cfg}).formerStates(placement.NodeID{})
	require.ErrorContains(t, err, `"alerts.yml" in there is not Barograph's`)
	require.FileExists(t, file)
}

func TestIncompleteSnapshotIsNoticed(t *testing.T) {
	testenv.Long(t)
	lost := coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Always()})
	for name, damage := range map[string]func(dir string) error{
		"a loss":      func(dir string) error { return catalog.SnapshotCoverage{Cluster: lost}.Save(vfs.Default, dir) },
		"no coverage": func(dir string) error { return os.Remove(filepath.Join(dir, catalog.CoverageFile)) },
		"no catalog":  func(dir string) error { return os.Remove(filepath.Join(dir, catalog.FileName)) },
		"no store":    func(dir string) error { return os.RemoveAll(filepath.Join(dir, "store")) },
	} {
		t.Run(name, func(t *testing.T) {
			standalone := configOnASnapshot(t, protocol.Current)
			require.NoError(t, damage(standalone.Storage.Path))
			_, body := start(t, standalone).do(http.MethodGet, "/api/v1/query?query=up[1h]", "")
			require.Contains(t, body, `"cause":"lost"`)

			member := configOnASnapshot(t, protocol.Current)
			require.NoError(t, damage(member.Storage.Path))
			member.Cluster = clusterOfOne("one")
			for range 2 {
				require.ErrorContains(t, failedStart(t, member), "add the snapshot with barograph import")
			}
		})
	}
}

func TestStartWithoutRulesNeedsConfirmation(t *testing.T) {
	testenv.Long(t)
	cfg := testConfig(t, "barograph: {"+quiet+"}")
	require.NoError(t, start(t, cfg).stop())
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.Storage.Path, standaloneDir)))

	joining := cfg
	joining.Cluster = clusterOfOne("one")
	marker := filepath.Join(cfg.Storage.Path, hadRulesFile)
	require.ErrorContains(t, failedStart(t, cfg), "delete "+marker)
	require.ErrorContains(t, failedStart(t, joining), "delete "+marker)

	require.NoError(t, os.Remove(marker))
	require.NoError(t, start(t, cfg).stop())
	require.FileExists(t, marker)
}

// failedStart runs a node that is expected not to start, and returns its error.
func failedStart(t *testing.T, cfg Config) error {
	n, err := New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return n.Run(ctx)
}
