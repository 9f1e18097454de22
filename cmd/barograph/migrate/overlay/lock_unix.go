//go:build unix

package overlay

import (
	"io"

	"golang.org/x/sys/unix"
)

// share takes a shared lock. It fails if another process has an exclusive one, as taken by vfs.FS.Lock.
func share(fd uintptr) error {
	return unix.FcntlFlock(fd, unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart})
}
