package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/process/datadir"
)

const manifestMarker = "marker.manifest.000001.MANIFEST-000001"

// directoryWith returns a new directory with empty files.
func directoryWith(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		path := filepath.Join(dir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
	return dir
}

func TestCheckAcceptsDataDirectories(t *testing.T) {
	for name, files := range map[string][]string{
		"an empty directory":                 nil,
		"new volumes":                        {"lost+found/file", "outbox/lost+found/file", "outbox/.keep"},
		"a snapshot":                         {"snapshot.json", "store/" + manifestMarker},
		"files of other programs":            {"report.duckdb.wal", "witness.txt", "rules/alerts.yml"},
		"a folder in which a node has run":   {"node-id", "0000000000000001.wal", "wal/0000000000000001.wal"},
		"a data directory without a node ID": {"raft/witness", "wal/0000000000000001.wal", "outbox/000002.log", "outbox/" + manifestMarker},
	} {
		require.NoError(t, datadir.Check(vfs.Default, directoryWith(t, files...)), name)
	}

	require.NoError(t, datadir.Check(vfs.Default, filepath.Join(t.TempDir(), "new")))
}

// TestNodeRefusesTheFoldersOfADataDirectory in package node has the folders that a node creates.
func TestCheckRefusesOtherDirectories(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"a WAL without segments":             {"0000000000000007.checkpoint", "a folder with a write-ahead log"},
		"the parent of a directory 'store'":  {"store/node-id", "/store is one"},
		"the parent of a directory 'rules'":  {"rules/node-id", "/rules is one"},
		"an outbox that belongs to the user": {"outbox/2024.log", `"2024.log" in there is not Barograph's`},
	} {
		require.ErrorContains(t, datadir.Check(vfs.Default, directoryWith(t, c.file)), c.want, name)
	}
}
