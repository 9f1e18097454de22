package chunk

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Limits of a row. A slot of two hours has 240 chunks at a scrape interval of 250 ms.
const (
	MaxRowChunks = 1 << 16
	MaxRowBytes  = 64 << 20
)

const rowVersion = 2

// The first byte of a chunk in a row. The lowest two bits say how its number of samples and their times are given.
const (
	timesGiven  = 0
	timesFollow = 1 // As many samples and as long a time range as the previous chunk, directly after it.
	timesColumn = 2 // A column, as the distance to the expected one.
	timesNext   = 3 // The column after that of the last chunk with a column.

	otherEncoding = 4  // The encoding differs from that of the previous chunk; the first is compared with Decimal.
	toTheEnd      = 8  // The data extends to the end of the row.
	withWidth     = 16 // The width of a Thinned chunk's windows follows the encoding.
)

// NoColumn marks a chunk without a column.
const NoColumn = math.MaxUint32

// A Lookup returns the column of timestamps with that number.
type Lookup func(column uint32) (*Times, error)

// rowState has what a chunk in a row can omit because the previous chunk implies it.
type rowState struct {
	last   Chunk
	next   uint32 // The expected column.
	widths bool   // Known widths are written.
}

func newRowState() rowState { return rowState{last: Chunk{Enc: Decimal}} }

// follows returns the time range of a chunk that directly follows the last one.
func (s *rowState) follows() (minT, maxT int64, ok bool) {
	l := &s.last
	if l.Samples < 2 {
		return 0, 0, false
	}
	span := l.MaxT - l.MinT
	minT = l.MaxT + span/int64(l.Samples-1)
	maxT = minT + span
	return minT, maxT, l.MinT <= l.MaxT && l.MaxT <= minT && minT <= maxT
}

// RowLength returns how many of the first chunks certainly fit into one row. It is at least one, if there are any.
func RowLength(chunks []Chunk) int {
	const maxHeaderBytes = 48
	bytes := 1
	for i := range chunks {
		c := &chunks[i]
		bytes += maxHeaderBytes + len(c.Data)
		if c.Times != nil { // A row may have to include them.
			bytes += c.Samples * binary.MaxVarintLen64
		}
		if i > 0 && bytes > MaxRowBytes || i == MaxRowChunks {
			return i
		}
	}
	return len(chunks)
}

// AppendRow appends a row with the given chunks, sorted by MinT, to dst. columns may be nil; it has the column number of
// each chunk whose timestamps are stored in a column and not in the row.
func AppendRow(dst []byte, chunks []Chunk, columns []uint32) ([]byte, error) {
	return appendRow(dst, chunks, columns, false)
}

// AppendRowWithWidths is AppendRow, but also writes Chunk.WindowMinutes where it is set. Releases up to 0.2 can't read such a row.
func AppendRowWithWidths(dst []byte, chunks []Chunk, columns []uint32) ([]byte, error) {
	return appendRow(dst, chunks, columns, true)
}

func appendRow(dst []byte, chunks []Chunk, columns []uint32, widths bool) ([]byte, error) {
	if len(chunks) > MaxRowChunks {
		return dst, fmt.Errorf("%w: %d chunks", ErrTooLarge, len(chunks))
	}
	start, err := len(dst), error(nil)
	dst = append(dst, rowVersion)
	state := newRowState()
	state.widths = widths
	for i, c := range chunks {
		column := uint32(NoColumn)
		if columns != nil {
			column = columns[i]
		}
		if dst, err = state.append(dst, c, column, i == len(chunks)-1); err != nil {
			return dst[:start], err
		}
	}
	if len(dst)-start > MaxRowBytes {
		return dst[:start], fmt.Errorf("%w: %d bytes", ErrTooLarge, len(dst)-start)
	}
	return dst, nil
}

func (s *rowState) append(dst []byte, c Chunk, column uint32, last bool) ([]byte, error) {
	minT, maxT, follows := s.follows()
	shared := column != NoColumn
	at := len(dst)
	head := byte(timesGiven)
	dst = append(dst, head)
	if c.Enc != s.last.Enc {
		head |= otherEncoding
		dst = append(dst, byte(c.Enc))
	}
	if s.widths && c.Enc == Thinned && c.WindowMinutes != 0 {
		head |= withWidth
		dst = binary.AppendUvarint(dst, uint64(c.WindowMinutes))
	}
	switch {
	case shared && column == s.next:
		head |= timesNext
	case shared:
		head |= timesColumn
		dst = binary.AppendVarint(dst, int64(column)-int64(s.next))
	case follows && c.Samples == s.last.Samples && c.MinT == minT && c.MaxT == maxT:
		head |= timesFollow
	default:
		dst = binary.AppendUvarint(dst, uint64(c.Samples))
		dst = binary.AppendVarint(dst, c.MinT-s.last.MinT)
		dst = binary.AppendUvarint(dst, uint64(c.MaxT-c.MinT))
	}
	if shared {
		s.next = column + 1
	}
	s.last = c
	from := len(dst)
	dst, err := c.appendData(dst, shared)
	if last {
		head |= toTheEnd
	} else {
		dst = insertLength(dst, from)
	}
	dst[at] = head
	return dst, err
}

// insertLength inserts the length of dst[from:] before it.
func insertLength(dst []byte, from int) []byte {
	var length [binary.MaxVarintLen64]byte
	size := len(dst) - from
	n := binary.PutUvarint(length[:], uint64(size))
	dst = append(dst, length[:n]...)
	copy(dst[from+n:], dst[from:from+size])
	copy(dst[from:], length[:n])
	return dst
}

// DecodeRow appends the chunks of a row to dst. Their data refers to the row. If columns is nil, a chunk that refers to a
// column is an error.
func DecodeRow(dst []Chunk, row []byte, columns Lookup) ([]Chunk, error) {
	if len(row) == 0 || len(row) > MaxRowBytes {
		return dst, corruptf("row of %d bytes", len(row))
	}
	if row[0] != rowVersion {
		return dst, corruptf("row of version %d", row[0])
	}
	b, state := row[1:], newRowState()
	for i := 0; len(b) > 0; i++ {
		if i == MaxRowChunks {
			return dst, corruptf("row of more than %d chunks", i)
		}
		before := state.last.MinT
		c, err := state.cut(&b, columns)
		if err != nil {
			return dst, fmt.Errorf("chunk %d of the row: %w", i, err)
		}
		if i > 0 && c.MinT < before {
			return dst, corruptf("chunk %d of the row begins before the previous one", i)
		}
		dst = append(dst, c)
	}
	return dst, nil
}

func (s *rowState) cut(b *[]byte, columns Lookup) (Chunk, error) {
	head := (*b)[0]
	*b = (*b)[1:]
	c := Chunk{Enc: s.last.Enc}
	if head&otherEncoding != 0 && len(*b) > 0 {
		c.Enc, *b = Encoding((*b)[0]), (*b)[1:]
	}
	if head >= 2*withWidth || !c.Enc.known() || head&otherEncoding != 0 && c.Enc == s.last.Enc {
		return c, corruptf("unknown head byte %d with encoding %d", head, c.Enc)
	}
	if head&withWidth != 0 {
		minutes, ok := cutUvarint(b)
		if !ok || c.Enc != Thinned || minutes == 0 || minutes > maxWindowMinutes {
			return c, corruptf("windows of %d minutes in encoding %d", minutes, c.Enc)
		}
		c.WindowMinutes = uint16(minutes)
	}
	if err := s.cutTimes(&c, b, head&timesNext, columns); err != nil {
		return c, err
	}
	size := uint64(len(*b))
	if head&toTheEnd == 0 {
		var ok bool
		if size, ok = cutUvarint(b); !ok || size >= uint64(len(*b)) { // It is not the last chunk.
			return c, corruptf("cut short")
		}
	}
	c.Data, *b = (*b)[:size:size], (*b)[size:]
	if (c.Times != nil) != c.shared() {
		return c, corruptf("encoding does not match where the times are")
	}
	s.last = c
	return c, nil
}

// cutTimes reads the number of samples and the time range of a chunk.
func (s *rowState) cutTimes(c *Chunk, b *[]byte, how byte, columns Lookup) error {
	switch how {
	case timesColumn, timesNext:
		return s.cutColumn(c, b, how, columns)
	case timesFollow:
		var ok bool
		c.Samples = s.last.Samples
		if c.MinT, c.MaxT, ok = s.follows(); !ok {
			return corruptf("there is no chunk to follow")
		}
		return nil
	}
	samples, ok := cutUvarint(b)
	if !ok || samples == 0 || samples > math.MaxUint16 {
		return corruptf("%d samples", samples)
	}
	step, n := binary.Varint(*b)
	if n <= 0 {
		return corruptf("cut short")
	}
	*b = (*b)[n:]
	span, ok := cutUvarint(b)
	if !ok {
		return corruptf("cut short")
	}
	c.Samples, c.MinT = int(samples), s.last.MinT+step
	if c.MaxT = c.MinT + int64(span); c.MaxT < c.MinT {
		return corruptf("ends before it begins")
	}
	return nil
}

func (s *rowState) cutColumn(c *Chunk, b *[]byte, how byte, columns Lookup) error {
	number := int64(s.next)
	if how == timesColumn {
		step, n := binary.Varint(*b)
		if n <= 0 || step == 0 {
			return corruptf("cut short")
		}
		number, *b = number+step, (*b)[n:]
	}
	if columns == nil || number < 0 || number >= NoColumn {
		return corruptf("column %d of times", number)
	}
	var err error
	if c.Times, err = columns(uint32(number)); err != nil {
		return err
	}
	s.next = uint32(number) + 1
	c.Samples, c.MinT, c.MaxT = c.Times.samples, c.Times.minT, c.Times.maxT
	return nil
}

// cutUvarint removes a uvarint from the front of b.
func cutUvarint(b *[]byte) (uint64, bool) {
	x, n := binary.Uvarint(*b)
	if n <= 0 {
		return 0, false
	}
	*b = (*b)[n:]
	return x, true
}
