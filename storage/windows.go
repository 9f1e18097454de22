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

// Beside each part with windows there is a small one that has the same as windows of a day, for queries of years at steps of
// days. Both are written, replaced and dropped together.

// daysOf returns the name of the part with windows of a day that belongs to another.
func daysOf(p keys.Part) keys.Part {
	p.Tier = keys.D1
	return p
}

// bytes returns the size of the part on disk.
func (p *part) bytes() int64 {
	if p.days != nil {
		return p.Meta().Bytes + p.days.Meta().Bytes
	}
	return p.Meta().Bytes
}

// splitDays separates parts with windows of a day from those that they belong to, by whose names they are returned. A crash may have
// left some whose part is gone: these are dropped.
func (db *DB) splitDays(metas []block.Meta) (parts []block.Meta, days map[keys.Part]block.Meta) {
	all := map[keys.Part]block.Meta{}
	for _, m := range metas {
		if m.Part.Tier == keys.D1 {
			all[m.Part] = m
		} else {
			parts = append(parts, m)
		}
	}
	days = map[keys.Part]block.Meta{}
	for _, m := range parts {
		if d, ok := all[daysOf(m.Part)]; ok && m.Part.Tier != keys.Raw {
			days[m.Part] = d
			delete(all, d.Part)
		}
	}
	for p := range all {
		db.obsolete.add(p)
	}
	return parts, days
}

// alone reports whether no other part has samples of the time of one, and neither has the head.
func alone(parts []*part, i int, oldestInHead int64) bool {
	m := parts[i].Meta()
	for j, p := range parts {
		if o := p.Meta(); j != i && o.MinT <= m.MaxT && o.MaxT >= m.MinT {
			return false
		}
	}
	return m.MaxT < oldestInHead
}

// daysSuffice reports whether selected windows of a day can stand in for the part's own. A tombstone would remove whole days of them,
// and thinned histograms do not say how many there were, which a rate depends on.
func daysSuffice(run []chunk.Series, sel series.Selector, deleted *deletions) bool {
	if slices.ContainsFunc(run, func(s chunk.Series) bool { return slices.ContainsFunc(s.Chunks, chunk.Chunk.Sampled) }) {
		return false
	}
	if slices.ContainsFunc(run, deleted.selects) {
		return false
	}
	return !sel.Counters || !lacksDrops(run)
}

// hasDays reports whether the part has windows of a day that can be read.
func (p *part) hasDays() bool { return p.days != nil && !p.daysCorrupt.Load() }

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
