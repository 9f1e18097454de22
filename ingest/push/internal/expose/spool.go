package expose

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

// Take accounts for memory until a response has been sent, or returns an error.
type Take func(bytes int64) error

// scratch accounts for memory that is reused, so that only its peak counts.
type scratch struct{ taken int }

func (s *scratch) need(bytes int, take Take) error {
	if bytes <= s.taken {
		return nil
	}
	more := bytes - s.taken
	s.taken = bytes
	return take(int64(more))
}

// blockBytes is the size of a block of a Spool before its compression.
const blockBytes = 64 << 10

// Spool keeps bytes in memory, compressed.
type Spool struct {
	take       Take
	blocks     [][]byte
	tail       []byte // not compressed yet
	tailMemory scratch
	size       int64
}

// NewSpool returns an empty Spool.
func NewSpool(take Take) *Spool { return &Spool{take: take} }

// Write implements io.Writer. It fails only for lack of memory.
func (s *Spool) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), blockBytes-len(s.tail))
		s.tail, rest = append(s.tail, rest[:n]...), rest[n:]
		if err := s.tailMemory.need(2*len(s.tail), s.take); err != nil { // A reader needs as much again.
			return 0, err
		}
		if len(s.tail) < blockBytes {
			break
		}

		buffer := buffers.Scratch(s2.MaxEncodedLen(blockBytes))
		block := bytes.Clone(s2.Encode((*buffer)[:cap(*buffer)], s.tail))
		buffers.Put(buffer)
		if err := s.take(int64(len(block))); err != nil {
			return 0, err
		}
		s.blocks, s.tail = append(s.blocks, block), s.tail[:0]
	}
	s.size += int64(len(p))
	return len(p), nil
}

// Reader returns a reader of all bytes. Nothing may be written afterwards.
func (s *Spool) Reader() io.Reader {
	return io.MultiReader(&blockReader{blocks: s.blocks}, bytes.NewReader(s.tail))
}

type blockReader struct {
	blocks       [][]byte
	buffer, rest []byte
}

// Read implements io.Reader.
func (r *blockReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if len(r.blocks) == 0 {
			return 0, io.EOF
		}
		var err error
		if r.buffer, err = s2.Decode(r.buffer, r.blocks[0]); err != nil {
			return 0, err
		}
		r.blocks, r.rest = r.blocks[1:], r.buffer
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
