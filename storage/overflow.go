package storage

import (
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
)

// A part has one row for each series, and a row has a limit. A series of wide histograms can exceed it in a day or a month. The rest
// of such a series goes into overflow parts, which have the same number as the part, and start one minute after each other. They are
// ordinary parts, except that they are no reason to merge their day or month again.

const minuteMillis = int64(time.Minute / time.Millisecond)

// partRow is the share of a series in one part, with its windows of a day.
type partRow struct {
	chunk.Series
	days []chunk.Chunk
}

// daysSeries returns the windows of a day as a series.
func (r partRow) daysSeries() chunk.Series {
	r.Chunks = r.days
	return r.Series
}

// eachRow divides a series among a part and its overflow parts, and calls add for each with the part's name. No overflow part starts
// in the next period of that length.
func eachRow(name keys.Part, period int64, whole partRow, add func(keys.Part, partRow) error) error {
	if chunk.RowLength(whole.Chunks) == len(whole.Chunks) && chunk.RowLength(whole.days) == len(whole.days) {
		return add(name, whole)
	}

	end := floor(name.Start, period) + period
	for rest := whole.Chunks; len(rest) > 0; name.Start += minuteMillis {
		if name.Start >= end {
			return fmt.Errorf("series %s: %w", whole.Labels, chunk.ErrTooLarge)
		}

		// The windows of a day can't be divided in the same way, but the chunks themselves can stand in for them.
		row := whole
		n := chunk.RowLength(rest)
		row.Chunks, row.days, rest = rest[:n], rest[:n], rest[n:]
		if err := add(name, row); err != nil {
			return err
		}
	}
	return nil
}

// isOverflow reports whether one of the sorted parts is an overflow part of a merge or an import. Those of a flush are merged once.
func isOverflow(parts []*part, i int) bool {
	if i == 0 || parts[i].flushed() {
		return false
	}
	next := parts[i-1].Meta().Part
	next.Start += minuteMillis
	return parts[i].Meta().Part == next
}
