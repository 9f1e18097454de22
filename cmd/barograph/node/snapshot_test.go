package node

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/ingest/catalog"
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
