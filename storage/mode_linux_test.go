package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDirectoryModes(t *testing.T) {
	modeOf := func(elem ...string) os.FileMode {
		info, err := os.Stat(filepath.Join(elem...))
		require.NoError(t, err)
		return info.Mode().Perm()
	}
	dir := filepath.Join(t.TempDir(), "data")
	openAndSnapshot := func() string {
		db, err := Open(dir, Options{})
		require.NoError(t, err)
		defer func() { require.NoError(t, db.Close()) }()

		name, err := db.Snapshot(t.Context(), true, nil)
		require.NoError(t, err)
		return filepath.Join(snapshotsDir, name)
	}

	// The umask belongs to the whole process, so the test must not change it.
	probe := filepath.Join(t.TempDir(), "probe")
	require.NoError(t, os.Mkdir(probe, 0o777))
	unmasked := modeOf(probe)

	own := []string{".", buildDir, storeDir, walDir}
	require.Equal(t, 0o750&unmasked, modeOf(dir, openAndSnapshot()))
	for _, name := range own {
		require.Equal(t, 0o750&unmasked, modeOf(dir, name), "%s of a new directory", name)
		require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o755))
	}

	require.Equal(t, 0o755&unmasked, modeOf(dir, openAndSnapshot()))
	for _, name := range own {
		require.Equal(t, os.FileMode(0o755), modeOf(dir, name), "%s of an existing directory", name)
	}
}
