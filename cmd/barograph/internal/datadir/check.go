package datadir

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// identityFile is written at a node's first start.
const identityFile = "node-id"

// folders lists the kinds of folder that a data directory has, each with a file that is found only there.
var folders = []struct {
	file     *regexp.Regexp
	contents string
}{
	{regexp.MustCompile(`^witness$`), "a Raft log"},
	{regexp.MustCompile(`^marker\.manifest\.`), "a Pebble database"},
	{regexp.MustCompile(`^\d{16}\.(wal|checkpoint)$`), "a write-ahead log"},
}

// Check returns an error if dir is one of the folders of a data directory. It changes nothing.
func Check(fs vfs.FS, dir string) error {
	// A directory that can't be listed is either new, or fails with a better error when the storage opens it.
	names, _ := fs.List(dir)

	// Releases before 0.8.0 started in any directory, and their samples must stay accessible.
	if slices.Contains(names, identityFile) {
		return nil
	}

	for _, folder := range folders {
		if i := slices.IndexFunc(names, folder.file.MatchString); i >= 0 {
			return fmt.Errorf("this is not a data directory, but a folder with %s, as its file %q shows. "+
				"Use the data directory that contains it, or an empty one", folder.contents, names[i])
		}
	}
	return nil
}
