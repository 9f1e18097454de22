package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// witness is a file with the number of writes that the store has acknowledged. Pebble regards the first incomplete
// record of its log as the end, as after a power failure, and continues with the records before it. So a single flipped
// bit could lose a vote without an error.
//
// The number is written after the write itself and before it is acknowledged, alternately at two positions. So the
// store never has fewer writes than the witness says, unless it has lost some, and an interrupted write of the witness
// affects only one position.
type witness struct {
	file vfs.File
	last uint64 // the last number
}

const (
	witnessMagic = "BAROWIT\x01" // The last byte is the version.
	witnessBytes = 24            // magic, number and checksum
	witnessStep  = 4096          // distance between the two positions, so that they are on different pages
)

func appendWitness(dst []byte, n uint64) []byte {
	from := len(dst)
	dst = append(dst, witnessMagic...)
	dst = binary.LittleEndian.AppendUint64(dst, n)
	return binary.LittleEndian.AppendUint64(dst, xxhash.Sum64(dst[from:]))
}

func decodeWitness(b []byte) (uint64, error) {
	switch {
	case len(b) < witnessBytes:
		return 0, fields.ErrShort
	case string(b[:8]) != witnessMagic:
		return 0, fmt.Errorf("magic %x", b[:8])
	case binary.LittleEndian.Uint64(b[16:]) != xxhash.Sum64(b[:16]):
		return 0, errors.New("wrong checksum")
	}
	return binary.LittleEndian.Uint64(b[8:]), nil
}

// openWitness opens the witness of the store in dir. It creates the file if the store has no writes yet.
func openWitness(fs vfs.FS, dir string, writes uint64) (*witness, error) {
	path := fs.PathJoin(dir, "witness")
	_, err := fs.Stat(path) // OpenReadWrite would create the file.
	switch {
	case errors.Is(err, os.ErrNotExist) && writes == 0:
		return &witness{}, nil // The first write creates it.
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%w: %s is missing", ErrDamaged, path)
	case err != nil:
		return nil, fmt.Errorf("look for %s: %w", path, err)
	}
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	w := &witness{file: f}
	var errs []error
	for place := range int64(2) {
		var b [witnessBytes]byte
		n, err := f.ReadAt(b[:], place*witnessStep)
		if errors.Is(err, io.EOF) {
			err = nil // The size is checked below.
		}
		var number uint64
		if err == nil {
			number, err = decodeWitness(b[:n])
		}
		errs = append(errs, err)
		w.last = max(w.last, number)
	}
	if errs[0] != nil && errs[1] != nil && writes > 1 {
		return nil, errors.Join(fmt.Errorf("%w: %s: %w", ErrDamaged, path, errs[1]), f.Close())
	}
	if writes < w.last {
		return nil, errors.Join(fmt.Errorf("%w: it has %d writes of %d", ErrDamaged, writes, w.last), f.Close())
	}
	return w, nil
}

// create creates the file before the store's first write.
func (w *witness) create(fs vfs.FS, dir string) error {
	if w.file != nil {
		return nil
	}
	f, err := fs.Create(fs.PathJoin(dir, "witness"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w.file = f
	return errors.Join(f.Sync(), diskfull.SyncDir(fs, dir))
}

// set writes the number of the last write, and syncs it.
func (w *witness) set(n uint64) error {
	if _, err := w.file.WriteAt(appendWitness(nil, n), int64(n%2)*witnessStep); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.last = n
	return nil
}

func (w *witness) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}
