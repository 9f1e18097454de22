package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// Read returns the whole text of a file, as Decode does; see Open for its name. It returns an error if the file has more than limit
// bytes.
func Read(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	if f != os.Stdin {
		defer f.Close()
	}

	text, err := io.ReadAll(io.LimitReader(NewReader(f), limit+1))
	switch {
	case err != nil:
	case int64(len(text)) > limit:
		err = fmt.Errorf("the file has more than %d bytes", limit)
	default:
		err = Check(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Decode returns text in UTF-8, without a byte-order mark. It returns the errors of Check.
func Decode(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	if err != nil {
		return nil, err
	}
	return text, Check(text)
}

// NewReader returns the text of r in UTF-8, without a byte-order mark.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// ErrUnmarked names the likely cause of a NUL character in a text.
var ErrUnmarked = errors.New("the text has a NUL character, so it is probably UTF-16 without a byte-order mark; save it as UTF-8")

// Check returns an error that names the likely cause if decoded text that begins like this is no text at all.
func Check(head []byte) error {
	if compression := Compression(head); compression != "" {
		return fmt.Errorf("the text is compressed with %s; decompress it", compression)
	}

	// Every format begins with an ASCII character, of whose two bytes in UTF-16 one is zero.
	if len(head) > 1 && (head[0] == 0) != (head[1] == 0) {
		return ErrUnmarked
	}
	return nil
}
