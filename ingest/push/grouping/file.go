package grouping

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

// FileName of a File in the data directory.
const FileName = "pushed-groups"

const (
	fileVersion = 1
	// maxFile bounds what is read; there is a limit of all lists far below.
	maxFile = 4 << 30
	// spare is how much more than twice what is needed a file may have before it is written anew.
	spare = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errFile = errors.New("not a file of pushed groups of a known version")

// File has the lists of a node by itself. A list that changes is appended; the last one of a group counts:
//
//	version │ record │ record │ ...      now and then written anew, with one record for each group
//
// Lists that are put at one time share one sync.
type File struct {
	fs    vfs.FS
	path  string
	index Index

	mu struct {
		sync.Mutex
		lists map[Group][]byte
		bytes int64  // of their records
		round *round // the next one to be written
	}
	// turn is held while the file is written, and what follows belongs to who holds it. It is a channel since that may take long.
	turn    chan struct{}
	writing struct {
		file  vfs.File // nil before the first write, and after one that failed: then all of it is written anew
		bytes int64
	}
}

// round is what is written at one time.
type round struct {
	records []byte
	done    bool
	err     error
}

// OpenFile reads the file in dir, if there is one. What follows a damaged record is lost: lost says how many bytes these are.
func OpenFile(fs vfs.FS, dir string) (f *File, lost int, err error) {
	f = &File{fs: fs, path: fs.PathJoin(dir, FileName), turn: make(chan struct{}, 1)}
	f.mu.lists, f.mu.round = map[Group][]byte{}, &round{}
	lost, err = ReadFile(fs, f.path, f.apply)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return f, lost, err
}

// Create writes a file without groups if there is none, so that a later start can tell that it was lost. It must precede any Put.
func (f *File) Create() (wasMissing bool, err error) {
	if _, err := f.fs.Stat(f.path); !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	return true, durable.Replace(f.fs, f.path, []byte{fileVersion})
}

// ReadFile calls each for every record of a file in turn, and returns how many bytes at the end are damaged. The list is empty where the group
// has ended. It may be kept.
func ReadFile(fs vfs.FS, path string, each func(g Group, list []byte)) (damaged int, err error) {
	data, err := durable.Read(fs, path, maxFile)
	if err != nil {
		return 0, err
	}
	if len(data) == 0 || data[0] != fileVersion {
		return 0, fmt.Errorf("%s: %w", path, errFile)
	}
	for data = data[1:]; len(data) > 0; {
		g, list, rest, ok := cutRecord(data)
		if !ok {
			return len(data), nil
		}
		each(g, list)
		data = rest
	}
	return 0, nil
}

func appendRecord(b []byte, g Group, list []byte) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0)
	for _, field := range [][]byte{[]byte(g), list} {
		b = binary.AppendUvarint(b, uint64(len(field)))
		b = append(b, field...)
	}
	binary.LittleEndian.PutUint32(b[at:], crc32.Checksum(b[at+crc32.Size:], castagnoli))
	return b
}

func cutRecord(b []byte) (g Group, list, rest []byte, ok bool) {
	if len(b) < crc32.Size {
		return "", nil, nil, false
	}
	sum, b := binary.LittleEndian.Uint32(b), b[crc32.Size:]
	rest = b
	var fields [2][]byte
	for i := range fields {
		n, k := binary.Uvarint(rest)
		if k <= 0 || n > uint64(len(rest)-k) {
			return "", nil, nil, false
		}
		end := k + int(n)
		fields[i], rest = rest[k:end:end], rest[end:]
	}
	if crc32.Checksum(b[:len(b)-len(rest)], castagnoli) != sum {
		return "", nil, nil, false
	}
	return Group(fields[0]), fields[1], rest, true
}

// apply changes what is in memory. It needs mu, but for OpenFile.
func (f *File) apply(g Group, list []byte) {
	old, had := f.mu.lists[g]
	if had {
		f.mu.bytes -= int64(recordBytes(g, old))
	}
	f.index.Update(g, had, len(list) > 0)
	if len(list) == 0 {
		delete(f.mu.lists, g)
		return
	}
	f.mu.lists[g] = list
	f.mu.bytes += int64(recordBytes(g, list))
}

func recordBytes(g Group, list []byte) int {
	return crc32.Size + 2*binary.MaxVarintLen16 + len(g) + len(list)
}

// All implements Lists.
func (f *File) All() iter.Seq2[Group, []byte] {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.All(maps.Clone(f.mu.lists))
}

// Get implements Lists.
func (f *File) Get(g Group) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.lists[g]
}

// Bytes implements Lists.
func (f *File) Bytes() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int(f.mu.bytes)
}

// Index implements Lists.
func (f *File) Index() *Index { return &f.index }

// Put implements Lists.
func (f *File) Put(_ context.Context, g Group, list []byte) error {
	list = slices.Clone(list)
	f.mu.Lock()
	f.apply(g, list)
	r := f.mu.round
	r.records = appendRecord(r.records, g, list)
	f.mu.Unlock()

	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	if !r.done { // Otherwise somebody who came later was faster, and has written both.
		f.mu.Lock()
		f.mu.round = &round{}
		f.mu.Unlock()
		r.err, r.done = f.write(r.records), true
	}
	return r.err
}

// write appends records, or writes all of the file anew.
func (f *File) write(records []byte) error {
	w := &f.writing
	f.mu.Lock()
	needed := f.mu.bytes
	f.mu.Unlock()
	if w.file == nil || w.bytes > 2*needed+spare {
		return f.rewrite()
	}
	_, err := w.file.WriteAt(records, w.bytes)
	if err == nil {
		err = w.file.Sync()
	}
	if err != nil { // What is on the disk now is not known.
		err = errors.Join(err, w.file.Close())
		w.file = nil
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	w.bytes += int64(len(records))
	return nil
}

func (f *File) rewrite() error {
	f.mu.Lock()
	all := append(make([]byte, 0, f.mu.bytes+1), fileVersion)
	for g, list := range f.mu.lists {
		all = appendRecord(all, g, list)
	}
	f.mu.Unlock()
	w := &f.writing
	if w.file != nil {
		_ = w.file.Close() // All of it was synced.
		w.file = nil
	}
	w.bytes = int64(len(all))
	err := durable.Replace(f.fs, f.path, all)
	if err == nil {
		w.file, err = f.fs.OpenReadWrite(f.path, vfs.WriteCategoryUnspecified)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	return nil
}

// Close ends the use of the file.
func (f *File) Close() error {
	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	if f.writing.file == nil {
		return nil
	}
	err := f.writing.file.Close()
	f.writing.file = nil
	return err
}
