package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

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

// zstdWindow is the most memory for a zstd frame.
const zstdWindow = 8 << 20

// The results of Compression, named as in HTTP's Content-Encoding.
const (
	Gzip = "gzip"
	Zstd = "zstd"
)

// HeadBytes is how many bytes Compression and Check need.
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
