package bundle

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	// ErrMalformed marks errors about data that is not a bundle.
	ErrMalformed = errors.New("malformed bundle")
	// ErrTooLarge is returned for a bundle beyond MaxBytes, MaxMemory or MaxSamples.
	ErrTooLarge = errors.New("the bundle is too large")
)

var decoder = zstdpool.Decoder(MaxBytes, zstd.WithDecodeAllCapLimit(true))

// smallContent is the size below which zstd may leave the size of the content out of its header.
const smallContent = 1 << 10

// Decode returns the series of a bundle, which do not refer to b. It checks the structure, the encoding of the labels, the
// order and the limits, but not the contents of the chunks. take may be nil. It is called before memory is allocated, and
// its error is returned unchanged.
func Decode(b []byte, take func(bytes int64) error) ([]chunk.Series, error) {
	d := decoding{take: take}
	content, err := d.decompress(b)
	if err != nil {
		return nil, err
	}
	d.Reader = fields.Of(content, ErrMalformed)
	nSeries, nChunks, nColumns := d.Count(4), d.Count(1), d.Count(5)
	if err := d.reserve(int64(nSeries)*seriesMemory + int64(nChunks)*chunkMemory + int64(nColumns)*columnMemory); err != nil {
		return nil, err
	}
	all := make([]chunk.Series, nSeries)
	if err := d.readLabels(all); err != nil {
		return nil, err
	}
	if err := d.readColumns(nColumns); err != nil {
		return nil, err
	}
	if err := d.readRows(all, nChunks); err != nil {
		return nil, err
	}
	if err := d.End(); err != nil {
		return nil, err
	}
	return all, nil
}

type decoding struct {
	fields.Reader
	take    func(int64) error
	memory  int64
	columns []*chunk.Times
}

func (d *decoding) reserve(n int64) error {
	if d.memory += n; d.memory > MaxMemory {
		return fmt.Errorf("%w: it needs more than %d MiB of memory", ErrTooLarge, MaxMemory>>20)
	}
	if d.take == nil {
		return nil
	}
	return d.take(n)
}

func (d *decoding) decompress(b []byte) ([]byte, error) {
	b, ok := bytes.CutPrefix(b, []byte(magic))
	if !ok || len(b) == 0 {
		return nil, fmt.Errorf("%w: it does not begin with %q", ErrMalformed, magic)
	}
	if b[0] != version && b[0] != startsVersion {
		return nil, fmt.Errorf("%w: %w %d", ErrMalformed, fields.ErrVersion, b[0])
	}
	var header zstd.Header
	if err := header.Decode(b[1:]); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	n := max(header.FrameContentSize, smallContent)
	if n > MaxBytes || len(b) > MaxBytes {
		return nil, fmt.Errorf("%w: it has more than %d MiB", ErrTooLarge, MaxBytes>>20)
	}
	if err := d.reserve(int64(n)); err != nil {
		return nil, err
	}
	content, err := decoder().DecodeAll(b[1:], make([]byte, 0, n))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return content, nil
}

func (d *decoding) readLabels(all []chunk.Series) error {
	for i := range all {
		ls := series.Labels(d.Text())
		if err := d.Err(); err != nil {
			return err
		}
		if err := ls.Validate(); err != nil {
			return fmt.Errorf("%w: series %d: %w", ErrMalformed, i, err)
		}
		all[i] = chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
		if i > 0 && series.Compare(all[i-1].Fingerprint, all[i-1].Labels, all[i].Fingerprint, ls) >= 0 {
			return fmt.Errorf("%w: series %d: %w", ErrMalformed, i, ErrOrder)
		}
	}
	return nil
}

func (d *decoding) readColumns(n int) error {
	d.columns = make([]*chunk.Times, n)
	samples := int64(0)
	for i := range d.columns {
		t, err := chunk.DecodeTimes(d.Text())
		if err != nil {
			return fmt.Errorf("%w: column %d: %w", ErrMalformed, i, err)
		}
		d.columns[i], samples = t, samples+int64(t.Samples())
	}
	return d.reserve(8 * samples)
}

func (d *decoding) column(n uint32) (*chunk.Times, error) {
	if uint64(n) >= uint64(len(d.columns)) {
		return nil, fmt.Errorf("column %d does not exist", n)
	}
	return d.columns[n], nil
}

func (d *decoding) readRows(all []chunk.Series, total int) (err error) {
	chunks, lookup, samples := make([]chunk.Chunk, 0, total), d.column, int64(0)
	for i := range all {
		from := len(chunks)
		if chunks, err = chunk.DecodeRow(chunks, d.Text(), lookup); err != nil {
			return fmt.Errorf("%w: series %d: %w", ErrMalformed, i, err)
		}
		if len(chunks) > total || len(chunks) == from {
			return fmt.Errorf("%w: series %d has the wrong number of chunks", ErrMalformed, i)
		}
		all[i].Chunks = chunks[from:len(chunks):len(chunks)]
		for _, c := range all[i].Chunks {
			samples += int64(c.Samples)
		}
		if samples > MaxSamples {
			return fmt.Errorf("%w: it has more than %d samples", ErrTooLarge, MaxSamples)
		}
	}
	if len(chunks) != total {
		return fmt.Errorf("%w: it has %d chunks instead of %d", ErrMalformed, len(chunks), total)
	}
	return nil
}
