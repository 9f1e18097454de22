package filemode

import (
	"io/fs"
	"os"
)

// Others are the permissions of users who are neither the owner of a file nor in its group.
const Others = 0o007

// ExcludeOthers removes their permissions from a regular file or a directory, whose contents they then can't reach either. It follows
// symbolic links, and leaves devices and pipes as they are.
func ExcludeOthers(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if isSpecial := info.Mode().Type()&^fs.ModeDir != 0; isSpecial || info.Mode()&Others == 0 {
		return nil
	}
	return os.Chmod(path, info.Mode()&^Others)
}
