package datadir

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/filemode"
)

// ownEntries are the patterns of the files and folders that a node creates in its directory, as docs/reference/storage.md lists them.
var ownEntries = strings.Fields(`
	LOCK acknowledged-* active-queries addresses alarms alertmanager-config build catalog clock-jump coverage deletions disk-probe
	doubts.json fill.json generation ha-elections had-rules had-standby had-users horizon latest-loss membership new-data newcomer node-id outbox
	placement pushed-groups raft recover repair.json rescue retention role.json rules rules.gone samples-lost scopes sent snapshot.json snapshots
	spread.json stamps store unsynced version wal wal-end writes
`)

// MakePrivate removes other users' access to the node's own entries of a data directory, which an earlier release may have left
// readable. The directory itself and all else in it may be shared with another program, and keep their modes.
func MakePrivate(fs vfs.FS, dir string) error {
	if _, isOnDisk := inodeOf(fs.Stat(dir)); !isOnDisk {
		return nil
	}

	names, err := fs.List(dir)
	errs := []error{err}
	for _, name := range names {
		if isOwnEntry(name) {
			errs = append(errs, filemode.ExcludeOthers(fs.PathJoin(dir, name)))
		}
	}
	return errors.Join(errs...)
}

// isOwnEntry also accepts the temporary name of a file that a crash has left behind.
func isOwnEntry(name string) bool {
	return slices.ContainsFunc(ownEntries, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, strings.TrimSuffix(name, ".new"))
		return matches
	})
}
