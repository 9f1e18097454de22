package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// A side file holds one number; see docs/internals/formats/losses.md.
const (
	sideFileVersion = 1
	sideFileBytes   = 1 + 8 + crc32.Size
)

// writeSideFile durably replaces a side file. After an error, the old one may still be there.
func writeSideFile(fs vfs.FS, path string, number uint64) error {
	content := binary.BigEndian.AppendUint64([]byte{sideFileVersion}, number)
	content = binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(content))

	temporary := path + ".new"
	f, err := fs.Create(temporary, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	if err := fs.Rename(temporary, path); err != nil {
		return err
	}
	return diskfull.SyncDir(fs, fs.PathDir(path))
}

// readSideFile returns the number in a side file, or 0 and an error.
func readSideFile(fs vfs.FS, path string) (uint64, error) {
	content, err := readAtMost(fs, path, sideFileBytes)
	if err != nil {
		return 0, err
	}

	const checksumAt = sideFileBytes - crc32.Size
	hasLayout := len(content) == sideFileBytes && content[0] == sideFileVersion
	if !hasLayout || crc32.ChecksumIEEE(content[:checksumAt]) != binary.BigEndian.Uint32(content[checksumAt:]) {
		return 0, fmt.Errorf("%s is corrupt", path)
	}
	return binary.BigEndian.Uint64(content[1:]), nil
}

// removeSideFile durably removes a side file, if it exists.
func removeSideFile(fs vfs.FS, path string) error {
	err := fs.Remove(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, diskfull.SyncDir(fs, fs.PathDir(path)))
}
