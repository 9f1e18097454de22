package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/internal/datadir"
)

func TestCheckAcceptsDataDirectories(t *testing.T) {
	for name, files := range map[string][]string{
		"an empty directory":                 nil,
		"a new volume":                       {"lost+found/file"},
		"a snapshot":                         {"snapshot.json", "store/marker.manifest.000001.MANIFEST-000001"},
		"files of other programs":            {"report.duckdb.wal", "witness.txt"},
		"a folder in which a node has run":   {"node-id", "0000000000000001.wal", "wal/0000000000000001.wal"},
		"a data directory without a node ID": {"rules/witness", "wal/0000000000000001.wal"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, file := range files {
				path := filepath.Join(dir, file)
				require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
				require.NoError(t, os.WriteFile(path, nil, 0o600))
			}
			require.NoError(t, datadir.Check(vfs.Default, dir))
		})
	}

	require.NoError(t, datadir.Check(vfs.Default, filepath.Join(t.TempDir(), "new")))
}
