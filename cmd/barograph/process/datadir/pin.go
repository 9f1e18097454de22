package datadir

import (
	"errors"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pin is a folder that is kept open, so that no other one gets its inode.
type pin struct {
	path   string
	folder vfs.File
}

type folderState int

const (
	inPlace  folderState = iota // also if an error of the disk hides the state
	moved                       // The path leads nowhere.
	deleted                     // The path leads nowhere, and no other one leads to the folder.
	replaced                    // The path leads to another folder.
)

func (p pin) state(fs vfs.FS) folderState {
	original, hasOriginal := inodeOf(p.folder.Stat())
	info, err := fs.Stat(p.path)
	current, hasCurrent := inodeOf(info, err)

	switch isMissing := errors.Is(err, os.ErrNotExist); {
	case !hasOriginal:
		return inPlace
	case isMissing && original.Nlink == 0:
		return deleted
	case isMissing:
		return moved
	case hasCurrent && (current.Dev != original.Dev || current.Ino != original.Ino):
		return replaced
	}
	return inPlace
}

// inodeOf takes the results of a Stat.
func inodeOf(info vfs.FileInfo, err error) (*syscall.Stat_t, bool) {
	if err != nil {
		return nil, false
	}
	inode, ok := info.Sys().(*syscall.Stat_t)
	return inode, ok
}
