package block

import (
	"bytes"
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
)

// scanInput reads the series of one part in the order of a scan. If the part has narrower bands than the scan, it reads those that
// make up one of the scan's side by side, a metric at a time. Their cursors share symbols and timestamps.
type scanInput struct {
	scan   *scan
	index  int
	part   *Part
	header *header
	hidden *roaring.Bitmap // nil if nothing is
	text   *labelReader
	times  map[uint32][]byte // encoded blocks of columns, by number

	// cursors are in the order of their bands, and each has a series. current is the one whose series is that of the input.
	cursors []*cursor
	current *cursor
	metric  []byte // of the current series
	chunks  []chunk.Chunk
	buffers [][]byte // of cursors that have ended

	// unopened is the first ordinal of the bands that have had no cursor yet. Their symbols are loaded up to loadedEnd.
	unopened, loadedEnd uint32
	symbols             *preloader
}

func (s *scan) newInput(index int, p *Part) (*scanInput, error) {
	h, err := p.header(s.reader)
	if err != nil {
		return nil, err
	}
	in := &scanInput{scan: s, index: index, part: p, header: h, text: newLabelReader(p, s.reader, h), times: map[uint32][]byte{}}
	if hidden := p.Hidden(); hidden != nil {
		in.hidden, err = p.within(s.reader, h, hidden)
	}
	return in, err
}

func (in *scanInput) compare(other *scanInput) int {
	return in.scan.order.compare(&in.current.at, &other.current.at)
}

func (in *scanInput) next() (bool, error) {
	if err := in.advance(); err != nil {
		return false, &ScanError{in.index, err}
	}
	return in.current != nil, nil
}

func (in *scanInput) advance() error {
	if c := in.current; c != nil {
		more, err := in.step(c)
		if err != nil || more && bytes.Equal(c.at.metric, in.metric) {
			return err
		}
	}
	for len(in.cursors) == 0 && in.unopened < in.header.count() {
		if err := in.openCursors(); err != nil {
			return err
		}
	}

	// Among cursors at the same metric, the first has the lowest shards.
	in.current = nil
	if len(in.cursors) > 0 {
		in.current = slices.MinFunc(in.cursors, func(a, b *cursor) int { return bytes.Compare(a.at.metric, b.at.metric) })
		in.metric = append(in.metric[:0], in.current.at.metric...)
	}
	return nil
}

// step moves a cursor to its next series, or removes it.
func (in *scanInput) step(c *cursor) (more bool, err error) {
	more, err = c.next()
	if err == nil && !more {
		in.cursors = slices.DeleteFunc(in.cursors, func(other *cursor) bool { return other == c })
		in.buffers = append(in.buffers, c.buf)
	}
	return more, err
}

// openCursors begins the scan's next band.
func (in *scanInput) openCursors() error {
	h, bits := in.header, in.scan.order.bandBits
	number := h.bandAt(in.unopened).first >> bits
	for in.unopened < h.count() && h.bandAt(in.unopened).first>>bits == number {
		b := h.bandAt(in.unopened)
		c := &cursor{input: in, band: b, unread: in.skipHidden(b.start, b.end), loadedEnd: in.loadedEnd}
		if n := len(in.buffers); n > 0 {
			c.buf, in.buffers = in.buffers[n-1], in.buffers[:n-1]
		}
		in.cursors = append(in.cursors, c)
		in.unopened = b.end
	}

	for _, c := range slices.Clone(in.cursors) {
		if _, err := in.step(c); err != nil {
			return err
		}
	}
	return nil
}

// skipHidden returns the first ordinal from one on that is not hidden, or end.
func (in *scanInput) skipHidden(ordinal, end uint32) uint32 {
	for in.hidden != nil && ordinal < end && in.hidden.Contains(ordinal) {
		ordinal++
	}
	return ordinal
}

// loadSymbols loads the symbols of the next batch of series, which begins with the next one of a cursor.
func (in *scanInput) loadSymbols(first *cursor) error {
	isLast := false
	_, err := in.symbols.load(func(yield func(uint32) bool) { isLast = in.nextBatch(first, yield) })

	// Mostly the first batch is the last, and leaves much of its memory to timestamps.
	if isLast {
		in.scan.indexBytes -= in.symbols.limit - in.symbols.bytes
	}
	return err
}

// nextBatch yields unread ordinals in about the order in which they are needed, and counts each as loaded. It reports whether it
// has yielded all.
func (in *scanInput) nextBatch(first *cursor, yield func(uint32) bool) bool {
	extend := func(loadedEnd *uint32, end uint32) bool {
		for ordinal := in.skipHidden(*loadedEnd, end); ordinal < end; ordinal = in.skipHidden(ordinal+1, end) {
			if !yield(ordinal) {
				*loadedEnd = ordinal + 1
				return false
			}
		}
		*loadedEnd = end
		return true
	}
	in.loadedEnd = in.unopened
	for _, c := range in.cursors {
		c.loadedEnd = c.unread
	}

	// Shards have about equally many series of each metric, so the cursors advance evenly. They get a block of rows in turn.
	at := slices.Index(in.cursors, first)
	for turns := slices.Concat(in.cursors[at:], in.cursors[:at]); len(turns) > 0; {
		for _, c := range turns {
			rows := min(rowsPerBlock-c.loadedEnd%rowsPerBlock, c.band.end-c.loadedEnd)
			if !extend(&c.loadedEnd, c.loadedEnd+rows) {
				return false
			}
		}
		turns = slices.DeleteFunc(turns, func(c *cursor) bool { return c.loadedEnd == c.band.end })
	}
	return extend(&in.loadedEnd, in.header.count())
}

// series decodes the current series, which is valid until the next call.
func (in *scanInput) series() (_ chunk.Series, err error) {
	c := in.current
	in.chunks, err = chunk.DecodeRow(in.chunks[:0], c.row, in.column)
	if errors.Is(err, chunk.ErrCorrupt) {
		err = in.part.readError("chunks", decodeErrorf("row of series %d: %v", c.ordinal, err))
	}
	return chunk.Series{Fingerprint: c.at.fingerprint, Labels: c.at.labels, Chunks: in.chunks}, err
}

// column is a chunk.Lookup. Consecutive series belong to different targets, so a scan needs the columns of all targets all the
// time. It keeps them encoded, which takes a tenth of the memory or less.
func (in *scanInput) column(n uint32) (*chunk.Times, error) {
	if n >= in.header.times {
		return nil, in.part.readError("times", decodeErrorf("there is no column %d", n))
	}
	block, ok := in.times[n>>timesBits]
	if !ok {
		var err error
		block, err = readBlock(in.part, in.scan.reader, keys.Times, n>>timesBits, "times", func(b []byte) ([]byte, error) { return bytes.Clone(b), nil })
		if err != nil {
			return nil, err
		}
		if in.scan.keep(int64(len(block)) + entryOverhead) {
			in.times[n>>timesBits] = block
		}
	}
	r := fields.Reader{Rest: block}
	for range n % timesPerBlock {
		r.Text()
	}
	t, err := chunk.DecodeTimes(r.Text()) // It is empty if the block is cut short.
	if err != nil {
		return nil, in.part.readError("times", decodeErrorf("column %d: %v", n, err))
	}
	return t, nil
}
