package storage

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// smallFS is an empty volume of 200 MiB.
type smallFS struct{ vfs.FS }

func (smallFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 195 << 20, TotalBytes: 200 << 20}, nil
}

// An empty volume smaller than the reserve does not count as full.
func TestSmallVolume(t *testing.T) {
	db := run(t, smallFS{vfs.NewMem()}, Options{Retention: century})
	db.checkSpace()
	require.False(t, db.full.Load())
	put(t, db.DB, row(define(t, db.DB, 1), longAgo, 1))
	require.Equal(t, int64(50<<20), db.reserve())
	// The outbox is on the same disk, and must have the same reserve.
	require.Equal(t, int64(diskfull.DefaultReserve), db.opts.ReserveBytes)
}
