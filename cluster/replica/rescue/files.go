package rescue

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	// recordFile is in the data directory, and markerFile in each snapshot that a Guard has taken.
	recordFile = "rescue"
	markerFile = "rescued"

	snapshotsDir = "snapshots"
	fileVersion  = 1
	maxFileBytes = 4 << 10
)

// record is the content of both files.
type record struct {
	// Loss is the epoch of the latest loss for which the node has taken a snapshot, or has needed none.
	Loss uint64 `json:"loss"`
}

// readRecord returns zero if the file is missing or corrupt, which at worst costs another snapshot.
func readRecord(fs vfs.FS, path string) record {
	var r record
	text, err := durable.Read(fs, path, maxFileBytes)
	if err != nil || durable.DecodeChecked(text, fileVersion, &r) != nil {
		return record{}
	}
	return r
}

func (r record) write(fs vfs.FS, path string) error {
	if err := durable.Replace(fs, path, durable.EncodeChecked(fileVersion, r)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// Snapshots returns the paths of the snapshots that a Guard has taken in a data directory, the oldest first.
func Snapshots(fs vfs.FS, dir string) (paths []string) {
	names, _ := fs.List(fs.PathJoin(dir, snapshotsDir)) // Most nodes have no such directory.
	slices.Sort(names)
	for _, name := range names {
		path := fs.PathJoin(dir, snapshotsDir, name)
		isUnfinished := strings.HasPrefix(name, ".")
		if _, err := fs.Stat(fs.PathJoin(path, markerFile)); err == nil && !isUnfinished {
			paths = append(paths, path)
		}
	}
	return paths
}
