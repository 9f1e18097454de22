package promdata

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// A segment is made of pages, and a page of fragments of records:
//
//	type and compression (1) | length (2) | CRC-32C (4) | bytes
//
// A fragment of type 0 is a single byte, after which the page has nothing more.
const (
	pageBytes   = 32 << 10
	headerBytes = 7

	typeMask = 7
	pageEnd  = 0
	whole    = 1 // a whole record
	first    = 2 // first fragment of a record
	middle   = 3
	last     = 4

	bySnappy = 1 << 3
	byZstd   = 1 << 4
)

// maxRecord is the largest record, compressed or not. The record of a scrape has some KiB.
const maxRecord = 256 << 20

var (
	// errTorn says that a segment ends within a record, as after a crash.
	errTorn = errors.New("the end is cut off")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	// unzstd is created when it is first needed. DecodeAll starts no goroutines.
	unzstd = sync.OnceValue(func() *zstd.Decoder {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxRecord))
		if err != nil {
			panic(err) // only with invalid options
		}
		return d
	})
)

// records passes the records of a segment to a function, which may not keep them.
func records(r io.Reader, each func(record []byte) error) error {
	page := make([]byte, pageBytes)
	var joined, plain []byte // the fragments so far, and the decompressed record
	inside := false          // a record
	for at := int64(0); ; at += pageBytes {
		n, err := io.ReadFull(r, page)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		for rest := page[:n]; len(rest) > 0 && rest[0]&typeMask != pageEnd; {
			offset := at + int64(n-len(rest))
			if len(rest) < headerBytes {
				return errTorn
			}
			kind, size := rest[0], int(binary.BigEndian.Uint16(rest[1:]))
			if headerBytes+size > len(rest) {
				if n < pageBytes {
					return errTorn
				}
				return fmt.Errorf("at %d: a fragment of %d bytes ends outside its page", offset, size)
			}
			fragment := rest[headerBytes : headerBytes+size]
			if crc32.Checksum(fragment, castagnoli) != binary.BigEndian.Uint32(rest[3:]) {
				return fmt.Errorf("at %d: the checksum is wrong", offset)
			}
			rest = rest[headerBytes+size:]
			begins := kind&typeMask == whole || kind&typeMask == first
			if begins == inside || kind&typeMask > last || len(joined)+size > maxRecord {
				return fmt.Errorf("at %d: a fragment is out of order", offset)
			}
			if begins {
				joined = joined[:0]
			}
			joined = append(joined, fragment...)
			if inside = kind&typeMask == first || kind&typeMask == middle; inside {
				continue
			}
			record := joined
			switch {
			case kind&bySnappy != 0:
				if size, err := s2.DecodedLen(joined); err != nil || size > maxRecord {
					return fmt.Errorf("at %d: a record can't be decompressed", offset)
				}
				plain, err = s2.Decode(plain[:cap(plain)], joined)
				record = plain
			case kind&byZstd != 0:
				plain, err = unzstd().DecodeAll(joined, plain[:0])
				record = plain
			default:
				err = nil
			}
			if err == nil {
				err = each(record)
			}
			if err != nil {
				return fmt.Errorf("at %d: %w", offset, err)
			}
		}
	}
	if inside {
		return errTorn
	}
	return nil
}

// segments returns the files of a log in order, beginning with those of its last checkpoint.
func segments(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	const prefix = "checkpoint."
	checkpoint, numbers := -1, []int(nil)
	names := map[int]string{}
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && !e.IsDir() {
			numbers = append(numbers, n)
			names[n] = e.Name()
		}
		if n, err := strconv.Atoi(strings.TrimPrefix(e.Name(), prefix)); err == nil && e.IsDir() && n > checkpoint {
			checkpoint = n
			if paths, err = segments(filepath.Join(dir, e.Name())); err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(numbers)
	for _, n := range numbers {
		if n > checkpoint {
			paths = append(paths, filepath.Join(dir, names[n]))
		}
	}
	return paths, nil
}

// stoppedError is an error of a callback that is not about the record, and ends the reading of a log.
type stoppedError struct{ error }

// readSegments passes the records of a log to each. After a corrupt record it calls lost, and continues with the next
// segment. A torn end of the last segment is not corruption.
func readSegments(ctx context.Context, dir string, each func(record []byte) error, lost func(error)) error {
	paths, err := segments(dir)
	if err != nil {
		return err
	}
	for i, path := range paths {
		if err := ctx.Err(); err != nil {
			return err
		}
		f, err := os.Open(path)
		if err == nil {
			err = records(bufio.NewReaderSize(f, 8*pageBytes), each)
			f.Close()
		}
		if stopped, ok := errors.AsType[stoppedError](err); ok {
			return stopped.error
		}
		if err != nil && (!errors.Is(err, errTorn) || i < len(paths)-1) {
			lost(fmt.Errorf("%s: the rest of the segment: %w", path, err))
		}
	}
	return nil
}
