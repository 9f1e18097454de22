package storage

import "math"

// sizeDrop says that retention has dropped a part for the size limit. Both times are Unix milliseconds.
type sizeDrop struct {
	at     int64
	before int64 // the end of the part, exclusive
}

// recordSizeDrop remembers a drop, and forgets the earlier ones that reached no further. The maintenance lock must be held.
func (db *DB) recordSizeDrop(d sizeDrop) {
	drops := db.maintenance.sizeDrops
	for n := len(drops); n > 0 && (drops[n-1].before <= d.before || n >= maxSizeDrops); n-- {
		d.before, drops = max(d.before, drops[n-1].before), drops[:n-1]
	}
	db.maintenance.sizeDrops = append(drops, d)
}

// maxSizeDrops bounds the remembered drops. Beyond it, the last one counts as if it were repeated.
const maxSizeDrops = 1000

// SizeCut says which samples a size limit has no room for.
type SizeCut struct {
	// Before is the time before which parts are dropped, or math.MinInt64.
	Before int64
	// Provisional is set if days will be downsampled first, after which fewer parts may have to go.
	Provisional bool
}

// SizeCut returns what the size limit has dropped since some time in Unix milliseconds, or will drop when retention next runs.
func (db *DB) SizeCut(since int64) (SizeCut, error) {
	cut, limit := SizeCut{Before: math.MinInt64}, db.retention.Load().Bytes
	if limit == 0 {
		return cut, nil
	}
	if err := db.beginMaintenance(); err != nil {
		return cut, err
	}
	defer db.maintenance.Unlock()

	for _, d := range db.maintenance.sizeDrops {
		if d.at >= since {
			cut.Before = max(cut.Before, d.before)
		}
	}

	now, list := db.opts.Clock.Now(), retainedOf(db.parts.snapshot())
	before, excess := db.expiryAt(now), oversize(list, limit)
	for _, i := range expired(list, before, excess) {
		if p := list[i]; p.maxT >= before(p.width) {
			cut.Before = max(cut.Before, p.maxT+1)
		}
	}
	cut.Provisional = excess > 0 && db.downsamplesNext(list, now)
	return cut, nil
}
