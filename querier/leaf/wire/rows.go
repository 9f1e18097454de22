package wire

import (
	"encoding/binary"
	"errors"
	"math"
	"unsafe"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// rowBytes and rowChunks are where a row with many chunks is split.
	rowBytes  = batchBytes
	rowChunks = 4096
	// maxColumns is the most shared columns of timestamps in a stream. Later chunks carry their own.
	maxColumns = 1 << 16
)

// rowsEncoder encodes series into batches.
type rowsEncoder struct {
	labels, columns, rows      []byte
	numRows, chunks, numColumn uint64
	numbers                    map[*chunk.Times]uint32
	scratch                    []uint32
	row, head                  []byte
	// widths has WindowMinutes of each Thinned chunk of the batch.
	widths []byte
}

// add adds a series. It calls flush whenever a batch is full.
func (e *rowsEncoder) add(s chunk.Series, flush func() error) error {
	e.labels = fields.AppendText(e.labels, s.Labels)
	for left := s.Chunks; ; {
		n := cutRow(left)
		if err := e.addRow(left[:n], n < len(left)); err != nil {
			return err
		}
		left = left[n:]
		if e.size() >= batchBytes {
			if err := flush(); err != nil {
				return err
			}
		}
		if len(left) == 0 {
			return nil
		}
	}
}

func (e *rowsEncoder) size() int { return len(e.labels) + len(e.columns) + len(e.rows) }

// cutRow returns how many of the chunks fit into a row.
func cutRow(chunks []chunk.Chunk) int {
	bytes := 0
	for i, c := range chunks {
		if bytes += len(c.Data); i > 0 && bytes > rowBytes || i == rowChunks {
			return i
		}
	}
	return len(chunks)
}

func (e *rowsEncoder) addRow(chunks []chunk.Chunk, more bool) error {
	e.row = e.row[:0]
	if len(chunks) > 0 {
		columns, err := e.columnsOf(chunks)
		if err != nil {
			return err
		}
		if e.row, err = chunk.AppendRow(e.row, chunks, columns); err != nil {
			return err
		}
	}
	length := uint64(len(e.row)) << 1
	if more {
		length |= 1
	}
	e.rows = append(binary.AppendUvarint(e.rows, length), e.row...)
	for i := range chunks {
		if chunks[i].Enc == chunk.Thinned {
			e.widths = binary.AppendUvarint(e.widths, uint64(chunks[i].WindowMinutes))
		}
	}
	e.numRows++
	e.chunks += uint64(len(chunks))
	return nil
}

// columnsOf returns the numbers of the chunks' shared columns, and adds new columns to the batch.
func (e *rowsEncoder) columnsOf(chunks []chunk.Chunk) ([]uint32, error) {
	e.scratch = e.scratch[:0]
	shared := false
	for _, c := range chunks {
		number := uint32(chunk.NoColumn)
		if c.Times != nil {
			known, ok := e.numbers[c.Times]
			switch {
			case ok:
				number = known
			case len(e.numbers) < maxColumns:
				if e.numbers == nil {
					e.numbers = map[*chunk.Times]uint32{}
				}
				number = uint32(len(e.numbers))
				column, err := c.AppendTimes(nil)
				if err != nil {
					return nil, err
				}
				e.numbers[c.Times] = number
				e.columns = fields.AppendText(e.columns, column)
				e.numColumn++
			}
		}
		shared = shared || number != chunk.NoColumn
		e.scratch = append(e.scratch, number)
	}
	if !shared {
		return nil, nil
	}
	return e.scratch, nil
}

// send sends the batch, and starts the next one.
func (e *rowsEncoder) send(s *sender) error {
	if e.numRows == 0 {
		return nil
	}
	if e.head = e.head[:0]; len(e.widths) > 0 {
		e.head = fields.AppendText(append(e.head, 0), e.widths)
	}
	e.head = binary.AppendUvarint(e.head, e.numRows)
	e.head = binary.AppendUvarint(e.head, e.chunks)
	e.head = binary.AppendUvarint(e.head, e.numColumn)
	e.head = append(append(e.head, e.columns...), e.labels...)
	err := s.sendBatch(e.head, e.rows)
	e.labels, e.columns, e.rows, e.widths = e.labels[:0], e.columns[:0], e.rows[:0], e.widths[:0]
	e.numRows, e.chunks, e.numColumn = 0, 0, 0
	return err
}

// rowsDecoder decodes series from batches.
type rowsDecoder struct {
	take    func(int64) error
	columns []*chunk.Times
	last    chunk.Series
	more    bool    // The last series has more rows.
	series  int     // complete ones
	widths  decoder // of the remaining Thinned chunks of the batch; empty if they are unknown
}

const (
	seriesBytes = int64(unsafe.Sizeof(chunk.Series{}))
	chunkBytes  = int64(unsafe.Sizeof(chunk.Chunk{}))
)

// decode returns the complete series of a batch. They refer to body.
func (r *rowsDecoder) decode(body []byte) ([]chunk.Series, error) {
	head, rows, err := openBatch(body, r.take)
	if err != nil {
		return nil, err
	}
	d, b := decode(head), decode(rows)
	if r.widths = decode(nil); len(head) > 0 && head[0] == 0 {
		d.Uvarint()
		r.widths = decode(d.Text())
	}
	numRows, numChunks, numColumns := d.Uvarint(), d.Uvarint(), d.Count(1)
	if most := uint64(len(rows)); numRows > most || numChunks > most {
		return nil, malformed("%d rows and %d chunks in %d bytes", numRows, numChunks, most)
	}
	if err := r.take(int64(numRows)*seriesBytes + int64(numChunks)*chunkBytes); err != nil {
		return nil, err
	}
	if err := r.decodeColumns(&d, numColumns); err != nil {
		return nil, err
	}
	out, chunks := make([]chunk.Series, 0, numRows), make([]chunk.Chunk, 0, numChunks)
	for range numRows {
		if !r.more {
			if err := r.begin(d.Text()); err != nil {
				return nil, err
			}
		}
		if chunks, err = r.decodeRow(&b, chunks); err != nil {
			return nil, err
		}
		if !r.more {
			out = append(out, r.last)
		}
	}
	if err := errors.Join(d.End(), b.End(), r.widths.End()); err != nil {
		return nil, malformed("%v", err)
	}
	if uint64(len(chunks)) != numChunks {
		return nil, malformed("%d chunks, not %d", len(chunks), numChunks)
	}
	r.series += len(out)
	return out, nil
}

func (r *rowsDecoder) decodeColumns(d *decoder, n int) error {
	if len(r.columns)+n > maxColumns {
		return malformed("more than %d columns", maxColumns)
	}
	for range n {
		b := d.Text()
		if d.Err() != nil {
			return d.Err()
		}
		column, err := chunk.DecodeTimes(b)
		if err != nil {
			return err
		}
		if err := r.take(column.Size()); err != nil {
			return err
		}
		r.columns = append(r.columns, column)
	}
	return nil
}

// begin starts the next series.
func (r *rowsDecoder) begin(ls series.Labels) error {
	if err := ls.Validate(); err != nil {
		return malformed("%v", err)
	}
	next := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
	if r.last.Labels != nil && series.Compare(r.last.Fingerprint, r.last.Labels, next.Fingerprint, next.Labels) >= 0 {
		return malformed("series %s out of order", ls)
	}
	r.last = next
	return nil
}

// decodeRow appends the chunks of a row to chunks, and adds them to the last series.
func (r *rowsDecoder) decodeRow(b *decoder, chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	length := b.Uvarint()
	row := b.Bytes(length >> 1)
	if b.Err() != nil {
		return chunks, b.Err()
	}
	from := len(chunks)
	if len(row) > 0 {
		var err error
		if chunks, err = chunk.DecodeRow(chunks, row, r.column); err != nil {
			return chunks, err
		}
	}
	own := chunks[from:len(chunks):len(chunks)]
	for i := range own {
		if own[i].Enc == chunk.Thinned && len(r.widths.Rest) > 0 {
			own[i].WindowMinutes = uint16(r.widths.UpTo(math.MaxUint16))
		}
	}
	r.more = length&1 != 0
	if len(r.last.Chunks) == 0 {
		r.last.Chunks = own
		return chunks, nil
	}
	if err := r.take(int64(len(own)) * chunkBytes); err != nil {
		return chunks, err
	}
	if len(own) > 0 && own[0].MinT < r.last.Chunks[len(r.last.Chunks)-1].MinT {
		return chunks, malformed("chunks out of order")
	}
	r.last.Chunks = append(r.last.Chunks, own...)
	return chunks, nil
}

func (r *rowsDecoder) column(number uint32) (*chunk.Times, error) {
	if int(number) >= len(r.columns) {
		return nil, malformed("column %d of %d", number, len(r.columns))
	}
	return r.columns[number], nil
}
