package storage

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestInvalidRetentionIsNotSet(t *testing.T) {
	db, err := Open("data", Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	defer db.Close()
	require.Empty(t, db.Extent().Oldest)

	require.NoError(t, db.SetRetention(Retention{Raw: time.Hour}))
	require.Error(t, db.SetRetention(Retention{Raw: 2 * time.Hour, Tiers: fiveMinutes(time.Minute)}))
	now := time.Now()
	require.Equal(t, now.Add(-time.Hour).UnixMilli(), db.KeptFrom(now))
}

func TestOpenKeepsMarkers(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, fs.MkdirAll("data/"+buildDir, 0o700))
	for _, name := range []string{MarkerPrefix + "a", buildDir + "/1.sst"} {
		f, err := fs.Create("data/"+name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}

	db, err := Open("data", Options{FS: fs})
	require.NoError(t, err)
	require.NoError(t, db.Close())
	names, err := fs.List("data/" + buildDir)
	require.NoError(t, err)
	require.Equal(t, []string{"marker-a"}, names)
}
