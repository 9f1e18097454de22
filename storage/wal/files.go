package wal

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// File names are a number of 16 digits and one of these suffixes.
const (
	segmentSuffix    = ".wal"
	checkpointSuffix = ".checkpoint"
	temporarySuffix  = ".checkpoint.tmp"
)

// A directory is the directory of a log.
type directory struct {
	fs   vfs.FS
	path string
	file vfs.File // kept open, so that a sync needs no new file descriptor
}

// openDirectory opens the directory, and creates it if necessary.
func openDirectory(fs vfs.FS, path string) (directory, error) {
	d := directory{fs: fs, path: path}
	if err := fs.MkdirAll(path, 0o755); err != nil {
		return d, err
	}
	parent, err := fs.OpenDir(fs.PathDir(path))
	if err != nil {
		return d, err
	}
	if err := errors.Join(parent.Sync(), parent.Close()); err != nil {
		return d, err
	}
	d.file, err = fs.OpenDir(path)
	return d, err
}

func (d directory) segment(n uint64) string    { return d.name(n, segmentSuffix) }
func (d directory) checkpoint(n uint64) string { return d.name(n, checkpointSuffix) }
func (d directory) temporary(n uint64) string  { return d.name(n, temporarySuffix) }

func (d directory) name(n uint64, suffix string) string {
	return d.fs.PathJoin(d.path, fmt.Sprintf("%016d%s", n, suffix))
}

// list returns the numbers of the files with the suffix, in order.
func (d directory) list(suffix string) ([]uint64, error) {
	names, err := d.fs.List(d.path)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", d.path, err)
	}
	var numbers []uint64
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, suffix)
		if !ok || len(digits) != 16 {
			continue
		}
		if n, err := strconv.ParseUint(digits, 10, 64); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// sync makes the creation, renaming and removal of files durable.
func (d directory) sync() error { return d.file.Sync() }

// A file is an existing segment or checkpoint.
type file struct {
	path   string
	number uint64
	header fileHeader
	whole  bool // the header is valid
	size   int64
}

// inspect reads the header of a file. An invalid header is no error.
func inspect(fs vfs.FS, path string) (file, error) {
	f := file{path: path}
	r, err := fs.Open(path)
	if err != nil {
		return f, err
	}
	defer func() { _ = r.Close() }()
	stat, err := r.Stat()
	if err != nil {
		return f, err
	}
	f.size = stat.Size()
	for _, at := range []int64{0, secondHeader} {
		var b [fileHeaderLen]byte
		if n, _ := r.ReadAt(b[:], at); n < len(b) {
			continue
		}
		if f.header, f.whole, err = decodeFileHeader(b[:]); f.whole || err != nil {
			break
		}
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// inspectAll reads the headers of all files with the suffix. A header that belongs to another file counts as invalid.
func (d directory) inspectAll(suffix string, kind fileType) ([]file, error) {
	numbers, err := d.list(suffix)
	if err != nil {
		return nil, err
	}
	files := make([]file, 0, len(numbers))
	for _, n := range numbers {
		f, err := d.inspect(n, suffix, kind)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// inspect reads the header of the file with a number and a suffix.
func (d directory) inspect(n uint64, suffix string, kind fileType) (file, error) {
	f, err := inspect(d.fs, d.name(n, suffix))
	f.number = n
	f.whole = f.whole && f.header.number == n && f.header.kind == kind
	return f, err
}
