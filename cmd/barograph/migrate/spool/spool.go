package spool

import (
	"fmt"
	"iter"
	"os"
)

// Spool is a set of buckets that share a memory limit and a file. It is not safe for concurrent use.
type Spool struct {
	limit    int
	buffered int       // bytes in memory
	dirty    []*Bucket // the buckets that have them
	file     *os.File  // nil until the limit is first reached
	size     int64
}

// New returns a spool that keeps up to limit bytes of records in memory.
func New(limit int) *Spool { return &Spool{limit: limit} }

// Bucket is a sequence of records.
type Bucket struct {
	spool   *Spool
	written []extent
	buf     []byte
}

// extent is a range of the file.
type extent struct {
	offset int64
	length int
}

// NewBucket returns an empty bucket.
func (s *Spool) NewBucket() *Bucket { return &Bucket{spool: s} }

// Append copies a record to the end of the bucket. After an error, the spool can only be closed.
func (b *Bucket) Append(record []byte) error {
	s := b.spool
	if len(b.buf) == 0 {
		s.dirty = append(s.dirty, b)
	}
	b.buf = append(b.buf, record...)
	if s.buffered += len(record); s.buffered <= s.limit {
		return nil
	}
	if err := s.flush(); err != nil {
		return fmt.Errorf("write a temporary file (set TMPDIR to use another directory): %w", err)
	}
	return nil
}

func (s *Spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "barograph-spool-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	for _, b := range s.dirty {
		if _, err := s.file.Write(b.buf); err != nil {
			return err
		}
		b.written = append(b.written, extent{s.size, len(b.buf)})
		s.size += int64(len(b.buf))
		b.buf = nil
	}
	s.dirty, s.buffered = s.dirty[:0], 0
	return nil
}

// Blocks yields the bucket's records in order, concatenated into blocks. No record is split between two blocks. The
// caller may keep the blocks, but must not modify them.
func (b *Bucket) Blocks() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, e := range b.written {
			block := make([]byte, e.length)
			if _, err := b.spool.file.ReadAt(block, e.offset); err != nil {
				yield(nil, fmt.Errorf("read a temporary file: %w", err))
				return
			}
			if !yield(block, nil) {
				return
			}
		}
		if len(b.buf) > 0 {
			yield(b.buf, nil)
		}
	}
}

// Close frees the file.
func (s *Spool) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}
