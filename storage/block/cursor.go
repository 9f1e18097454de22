package block

import (
	"encoding/binary"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/keys"
)

// cursor reads the series of one band by ordinal. It reads ahead and then closes its iterators, since each holds blocks of a
// table, and a day may have thousands of parts.
type cursor struct {
	input *scanInput
	band  band

	unread    uint32        // the first ordinal that was not read ahead, and is not hidden
	loadedEnd uint32        // The symbols of the unread series before this ordinal are loaded.
	buf       []byte        // the ordinal, the labels and the chunk row of each series that was read ahead
	ahead     fields.Reader // the rest of buf

	// These fields have the current series.
	ordinal uint32
	at      entry // without chunks
	row     []byte
}

func (c *cursor) next() (bool, error) {
	if len(c.ahead.Rest) == 0 {
		if c.unread == c.band.end {
			return false, nil
		}
		if err := c.readAhead(); err != nil {
			return false, err
		}
	}

	c.ordinal, c.at.labels, c.row = uint32(c.ahead.Uvarint()), c.ahead.Text(), c.ahead.Text()
	c.at.fingerprint, c.at.metric = c.at.labels.Fingerprint(), c.at.labels.Get(model.MetricNameLabel)
	return true, c.input.part.checkBand(c.band, c.ordinal, c.at.fingerprint)
}

// readAhead reads at least one series.
func (c *cursor) readAhead() error {
	in, end := c.input, c.band.end
	blocks, err := in.part.blocks(in.scan.reader, keys.Labels)
	if err != nil {
		return err
	}
	defer blocks.close()
	rows, err := in.part.chunkRows(in.scan.reader, in.header, c.unread, end-1)
	if err != nil {
		return err
	}
	defer rows.close()

	in.text.block = nil // It belonged to the last iterator.
	for c.buf = c.buf[:0]; c.unread < end && len(c.buf) < in.scan.ahead; c.unread = in.skipHidden(c.unread+1, end) {
		if c.unread >= c.loadedEnd {
			if len(c.buf) > 0 {
				break // The other cursors can still use the symbols.
			}
			if err := in.loadSymbols(c); err != nil {
				return err
			}
		}

		block, err := blocks.at(c.unread / rowsPerBlock)
		if err != nil {
			return err
		}
		ls, err := in.text.labels(block, c.unread)
		if err != nil {
			return err
		}
		row, err := rows.at(c.unread)
		if err != nil {
			return err
		}
		c.buf = binary.AppendUvarint(c.buf, uint64(c.unread))
		c.buf = fields.AppendText(fields.AppendText(c.buf, []byte(ls)), row)
	}
	c.ahead = fields.Reader{Rest: c.buf}
	return nil
}
