package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// diskReads counts the requests that have reached a block device.
type diskReads struct{ requests, bytes int64 }

// diskReadsOf returns the counters of the device that has a directory. They include the reads of all processes.
func diskReadsOf(dir string) (diskReads, error) {
	var file unix.Stat_t
	if err := unix.Stat(dir, &file); err != nil {
		return diskReads{}, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(file.Dev), unix.Minor(file.Dev)))
	if err != nil {
		return diskReads{}, fmt.Errorf("%s is not on a block device; choose another folder with -dir: %w", dir, err)
	}

	const sectorBytes = 512
	var requests, merged, sectors int64
	_, err = fmt.Sscan(string(text), &requests, &merged, &sectors)
	return diskReads{requests: requests, bytes: sectors * sectorBytes}, err
}

// evict removes the files of a directory from the page cache, apart from the pages that a process has mapped.
func evict(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = evictFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // Its server has just removed it.
			return nil
		}
		return err
	})
}

func evictFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return err
	}
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
