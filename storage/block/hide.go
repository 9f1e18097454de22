package block

import (
	"bytes"
	"context"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// Hide hides shards of the part from later reads; nil hides none. The set must have as many shards as the part
// distinguishes. Reads in progress may still need the rows.
func (p *Part) Hide(shards *series.ShardSet) { p.hidden.Store(shards) }

// Hidden returns the hidden shards, nil if there are none.
func (p *Part) Hidden() *series.ShardSet { return p.hidden.Load() }

// Shards returns the shards with which the part was written, hidden or not.
func (p *Part) Shards(r pebble.Reader) (*series.ShardSet, error) {
	h, err := p.header(r)
	if err != nil {
		return nil, err
	}
	set := &series.ShardSet{Bits: h.ShardBits}
	for _, s := range h.shards {
		set.Add(s)
	}
	return set, nil
}

// Trim deletes the tables that have only chunk rows of hidden bands. It returns the number of bytes freed, and of bytes of
// hidden rows that remain because they share a table with others. No read may be in progress that began before these shards
// were hidden. Tables are only deleted as a whole: if one were cut, Pebble would keep its file.
func (p *Part) Trim(ctx context.Context, db *pebble.DB) (freed, left int64, err error) {
	hidden := p.hidden.Load()
	h, err := p.header(db)
	if err != nil || hidden == nil {
		return 0, 0, err
	}
	for _, run := range h.hiddenRuns(hidden) {
		if err := ctx.Err(); err != nil {
			return freed, left, err
		}
		before, err := db.EstimateDiskUsage(run.Start, run.End)
		if err != nil {
			return freed, left, fmt.Errorf("trim part %s: %w", p.meta.Part, err)
		}
		after := before
		if tables := tablesWithin(db, run); tables.Start != nil {
			if err := db.Excise(ctx, tables); err != nil {
				return freed, left, fmt.Errorf("trim part %s: %w", p.meta.Part, err)
			}
			if after, err = db.EstimateDiskUsage(run.Start, run.End); err != nil {
				return freed, left, fmt.Errorf("trim part %s: %w", p.meta.Part, err)
			}
		}
		gone := int64(before) - int64(after)
		p.trimmed.Add(gone)
		freed, left = freed+gone, left+int64(after)
	}

	mixed, err := h.mixedBytes(db, hidden)
	if err != nil {
		return freed, left, fmt.Errorf("trim part %s: %w", p.meta.Part, err)
	}
	return freed, left + mixed, nil
}

// mixedBytes estimates the size of the hidden rows in bands that also have others.
func (h *header) mixedBytes(db *pebble.DB, hidden *series.ShardSet) (bytes int64, _ error) {
	for b := range h.bands() {
		some, all := h.seriesWithin(b, hidden), b.end-b.start
		if some == 0 || some == all {
			continue
		}
		size, err := db.EstimateDiskUsage(keys.AppendChunk(nil, h.Part, b.first, b.start), keys.AppendChunk(nil, h.Part, b.first, b.end))
		if err != nil {
			return 0, err
		}
		bytes += int64(math.Ceil(float64(size) * float64(some) / float64(all)))
	}
	return bytes, nil
}

// hiddenRuns returns the ranges of chunk rows of the bands whose shards are all hidden, with adjacent ones joined.
func (h *header) hiddenRuns(hidden *series.ShardSet) []pebble.KeyRange {
	var runs []pebble.KeyRange
	open := false
	for b := range h.bands() {
		switch is := h.seriesWithin(b, hidden) == b.end-b.start; {
		case is && !open:
			runs = append(runs, pebble.KeyRange{Start: keys.AppendChunk(nil, h.Part, b.first, 0)})
			_, runs[len(runs)-1].End = keys.PartSpan(keys.Chunks, h.Part)
			open = true
		case !is && open:
			runs[len(runs)-1].End = keys.AppendChunk(nil, h.Part, b.first, 0)
			open = false
		}
	}
	return runs
}

// tablesWithin returns the key span from the first to the last table within the range, or an empty span.
func tablesWithin(db *pebble.DB, run pebble.KeyRange) (span pebble.KeyRange) {
	levels, err := db.SSTables(pebble.WithKeyRangeFilter(run.Start, run.End))
	if err != nil { // The only error is one of the options.
		panic(err)
	}
	for _, level := range levels {
		for i := range level {
			first, last := level[i].Smallest.UserKey, level[i].Largest.UserKey
			if bytes.Compare(first, run.Start) < 0 || bytes.Compare(last, run.End) >= 0 {
				continue
			}
			if span.Start == nil || bytes.Compare(first, span.Start) < 0 {
				span.Start = bytes.Clone(first)
			}
			if span.End == nil || bytes.Compare(last, span.End) >= 0 {
				span.End = append(bytes.Clone(last), 0)
			}
		}
	}
	return span
}
