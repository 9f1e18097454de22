package promdata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

// maxSection limits what a corrupt length can allocate. A chunk has a few KiB at most, and an index entry a few bytes
// for each chunk of its series.
const maxSection = 64 << 20

var (
	errChecksum  = errors.New("the checksum is wrong")
	errTruncated = errors.New("it extends beyond the end of the file")
)

// file is the index or a chunk file of a block. Both consist of sections:
//
//	uvarint length | encoding (1, only in a chunk file) | bytes (length) | CRC-32C of the encoding and the bytes (4)
type file struct {
	f    *os.File
	size int64
	at   int64  // the offset of buf
	buf  []byte // the result of the last read; it is never overwritten
}

func openFile(path string) (*file, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{f: f, size: info.Size()}, nil
}

// section verifies and returns the section at an offset, without its length and checksum. uncounted is the number of
// bytes that the length does not include. If the file must be read, ahead more bytes are read for later calls.
func (f *file) section(offset, uncounted, ahead int64) ([]byte, error) {
	b, err := f.read(offset, max(1, min(binary.MaxVarintLen32, f.size-offset)), ahead)
	if err != nil {
		return nil, err
	}
	length, n := binary.Uvarint(b)
	if n <= 0 || length > maxSection {
		return nil, fmt.Errorf("the length at offset %d is invalid", offset)
	}
	size := int64(length) + uncounted
	if b, err = f.read(offset+int64(n), size+crc32.Size, ahead); err != nil {
		return nil, err
	}
	if crc32.Checksum(b[:size], castagnoli) != binary.BigEndian.Uint32(b[size:]) {
		return nil, errChecksum
	}
	return b[:size:size], nil
}

func (f *file) read(offset, n, ahead int64) ([]byte, error) {
	if offset+n > f.size {
		return nil, errTruncated
	}
	if offset < f.at || offset+n > f.at+int64(len(f.buf)) {
		buf := make([]byte, min(n+ahead, f.size-offset))
		// A bad sector in what is read ahead must not cost this section.
		got, err := f.f.ReadAt(buf, offset)
		if int64(got) < n {
			return nil, err
		}
		f.at, f.buf = offset, buf[:got]
	}
	return f.buf[offset-f.at:][:n], nil
}

func (f *file) close() { _ = f.f.Close() } // It was only read.
