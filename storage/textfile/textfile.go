package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

// Open opens a file from a command line; - is the standard input.
func Open(path string) (*os.File, error) {
	switch path {
	case "":
		return nil, errors.New("the file name is empty")
	case "-", "/dev/stdin": // /dev/stdin can't be opened if it is a socket or belongs to another user.
		return os.Stdin, nil
	}
	return os.Open(path)
}

// Read returns the whole text of a file; see Open for its name. It returns an error if the file has more than limit
// bytes, stored or decompressed.
func Read(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	if f != os.Stdin {
		defer f.Close()
	}
	text, err := read(f, limit)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Decode is like Read, for bytes in memory.
func Decode(b []byte, limit int64) ([]byte, error) { return read(bytes.NewReader(b), limit) }

// Decompress returns the content of r, which may be compressed with gzip or zstd. release is never nil.
func Decompress(r io.Reader) (plain io.Reader, release func(), _ error) {
	raw, nothing := bufio.NewReader(r), func() {}
	head, err := raw.Peek(HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nothing, err
	}

	switch Compression(head) {
	case Gzip:
		z, err := gzip.NewReader(raw)
		if err != nil {
			return nil, nothing, fmt.Errorf("decompress gzip: %w", err)
		}
		return z, nothing, nil
	case Zstd:
		z, err := zstd.NewReader(raw, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindow))
		if err != nil {
			return nil, nothing, fmt.Errorf("decompress zstd: %w", err)
		}
		return z, z.Close, nil
	}
	return raw, nothing, nil
}

func read(r io.Reader, limit int64) ([]byte, error) {
	plain, release, err := Decompress(r)
	if err != nil {
		return nil, err
	}
	defer release()
	text, err := io.ReadAll(io.LimitReader(NewReader(plain), limit+1))
	if err == nil && int64(len(text)) > limit {
		err = fmt.Errorf("the file has more than %d bytes", limit)
	}
	return text, err
}

// zstdWindow is the most memory for a zstd frame.
const zstdWindow = 8 << 20

// The results of Compression, named as in HTTP's Content-Encoding.
const (
	Gzip = "gzip"
	Zstd = "zstd"
)

// HeadBytes is how many bytes Compression needs.
const HeadBytes = 4

// Compression returns how text that begins like this is compressed; empty is not at all.
func Compression(head []byte) string {
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return Gzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
		return Zstd
	}
	return ""
}

// NewReader returns the text of r in UTF-8, without a byte-order mark. r is read at the first Read.
func NewReader(r io.Reader) io.Reader { return &reader{raw: r} }

type reader struct {
	raw  io.Reader
	text io.Reader // nil before the first Read
	err  error     // of the first Read: a source need not repeat it
}

// Read implements io.Reader.
func (t *reader) Read(p []byte) (int, error) {
	if t.err != nil {
		return 0, t.err
	}
	if t.text == nil {
		src := bufio.NewReaderSize(t.raw, 0) // The smallest buffer: all reads but the first bypass it.
		head, err := src.Peek(HeadBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			t.err = err
			return 0, err
		}
		t.text = decode(src, head)
	}
	return t.text.Read(p)
}

const mark = "\ufeff"

// decode detects the encoding by the byte-order mark. Without one, a zero byte in the first character means UTF-16,
// since every format here begins with an ASCII character.
func decode(src *bufio.Reader, head []byte) io.Reader {
	order := unicode.LittleEndian
	switch {
	case bytes.HasPrefix(head, []byte(mark)):
		_, _ = src.Discard(len(mark))
		return src
	case bytes.HasPrefix(head, []byte("\xff\xfe")), len(head) > 1 && head[0] != 0 && head[1] == 0:
	case bytes.HasPrefix(head, []byte("\xfe\xff")), len(head) > 1 && head[0] == 0 && head[1] != 0:
		order = unicode.BigEndian
	default:
		return src
	}
	return unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(src)
}
