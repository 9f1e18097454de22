package webconfig

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile is a privateFile that is opened through /proc.
type memoryFile struct{ file *os.File }

// newMemoryFile reports false if the kernel does not offer such files, or /proc is not mounted.
func newMemoryFile() (privateFile, bool) {
	f, err := createMemoryFile()
	if err != nil {
		return nil, false
	}
	if _, err := os.ReadFile(f.Path()); err != nil {
		f.Close()
		return nil, false
	}
	return f, true
}

func createMemoryFile() (memoryFile, error) {
	fd, err := unix.MemfdCreate("web.yml", unix.MFD_CLOEXEC)
	if err != nil {
		return memoryFile{}, fmt.Errorf("create a file in memory: %w", err)
	}
	f := memoryFile{os.NewFile(uintptr(fd), "web.yml")}
	if err := f.file.Chmod(0o600); err != nil {
		f.Close()
		return memoryFile{}, err
	}
	return f, nil
}

// Path implements privateFile.
func (f memoryFile) Path() string { return fmt.Sprintf("/proc/self/fd/%d", f.file.Fd()) }

// Replace implements privateFile.
func (f memoryFile) Replace(data []byte, check func(path string) error) error {
	next, err := createMemoryFile()
	if err != nil {
		return err
	}
	defer next.Close()

	if _, err := next.file.Write(data); err != nil {
		return err
	}
	if err := check(next.Path()); err != nil {
		return err
	}
	return unix.Dup3(int(next.file.Fd()), int(f.file.Fd()), unix.O_CLOEXEC)
}

// Close implements privateFile.
func (f memoryFile) Close() {
	_ = f.file.Close() // There is nothing to flush.
}
