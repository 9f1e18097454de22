package storage

import (
	"context"
	"fmt"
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
		db.maintenance.gone = append(db.maintenance.gone, p)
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
func daysSuffice(run []chunk.Series, sel series.Selector, stones []*tombstone) bool {
	if slices.ContainsFunc(run, func(s chunk.Series) bool { return slices.ContainsFunc(s.Chunks, chunk.Chunk.Sampled) }) {
		return false
	}
	for _, s := range stones {
		if slices.ContainsFunc(run, s.selects) {
			return false
		}
	}
	return !sel.Counters || !lacksDrops(run)
}

// hasDays reports whether the part has windows of a day that can be read.
func (p *part) hasDays() bool { return p.days != nil && !p.daysCorrupt.Load() }

// rebuildDays rewrites one part whose windows of a day are corrupt, if there is any.
func (db *DB) rebuildDays(ctx context.Context, now time.Time) error {
	for _, p := range db.parts.snapshot() {
		name := p.Meta().Part
		if !p.daysCorrupt.Load() || now.UnixMilli() < db.maintenance.downsampleRetry[name.Start] {
			continue
		}

		job := rewriteJob{inputs: []*part{p}, as: name, spare: db.reserve()}
		err := db.rewriteRoom(job.inputs, job.spare)
		if err == nil {
			_, err = db.rewrite(ctx, job)
		}
		if err != nil {
			db.maintenance.downsampleRetry[name.Start] = now.Add(downsampleRetry).UnixMilli()
			return fmt.Errorf("rebuild the daily windows of part %s: %w", name, err)
		}
		return db.dropInputs(ctx)
	}
	return nil
}
