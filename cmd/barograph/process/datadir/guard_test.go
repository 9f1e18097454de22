package datadir_test

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/process/datadir"
)

// guarded is a pinned data directory, with the causes for which its guard has called exit.
type guarded struct {
	*datadir.Guard
	dir   string
	exits []error
}

func newGuarded(t *testing.T) *guarded {
	t.Helper()
	g := &guarded{dir: filepath.Join(directoryWith(t, "data/store/table", "data/wal/segment", "data/rules/witness", "data/file"), "data")}
	g.Guard = datadir.NewGuard(vfs.Default, g.dir, func(cause error) { g.exits = append(g.exits, cause) })
	require.NoError(t, g.Pin("store", "wal"))
	require.NoError(t, g.Pin("rules"))
	t.Cleanup(func() { _ = g.Release() })
	return g
}

// replaceByCopy returns where the original is afterwards.
func replaceByCopy(t *testing.T, dir string) string {
	t.Helper()
	original := filepath.Join(t.TempDir(), "original")
	require.NoError(t, os.Rename(dir, original))
	require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
	return original
}

func TestGuardRefusesEveryChangeToAReplacement(t *testing.T) {
	const category = vfs.WriteCategoryUnspecified
	errorOf := func(f vfs.File, err error) error {
		if err != nil {
			return err
		}
		return f.Close()
	}
	for name, change := range map[string]func(fs vfs.FS, existing, added string) error{
		"Create":        func(fs vfs.FS, _, added string) error { return errorOf(fs.Create(added, category)) },
		"OpenReadWrite": func(fs vfs.FS, _, added string) error { return errorOf(fs.OpenReadWrite(added, category)) },
		"ReuseForWrite": func(fs vfs.FS, existing, added string) error {
			return errorOf(fs.ReuseForWrite(existing, added, category))
		},
		"Link":      vfs.FS.Link,
		"Rename":    vfs.FS.Rename,
		"Remove":    func(fs vfs.FS, existing, _ string) error { return fs.Remove(existing) },
		"RemoveAll": func(fs vfs.FS, existing, _ string) error { return fs.RemoveAll(existing) },
		"MkdirAll":  func(fs vfs.FS, _, added string) error { return fs.MkdirAll(added, 0o750) },
	} {
		t.Run(name, func(t *testing.T) {
			intact := newGuarded(t)
			require.NoError(t, change(intact, filepath.Join(intact.dir, "file"), filepath.Join(intact.dir, "added")))
			require.Empty(t, intact.exits)

			g := newGuarded(t)
			original := replaceByCopy(t, g.dir)
			existing, added := filepath.Join(g.dir, "file"), filepath.Join(g.dir, "added")
			for range 2 {
				require.ErrorContains(t, change(g, existing, added), "was replaced while the node was running")
			}

			require.Len(t, g.exits, 1)
			require.FileExists(t, existing)
			require.NoFileExists(t, added)
			require.NoDirExists(t, added)
			require.ErrorContains(t, datadir.Check(vfs.Default, g.dir), "delete "+filepath.Join(g.dir, "store", "replaced"))
			require.NoError(t, datadir.Check(vfs.Default, original))
		})
	}
}

func TestGuardWatchesEachFolder(t *testing.T) {
	for _, folder := range []string{"store", "wal", "rules"} {
		g := newGuarded(t)
		path := filepath.Join(g.dir, folder)

		// A file system may give the inode of a deleted folder to the next one.
		require.NoError(t, os.RemoveAll(path))
		require.NoError(t, os.Mkdir(path, 0o750))

		require.ErrorContains(t, g.Remove(filepath.Join(g.dir, "file")), path+" was replaced")
		require.ErrorContains(t, datadir.Check(vfs.Default, g.dir), path+" was replaced")
		require.NoError(t, os.Remove(filepath.Join(path, "replaced")))
		require.NoError(t, datadir.Check(vfs.Default, g.dir))
	}
}

func TestGuardNoticesADeletion(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports that an open directory has no links left")
	}
	g := newGuarded(t)
	require.NoError(t, os.RemoveAll(g.dir))

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.ErrorContains(t, g.Run(ctx), "was deleted while the node was running")
	require.Len(t, g.exits, 1)
	require.NoDirExists(t, g.dir)
}

func TestGuardAcceptsAnotherWayToTheSameDirectory(t *testing.T) {
	g := newGuarded(t)
	require.NoError(t, os.Rename(g.dir, g.dir+".moved"))
	require.ErrorIs(t, g.Remove(filepath.Join(g.dir, "file")), os.ErrNotExist)

	require.NoError(t, os.Symlink(g.dir+".moved", g.dir))
	require.NoError(t, g.Remove(filepath.Join(g.dir, "file")))
	require.Empty(t, g.exits)
	require.NoError(t, g.Release())
}

func TestReleaseReportsAMove(t *testing.T) {
	g := newGuarded(t)
	require.NoError(t, os.Rename(g.dir, g.dir+".moved"))
	require.ErrorContains(t, g.Release(), "was moved while the node was running")
}
