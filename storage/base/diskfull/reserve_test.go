package diskfull

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestFull(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		total, free uint64
		was, want   bool
	}{
		{1 << 40, 257 * mib, false, false},
		{1 << 40, 255 * mib, false, true},
		{1 << 40, 300 * mib, true, true},
		{1 << 40, 320 * mib, true, false},
		{200 * mib, 190 * mib, false, false}, // Small and empty.
		{200 * mib, 190 * mib, true, false},
		{200 * mib, 49 * mib, false, true},
		{0, 255 * mib, false, true}, // The file system doesn't report its size.
	} {
		require.Equal(t, c.want, Full(vfs.DiskUsage{TotalBytes: c.total, AvailBytes: c.free}, DefaultReserve, c.was), "%+v", c)
	}
}
