package storage

import (
	"archive/zip"
	"io/fs"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
)

// oldDisk returns a disk with a data directory from testdata, which has a format that is no longer written.
func oldDisk(t *testing.T, name string) *crashfs.Disk {
	archive, err := zip.OpenReader("testdata/" + name + ".zip")
	require.NoError(t, err)
	defer archive.Close()

	disk := crashfs.New()
	for _, file := range archive.File {
		data, err := fs.ReadFile(archive, file.Name)
		require.NoError(t, err)
		require.NoError(t, disk.MkdirAll(path.Dir(file.Name), dirMode))
		f, err := disk.Create(file.Name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.Write(data)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
		require.NoError(t, diskfull.SyncDir(disk, path.Dir(file.Name)))
	}
	return disk
}
