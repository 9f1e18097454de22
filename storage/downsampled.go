package storage

import (
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// selectWindows selects from a part. The first and the last histogram of a window may lie in different chunks, so from a
// downsampled part it also returns the histogram chunks that only share a window with the time range.
func (db *DB) selectWindows(p *block.Part, sel series.Selector) ([]chunk.Series, error) {
	tier := widths[p.Meta().Part.Tier]
	margin := tier
	if db.mixedWidths.Load() {
		margin = widths[keys.H1]
	}
	if margin == 0 || sel.SkipChunks {
		return p.Select(db.store, sel)
	}
	wide := sel
	wide.Mint, wide.Maxt = max(sel.Mint, math.MinInt64+margin)-margin, min(sel.Maxt, math.MaxInt64-margin)+margin
	run, err := p.Select(db.store, wide)
	if err != nil {
		return nil, err
	}
	outside := func(c chunk.Chunk) bool {
		if c.Enc == chunk.Thinned {
			width := max(tier, c.Resolution())
			return chunk.WindowEnd(c.MaxT, width) < sel.Mint || c.MinT > sel.Maxt && chunk.WindowEnd(c.MinT, width) > chunk.WindowEnd(sel.Maxt, width)
		}
		return c.MaxT < sel.Mint || c.MinT > sel.Maxt
	}
	for i := range run {
		run[i].Chunks = slices.DeleteFunc(run[i].Chunks, outside)
	}
	return slices.DeleteFunc(run, func(s chunk.Series) bool { return len(s.Chunks) == 0 }), nil
}

// setWidths sets the width of the part's windows in its histogram chunks, unless they store another.
func setWidths(run []chunk.Series, m block.Meta) {
	minutes := uint16(widths[m.Part.Tier] / time.Minute.Milliseconds())
	if minutes == 0 {
		return
	}
	for _, s := range run {
		for i := range s.Chunks {
			if c := &s.Chunks[i]; c.Enc == chunk.Thinned && c.WindowMinutes == 0 {
				c.WindowMinutes = minutes
			}
		}
	}
}

// omitWidths clears the widths that a part with windows of a width implies, so that they are not stored.
func omitWidths(chunks []chunk.Chunk, width int64) {
	for i := range chunks {
		if c := &chunks[i]; c.Enc == chunk.Thinned && c.Resolution() <= width {
			c.WindowMinutes = 0
		}
	}
}

// lacksDrops reports whether any of the series has windows without the values before their counter resets.
func lacksDrops(run []chunk.Series) bool {
	return slices.ContainsFunc(run, func(s chunk.Series) bool { return slices.ContainsFunc(s.Chunks, chunk.Chunk.LacksDrops) })
}
