package node

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestNodeRefusesTheFoldersOfADataDirectory(t *testing.T) {
	testenv.Slow(t)
	const raftLog, database, writeAheadLog = "a Raft log", "a Pebble database", "a write-ahead log"
	for name, c := range map[string]struct {
		clustered bool
		folders   map[string]string
	}{
		"standalone": {folders: map[string]string{"rules": raftLog, "rules/store": database, "store": database, "wal": writeAheadLog}},
		"cluster":    {clustered: true, folders: map[string]string{"raft": raftLog, "raft/store": database, "outbox": database}},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t, "barograph: {"+quiet+"}")
			if c.clustered {
				cfg.Cluster = clusterOfOne("folders")
			}
			r := start(t, cfg)
			r.storeSample("up") // The WAL has no file until then.
			require.NoError(t, r.stop())
			before := readTree(t, cfg.Storage.Path)

			for folder, contents := range c.folders {
				mistaken := cfg
				mistaken.Storage.Path = filepath.Join(cfg.Storage.Path, folder)
				n, err := New(mistaken)
				require.NoError(t, err)

				ctx, cancel := context.WithTimeout(t.Context(), patience)
				err = n.Run(ctx)
				cancel()
				require.ErrorContains(t, err, "--storage.path="+mistaken.Storage.Path+": this is not a data directory, but a folder with "+contents)
			}

			require.Equal(t, before, readTree(t, cfg.Storage.Path))
			require.Len(t, start(t, cfg).values("up[1h]"), 1)
		})
	}
}

// readTree returns the contents of the files below a directory by their paths. Those of folders are empty.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var contents []byte
		if err == nil && !entry.IsDir() {
			contents, err = os.ReadFile(path)
		}
		tree[path] = string(contents)
		return err
	}))
	return tree
}
