package wire

import (
	"errors"
	"io"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxBlock is the maximum size of a block in bytes. Most have about blockBytes before they are compressed.
const (
	MaxBlock   = maxFrame
	blockBytes = 1 << 20
)

var (
	blockEncoder = zstdpool.Encoder()
	blockDecoder = zstdpool.Decoder(MaxBlock)
)

// Blocks makes blocks of series with their chunks as they are stored.
type Blocks struct{ buf, row, packed []byte }

// Pack sends the series of a set that have samples in some span. It does not close the set.
func (b *Blocks) Pack(set chunk.SeriesSet, within series.Span, send func(block []byte) error) error {
	b.buf = b.buf[:0]
	var chunks []chunk.Chunk
	for set.Next() {
		s := set.At()
		chunks = chunks[:0]
		for _, c := range s.Chunks {
			if within.Overlaps(series.Span{Mint: c.MinT, Maxt: c.MaxT}) {
				chunks = append(chunks, c)
			}
		}
		if len(chunks) == 0 {
			continue
		}
		var err error
		if b.row, err = chunk.AppendRow(b.row[:0], chunks, nil); err != nil {
			return err
		}
		if b.buf = fields.AppendText(fields.AppendText(b.buf, s.Labels), b.row); len(b.buf) >= blockBytes {
			if err := b.flush(send); err != nil {
				return err
			}
		}
	}
	if err := set.Err(); err != nil || len(b.buf) == 0 {
		return err
	}
	return b.flush(send)
}

func (b *Blocks) flush(send func(block []byte) error) error {
	b.packed = blockEncoder().EncodeAll(b.buf, b.packed[:0])
	b.buf = b.buf[:0]
	return send(b.packed)
}

// Stored has the series of blocks. It is a chunk.SeriesSet if the blocks are those of sets, one after the other.
type Stored struct {
	next func() ([]byte, error)
	rest fields.Reader
	at   chunk.Series
	err  error
}

// NewStored returns the series of the blocks that next returns, until it returns io.EOF. A block need not be valid after the next call.
func NewStored(next func() ([]byte, error)) *Stored {
	return &Stored{next: next, rest: fields.Of(nil, errMalformed)}
}

// Next moves to the next series.
func (s *Stored) Next() bool {
	for s.err == nil && len(s.rest.Rest) == 0 {
		block, err := s.next()
		if errors.Is(err, io.EOF) {
			return false
		}
		var text []byte
		if err == nil {
			text, err = blockDecoder().DecodeAll(block, nil)
		}
		s.rest, s.err = fields.Of(text, errMalformed), err
	}
	if s.err != nil {
		return false
	}
	labels, row := series.Labels(s.rest.Text()), s.rest.Text()
	if s.err = s.rest.Err(); s.err == nil {
		s.err = labels.Validate()
	}
	if s.err != nil {
		return false
	}
	s.at = chunk.Series{Fingerprint: labels.Fingerprint(), Labels: labels}
	s.at.Chunks, s.err = chunk.DecodeRow(nil, row, nil)
	return s.err == nil
}

// At returns the series, which stays valid.
func (s *Stored) At() chunk.Series { return s.at }

// Err returns what has ended the set early.
func (s *Stored) Err() error { return s.err }

// Close does nothing.
func (s *Stored) Close() error { return nil }

// StoredIn returns the series of some blocks.
func StoredIn(blocks [][]byte) *Stored {
	return NewStored(func() ([]byte, error) {
		if len(blocks) == 0 {
			return nil, io.EOF
		}
		block := blocks[0]
		blocks = blocks[1:]
		return block, nil
	})
}

// AppendTimeRange appends an encoded time range.
func AppendTimeRange(dst []byte, s feed.TimeRange) []byte {
	return appendPartitions(appendSpan(dst, s.Span), s.Partitions)
}
