package block

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// labelReader converts label rows to canonical label bytes. Ordinals must ascend. Neighbours share their first labels, which
// are not written again.
type labelReader struct {
	part    *Part
	reader  pebble.Reader
	symbols []*symbolBlock // blocks read so far, or what a preloader has kept of them
	pinned  int64          // the memory of the blocks that it has read itself

	rows  rowDecoder
	block []byte // current block
	next  uint32 // ordinal of the row that rows.next will read

	text series.Labels
	ends []int // end of each label in text
}

func newLabelReader(p *Part, r pebble.Reader, h *header) *labelReader {
	blocks := (uint64(h.symbols) + symbolsPerBlock - 1) / symbolsPerBlock
	return &labelReader{part: p, reader: r, symbols: make([]*symbolBlock, blocks)}
}

// labels returns the labels of the series with this ordinal, whose label row is in block. Ordinals must ascend. The result
// is valid until the next call.
func (l *labelReader) labels(block []byte, ordinal uint32) (series.Labels, error) {
	if err := l.seek(block, ordinal); err != nil {
		return nil, err
	}
	return l.spell()
}

// seek decodes the label row of an ordinal.
func (l *labelReader) seek(block []byte, ordinal uint32) error {
	if first := ordinal - ordinal%rowsPerBlock; l.block == nil || l.next <= first || ordinal < l.next {
		l.block, l.next = block, first
		l.rows.reset(block)
		l.text, l.ends = l.text[:0], l.ends[:0]
	}
	for ; l.next <= ordinal; l.next++ {
		if err := l.rows.next(); err != nil {
			return l.part.readError("labels", err)
		}
	}
	return nil
}

// spell writes the current row as label bytes, keeping the labels that equal the previous ones.
func (l *labelReader) spell() (series.Labels, error) {
	same := min(l.rows.same, len(l.ends))
	l.ends = l.ends[:same]
	end := 0
	if same > 0 {
		end = l.ends[same-1]
	}
	l.text = l.text[:end]
	names := l.rows.names()
	for i := same; i < len(names); i++ {
		name, err := l.symbol(names[i])
		if err != nil {
			return nil, err
		}
		value, err := l.symbol(l.rows.values[i])
		if err != nil {
			return nil, err
		}
		l.text = append(append(l.text, name...), value...)
		l.ends = append(l.ends, len(l.text))
	}
	l.rows.mark()
	return l.text, nil
}

func (l *labelReader) symbol(ref uint32) (string, error) {
	n := ref >> symbolBits
	if n >= uint32(len(l.symbols)) {
		return "", l.part.readError("labels", decodeErrorf("there is no symbol %d", ref))
	}
	b := l.symbols[n]
	if b == nil {
		var err error
		b, err = l.part.symbolBlock(l.reader, n)
		if err != nil {
			return "", err
		}
		l.pinned += b.size()
		l.symbols[n] = b
	}

	i := ref % symbolsPerBlock
	if b.mask != nil {
		if !b.mask.has(i) {
			return "", l.part.readError("labels", decodeErrorf("symbol %d was not in the row when it was first read", ref))
		}
		i = b.mask.rank(i)
	}
	s, ok := b.at(i)
	if !ok {
		return "", l.part.readError("labels", decodeErrorf("there is no symbol %d", ref))
	}
	return s, nil
}
