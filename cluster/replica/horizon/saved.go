package horizon

import "github.com/cockroachdb/pebble/v2/vfs"

// Saved returns the latest horizon of any replica in the data directory of a stopped node. ok is false if all are whole, or the
// directory has no record, as that of a standalone node.
func Saved(fs vfs.FS, dir string) (before int64, ok bool, _ error) {
	t := Tracker{opts: Options{FS: fs, Dir: dir}}
	r, err := t.read()
	if err != nil {
		return 0, false, err
	}

	before = r.Before
	if r.Copied.Shards != nil {
		before = max(before, r.Copied.Before)
	}
	return before, before != none, nil
}
