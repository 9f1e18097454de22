package diskfull

import "github.com/cockroachdb/pebble/v2/vfs"

// DefaultReserve is the free disk space that all stores of a node leave by default, so that they can continue with accepted
// data. All stores should use the same reserve, or some reject writes while others accept them.
const DefaultReserve = 256 << 20

// Reserve returns the free space to be kept on a volume: the given number of bytes or, on a small volume, at most a quarter
// of it.
func Reserve(u vfs.DiskUsage, bytes int64) uint64 {
	if u.TotalBytes > 0 {
		return min(uint64(bytes), u.TotalBytes/4)
	}
	return uint64(bytes)
}

// Full reports whether a volume has less free space than its reserve. A volume that was full stays full until it has 25 %
// more than that, so that the state does not flap.
func Full(u vfs.DiskUsage, bytes int64, was bool) bool {
	reserve := Reserve(u, bytes)
	if was {
		reserve += reserve / 4
	}
	return u.AvailBytes < reserve
}
