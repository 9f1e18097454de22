package regions

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// version of the messages between regions: see the package documentation.
const version = 1

// The kinds of frames in a response.
const (
	frameSign     = 0
	frameMessage  = 1
	frameWarning  = 2
	frameEnd      = 3
	frameCoverage = 4
)

const (
	flagIncomplete = 1

	maxFrame    = 1 << 20 // bytes; larger than any message of package wire
	maxMessages = 1 << 16 // in a request; far more than the longest one is split into
	maxName     = 1 << 10 // bytes of a region's name or a label
)

var errMalformed = errors.New("malformed message between regions")

// versionError means that the other region speaks another version.
type versionError struct{ theirs byte }

// Error names both versions.
func (e *versionError) Error() string {
	return fmt.Sprintf("messages between regions have version %d there, and this node supports version %d: upgrade the older region", e.theirs, version)
}

// wireRequest is what one region asks another.
type wireRequest struct {
	// incomplete says that the response may lack data that no node has, with a warning.
	incomplete bool
	// method of package wire.
	method string
	// label that names the region in the response.
	label string
	// messages of package wire, each in its own memory.
	messages [][]byte
}

func (q *wireRequest) append(dst []byte) []byte {
	flags := byte(0)
	if q.incomplete {
		flags = flagIncomplete
	}
	dst = append(dst, version, flags)
	dst = fields.AppendText(fields.AppendText(dst, q.method), q.label)
	for _, m := range q.messages {
		dst = fields.AppendText(dst, m)
	}
	return dst
}

func decodeRequest(b []byte) (*wireRequest, error) {
	d := fields.Of(b, errMalformed)
	if v := d.Byte(); d.Err() == nil && v != version {
		return nil, &versionError{v}
	}
	flags := d.Byte()
	if flags > flagIncomplete {
		d.Failf("flags %d", flags)
	}
	q := &wireRequest{incomplete: flags == flagIncomplete, method: string(d.Text()), label: string(d.Text())}
	if q.label == "" || len(q.label) > maxName {
		d.Failf("label of %d bytes", len(q.label))
	}
	for d.Err() == nil && len(d.Rest) > 0 {
		if q.messages = append(q.messages, d.Text()); len(q.messages) > maxMessages {
			d.Failf("more than %d messages", maxMessages)
		}
	}
	return q, d.Err()
}

// frames reads a response.
type frames struct{ from *bufio.Reader }

// open reads the beginning, and returns the name that the region has for itself.
func (f frames) open() (region string, err error) {
	v, err := f.from.ReadByte()
	switch {
	case err != nil:
		return "", cut(err)
	case v != version:
		return "", &versionError{v}
	}
	name, err := f.text(nil, maxName)
	return string(name), err
}

// next returns the next frame. Its text is appended to dst[:0].
func (f frames) next(dst []byte) (kind byte, text []byte, err error) {
	if kind, err = f.from.ReadByte(); err != nil {
		return 0, nil, cut(err)
	}
	switch kind {
	case frameSign, frameEnd:
		return kind, nil, nil
	case frameMessage, frameWarning, frameCoverage:
		text, err = f.text(dst, maxFrame)
		return kind, text, err
	}
	return 0, nil, fmt.Errorf("%w: frame of kind %d", errMalformed, kind)
}

func (f frames) text(dst []byte, most uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(f.from)
	switch {
	case err != nil:
		return nil, cut(err)
	case n > most:
		return nil, fmt.Errorf("%w: text of %d bytes", errMalformed, n)
	case uint64(cap(dst)) < n:
		dst = make([]byte, n)
	}
	dst = dst[:n]
	_, err = io.ReadFull(f.from, dst)
	return dst, cut(err)
}

// cut makes an early end an error.
func cut(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
