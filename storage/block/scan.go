package block

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/fields"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// scanAheadBytes is how much a scan reads ahead in all parts together, and maxPartAheadBytes how much in one of them.
	scanAheadBytes    = 8 << 20
	maxPartAheadBytes = 256 << 10
	// scanIndexBytes limits the symbols and the blocks of timestamps that a scan keeps. Symbols get up to three quarters, and are
	// loaded in batches beyond that. Further blocks of timestamps are read whenever they are needed: a scan uses all of them about
	// equally often, so replacing one would gain nothing.
	scanIndexBytes = 128 << 20
)

// Piece is what one part has of a series.
type Piece struct {
	// Part is the index of the part among those that are scanned.
	Part int
	chunk.Series
}

// ScanError is the error of reading one of the parts of a scan.
type ScanError struct {
	// Part is the index of the part among those that are scanned.
	Part int
	Err  error
}

func (e *ScanError) Error() string { return e.Err.Error() }

func (e *ScanError) Unwrap() error { return e.Err }

// Scan calls visit for each series of the parts, except those of hidden shards, in the order that Builder.Append expects. The
// pieces are in the order of the parts, and valid only during the call. All parts must have the same ShardBits.
//
// The memory of a scan does not depend on the size of the parts. It bypasses the cache, so that it evicts nothing that queries
// need.
func Scan(r pebble.Reader, parts []*Part, visit func([]Piece) error) error {
	s := &scan{reader: r, indexLimit: scanIndexBytes, ahead: min(scanAheadBytes/max(len(parts), 1), maxPartAheadBytes)}
	return s.run(parts, visit)
}

// scan is a Scan in progress.
type scan struct {
	reader     pebble.Reader
	ahead      int // bytes for each cursor
	indexLimit int64
	indexBytes int64
	cursors    []*cursor
}

func (s *scan) run(parts []*Part, visit func([]Piece) error) error {
	for i, p := range parts {
		if p.meta.ShardBits != parts[0].meta.ShardBits {
			return fmt.Errorf("scan parts %s and %s: they have different numbers of shards", parts[0].meta.Part, p.meta.Part)
		}
		h, err := p.header(s.reader)
		if err != nil {
			return &ScanError{i, err}
		}
		c := &cursor{
			scan: s, index: i, part: p, header: h, hidden: p.Hidden(),
			text: newLabelReader(p, s.reader, h), times: map[uint32][]byte{},
		}
		s.cursors = append(s.cursors, c)
	}
	s.shareSymbolMemory()

	var pieces []Piece
	return join(s.cursors, func(equal []int) error {
		pieces = pieces[:0]
		for _, i := range equal {
			c := s.cursors[i]
			if err := c.decode(); err != nil {
				return &ScanError{i, err}
			}
			pieces = append(pieces, Piece{i, chunk.Series{Fingerprint: c.at.fingerprint, Labels: c.at.labels, Chunks: c.at.chunks}})
		}
		return visit(pieces)
	})
}

// shareSymbolMemory divides the memory for symbols among the cursors, in proportion to the number that their parts have.
func (s *scan) shareSymbolMemory() {
	var total int64
	for _, c := range s.cursors {
		total += int64(c.header.symbols)
	}
	for _, c := range s.cursors {
		c.symbols = newPreloader(c.text, s.indexLimit/4*3*int64(c.header.symbols)/max(total, 1))
		s.indexBytes += c.symbols.limit
	}
}

// keep reports whether there is room for another block of timestamps, and accounts for it.
func (s *scan) keep(bytes int64) bool {
	if s.indexBytes+bytes > s.indexLimit {
		return false
	}
	s.indexBytes += bytes
	return true
}

// cursor reads the series of one part by ordinal. It reads ahead and then closes its iterators, since each holds blocks of a
// table, and a day may have thousands of parts.
type cursor struct {
	scan   *scan
	index  int
	part   *Part
	header *header
	hidden *series.ShardSet
	text   *labelReader
	times  map[uint32][]byte // encoded blocks of columns, by number

	symbols *preloader
	loaded  int // the number of unread series whose symbols are loaded

	unread uint32        // the first ordinal that was not read ahead
	buf    []byte        // labels and chunk row of consecutive series of one shard, each with its length
	ahead  fields.Reader // the rest of buf
	shard  series.Shard  // of the series in buf

	ordinal uint32 // of the current series
	at      entry  // its chunks are set by decode
	row     []byte
}

func (c *cursor) compare(d *cursor) int { return compareEntries(c.header.ShardBits, &c.at, &d.at) }

func (c *cursor) next() (bool, error) {
	c.ordinal++
	if len(c.ahead.Rest) == 0 {
		if err := c.readAhead(); err != nil {
			return false, &ScanError{c.index, err}
		}
		if len(c.ahead.Rest) == 0 {
			return false, nil
		}
	}
	c.at.labels, c.row = c.ahead.Text(), c.ahead.Text()
	c.at.fingerprint, c.at.metric = c.at.labels.Fingerprint(), c.at.labels.Get(model.MetricNameLabel)
	if c.at.fingerprint.Shard(c.header.ShardBits) != c.shard {
		return false, &ScanError{c.index, c.part.readError("labels", decodeErrorf("series %d is in the wrong shard", c.ordinal))}
	}
	return true, nil
}

// readAhead reads the next series of a shard that is not hidden: at least one, unless the part has ended.
func (c *cursor) readAhead() error {
	h := c.header
	for c.unread < h.count() {
		i := h.shardAt(c.unread)
		if c.shard = h.shards[i]; c.hidden == nil || !c.hidden.Contains(c.shard) {
			return c.readUpTo(h.starts[i+1])
		}
		c.unread = h.starts[i+1]
	}
	return nil
}

func (c *cursor) readUpTo(end uint32) error {
	blocks, err := c.part.blocks(c.scan.reader, keys.Labels)
	if err != nil {
		return err
	}
	defer blocks.close()
	rows, err := c.part.chunkRows(c.scan.reader, c.header, c.unread, end-1)
	if err != nil {
		return err
	}
	defer rows.close()
	c.text.block = nil // It belonged to the last iterator.
	c.ordinal, c.buf = c.unread, c.buf[:0]
	for ; c.unread < end && len(c.buf) < c.scan.ahead; c.unread++ {
		if c.loaded == 0 {
			if err := c.loadSymbols(); err != nil {
				return err
			}
		}
		c.loaded--

		block, err := blocks.at(c.unread / rowsPerBlock)
		if err != nil {
			return err
		}
		ls, err := c.text.labels(block, c.unread)
		if err != nil {
			return err
		}
		row, err := rows.at(c.unread)
		if err != nil {
			return err
		}
		c.buf = fields.AppendText(fields.AppendText(c.buf, []byte(ls)), row)
	}
	c.ahead = fields.Reader{Rest: c.buf}
	return nil
}

// loadSymbols loads the symbols of the next batch of series.
func (c *cursor) loadSymbols() (err error) {
	h, isLast := c.header, false
	c.loaded, err = c.symbols.load(func(yield func(uint32) bool) {
		isLast = false
		for i := h.shardAt(c.unread); i < len(h.shards); i++ {
			if c.hidden != nil && c.hidden.Contains(h.shards[i]) {
				continue
			}
			for ordinal := max(c.unread, h.starts[i]); ordinal < h.starts[i+1]; ordinal++ {
				if !yield(ordinal) {
					return
				}
			}
		}
		isLast = true
	})

	// Mostly the first batch is the last, and leaves much of its memory to timestamps.
	if isLast {
		c.scan.indexBytes -= c.symbols.limit - c.symbols.bytes
	}
	return err
}

// decode decodes the chunk row of the current series.
func (c *cursor) decode() (err error) {
	c.at.chunks, err = chunk.DecodeRow(c.at.chunks[:0], c.row, c.column)
	if errors.Is(err, chunk.ErrCorrupt) {
		return c.part.readError("chunks", decodeErrorf("row of series %d: %v", c.ordinal, err))
	}
	return err
}

// column is a chunk.Lookup. Consecutive series belong to different targets, so a scan needs the columns of all targets all the
// time. It keeps them encoded, which takes a tenth of the memory or less.
func (c *cursor) column(n uint32) (*chunk.Times, error) {
	if n >= c.header.times {
		return nil, c.part.readError("times", decodeErrorf("there is no column %d", n))
	}
	block, ok := c.times[n>>timesBits]
	if !ok {
		var err error
		block, err = readBlock(c.part, c.scan.reader, keys.Times, n>>timesBits, "times", func(b []byte) ([]byte, error) { return bytes.Clone(b), nil })
		if err != nil {
			return nil, err
		}
		if c.scan.keep(int64(len(block)) + entryOverhead) {
			c.times[n>>timesBits] = block
		}
	}
	r := fields.Reader{Rest: block}
	for range n % timesPerBlock {
		r.Text()
	}
	t, err := chunk.DecodeTimes(r.Text()) // It is empty if the block is cut short.
	if err != nil {
		return nil, c.part.readError("times", decodeErrorf("column %d: %v", n, err))
	}
	return t, nil
}
