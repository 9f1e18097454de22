package block

import (
	"bytes"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
)

// indexSeeker is a reader whose Get finds the rows of one part's index with a single iterator. Pebble's own opens the table for each
// row, which takes far longer than decoding a block of timestamps. It is not safe for concurrent use, and must be released.
type indexSeeker struct {
	pebble.Reader
	part *Part
	it   *pebble.Iterator // opened at the first call
}

// Get returns a value that is valid until the next call.
func (s *indexSeeker) Get(key []byte) ([]byte, io.Closer, error) {
	if s.it == nil {
		start, end := keys.PartSpan(keys.Index, s.part.meta.Part)
		it, err := s.part.scan(s.Reader, start, end)
		if err != nil {
			return nil, nil, err
		}
		s.it = it
	}

	if s.it.SeekGE(key) && bytes.Equal(s.it.Key(), key) {
		value, err := s.it.ValueAndErr()
		return value, nopCloser{}, err
	}
	if err := s.it.Error(); err != nil {
		return nil, nil, err
	}
	return nil, nil, pebble.ErrNotFound
}

func (s *indexSeeker) release() {
	if s.it != nil {
		_ = s.it.Close() // Its errors were checked when it was used.
	}
}

type nopCloser struct{}

func (nopCloser) Close() error { return nil }
