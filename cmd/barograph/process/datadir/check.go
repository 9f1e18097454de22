package datadir

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// identityFile is written at a node's first start.
const identityFile = "node-id"

var pebbleFile = regexp.MustCompile(`^marker\.manifest\.`)

// folderKinds lists the kinds of folder that a data directory has, each with a file that is found only there.
var folderKinds = []struct {
	file     *regexp.Regexp
	contents string
}{
	{regexp.MustCompile(`^witness$`), "a Raft log"},
	{pebbleFile, "a Pebble database"},
	{regexp.MustCompile(`^\d{16}\.(wal|checkpoint)$`), "a write-ahead log"},
}

// databaseFolders are the folders in which a node overwrites and deletes files.
var databaseFolders = []string{"store", "wal", "rules", "raft", "outbox"}

// Check returns an error if a node must not take dir for its data directory. It changes nothing.
func Check(fs vfs.FS, dir string) error {
	for _, folder := range databaseFolders {
		path := fs.PathJoin(dir, folder)
		if _, err := fs.Stat(fs.PathJoin(path, replacedFile)); err == nil {
			return replacedError(path)
		}
	}

	// A directory that can't be listed is either new, or fails with a better error when the storage opens it.
	names, _ := fs.List(dir)

	// Releases before 0.8.0 started in any directory, and their samples must stay accessible.
	if slices.Contains(names, identityFile) {
		return nil
	}

	for _, kind := range folderKinds {
		if i := slices.IndexFunc(names, kind.file.MatchString); i >= 0 {
			return fmt.Errorf("this is not a data directory, but a folder with %s, as its file %q shows. "+
				"Use the data directory that contains it, or an empty one", kind.contents, names[i])
		}
	}

	for _, folder := range databaseFolders {
		path := fs.PathJoin(dir, folder)
		if _, err := fs.Stat(fs.PathJoin(path, identityFile)); err == nil {
			return fmt.Errorf("this is not a data directory, but %s is one. Use that, or an empty directory", path)
		}
	}
	return checkOutbox(fs, fs.PathJoin(dir, "outbox"))
}

// checkOutbox returns an error if the folder belongs to the user. A cluster node would take it for a corrupt outbox, and delete it.
func checkOutbox(fs vfs.FS, path string) error {
	names, _ := fs.List(path)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" || strings.HasPrefix(name, ".") })
	if len(names) == 0 || slices.ContainsFunc(names, pebbleFile.MatchString) {
		return nil
	}
	return fmt.Errorf("this is not a data directory: a node may delete %s, but %q in there is not Barograph's. "+
		"Use an empty directory, or move that away", path, slices.Min(names))
}

// HasIdentity reports whether a node has run on a directory. None has on a snapshot.
func HasIdentity(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, identityFile))
	return err == nil
}
