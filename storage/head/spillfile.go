package head

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// spillFileBytes is the size from which sheets go to a new file. A file is removed with its last sheet, so a flush leaves
// about that much unused space.
const spillFileBytes = 32 << 20

// spillFile is a file of sheets. It is never synced: after a restart the log has the same samples.
type spillFile struct {
	fs   vfs.FS
	path string
	file vfs.File
	size atomic.Int64
	// holds counts its sheets, the reads in progress, and one more while sheets are added. The last release removes the file.
	holds   atomic.Int64
	metrics *metrics
}

// createSpillFile creates a file that the caller holds.
func (h *Head) createSpillFile(number int) (*spillFile, error) {
	fs := h.opts.Spill.FS
	f := &spillFile{fs: fs, path: fs.PathJoin(h.opts.Spill.Dir, fmt.Sprintf("%08d.chunks", number)), metrics: h.metrics}
	var err error
	if f.file, err = fs.Create(f.path, "barograph-spill"); err != nil {
		return nil, err
	}
	f.holds.Store(1)
	return f, nil
}

// write appends b, which it may modify, and returns its offset.
func (f *spillFile) write(b []byte) (offset int64, err error) {
	offset = f.size.Load()
	n, err := f.file.Write(b)
	f.size.Add(int64(n))
	f.metrics.spilled.Add(int64(n))
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return offset, err
}

func (f *spillFile) hold() { f.holds.Add(1) }

// release must be called without a page's lock. f may be nil.
func (f *spillFile) release() {
	if f != nil && f.holds.Add(-1) == 0 {
		f.metrics.spilled.Add(-f.size.Load())
		_ = errors.Join(f.file.Close(), f.fs.Remove(f.path)) // The next start removes it.
	}
}
