package crashfs

import (
	"context"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// This deadlocks with a plain MemFS.
func TestCloneDuringOperations(t *testing.T) {
	disk := New()
	ctx, stop := context.WithCancel(t.Context())
	var cloning sync.WaitGroup
	defer cloning.Wait()
	defer stop()
	cloning.Go(func() {
		for ctx.Err() == nil {
			disk.CrashClone(vfs.CrashCloneCfg{})
		}
	})

	for range 2000 {
		lock, err := disk.Lock("lock")
		require.NoError(t, err)
		require.NoError(t, lock.Close())

		require.NoError(t, disk.Link("lock", "link"))

		file, err := disk.ReuseForWrite("link", "reused", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		require.NoError(t, file.Close())
	}
}
