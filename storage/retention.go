package storage

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// Retention says how long a DB keeps samples. Its fields are Retention, RetentionBytes and Tiers of Options.
type Retention struct {
	Raw   time.Duration
	Bytes int64
	Tiers []Tier
}

// keeps returns the tiers that keep something.
func (r *Retention) keeps() []Tier {
	return slices.DeleteFunc(slices.Clone(r.Tiers), func(t Tier) bool { return t.Retention == 0 })
}

// longest is how long samples are kept in any form.
func (r *Retention) longest() time.Duration {
	longest := r.Raw
	for _, t := range r.Tiers {
		longest = max(longest, t.Retention)
	}
	return longest
}

// expiry returns the times before which parts are dropped, by the width of their windows.
func (r *Retention) expiry(now time.Time) func(width int64) int64 {
	raw := now.Add(-r.Raw).UnixMilli()
	last := now.Add(-r.longest()).UnixMilli()
	folds := len(r.keeps()) > 0
	return func(width int64) int64 {
		switch {
		case slices.ContainsFunc(r.Tiers, func(t Tier) bool { return t.Width.Milliseconds() == width && t.Retention == 0 }):
			return math.MaxInt64
		case folds:
			return last
		case width == 0:
			return raw
		}
		return math.MinInt64 // Without any tier, windows that exist stay.
	}
}

// SetRetention replaces the retention of the Options. It does not wait for a deletion or a downsampling that has already begun.
func (db *DB) SetRetention(r Retention) error {
	o := Options{Retention: r.Raw, RetentionBytes: r.Bytes, Tiers: slices.Clone(r.Tiers)}
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return err
	}
	db.retention.Store(o.retention())
	return nil
}

func (o *Options) retention() *Retention {
	return &Retention{Raw: o.Retention, Bytes: o.RetentionBytes, Tiers: o.Tiers}
}

// Extent describes the data that a retention applies to.
type Extent struct {
	// Oldest has the earliest timestamp of each resolution that exists, by the width of its windows. Raw samples have the width 0.
	Oldest map[time.Duration]int64
	// Newest is the latest timestamp of any resolution. It has no meaning if Oldest is empty.
	Newest int64
	// Bytes is the size that Retention.Bytes limits.
	Bytes int64
	// LimitReached is the Retention.Bytes that has last dropped samples within the retention time since Open, or 0.
	LimitReached int64
}

// Extent returns how old and how large the data is.
func (db *DB) Extent() Extent {
	e := Extent{Oldest: map[time.Duration]int64{}, Newest: math.MinInt64, LimitReached: db.retainer.limitReached.Load()}
	if t := db.head.OldestSample(); t != math.MaxInt64 {
		e.Oldest[0] = t
	}
	if t, ok := db.head.MaxTime(); ok {
		e.Newest = t
	}

	for _, p := range db.parts.snapshot() {
		m := p.Meta()
		width := time.Duration(widths[m.Part.Tier]) * time.Millisecond
		if t, ok := e.Oldest[width]; !ok || m.MinT < t {
			e.Oldest[width] = m.MinT
		}
		e.Newest = max(e.Newest, m.MaxT)
		e.Bytes += p.bytes()
	}
	return e
}

// retainer enforces the Retention: it drops whole parts that are too old, or that exceed the size limit.
type retainer struct {
	db *DB

	// sizeDrops has the drops that SizeCut reports. They are sorted by time, and each reaches less far than the one before.
	sizeDrops []sizeDrop

	// These two may be read without the maintenance lock.
	keptFrom     atomic.Int64 // the time before which parts have been dropped
	limitReached atomic.Int64 // see Extent.LimitReached
}

// runDue drops the parts that are too old, and the oldest ones that exceed the size limit.
func (r *retainer) runDue(ctx context.Context, now time.Time) error {
	// Finish the deletions that have failed earlier, before more samples are given up for space.
	if err := r.db.obsolete.dropAll(ctx); err != nil {
		return err
	}

	parts := r.db.parts.snapshot()
	list := retainedOf(parts)
	before, limit := r.expiryAt(now), r.db.retention.Load().Bytes
	excess := oversize(list, limit)

	// Downsampling frees space and loses less. It can wait for the rewrite of a day, but not for that of a month.
	if excess > 0 && r.downsamplesNext(list, now) {
		excess = 0
		r.db.rewriter.abandonIf(sizeExceeded, (*longWork).rewritesOnlyWindows)
	}

	for _, i := range r.allowed(list, expired(list, before, excess)) {
		p, maxT, width := parts[i], list[i].maxT, list[i].width
		r.db.rewriter.abandonReaderOf(p)
		r.keptFrom.Store(max(r.keptFrom.Load(), maxT+1))

		// SizeCut reports every part that would have stayed without the limit. Extent reports the limit only if it has cut into the
		// retention time. The two differ while the clock is not trusted, since even overdue parts then go only for their size.
		if maxT >= before(width) {
			r.recordSizeDrop(sizeDrop{at: r.db.opts.Clock.Now().UnixMilli(), before: maxT + 1})
		}
		if maxT >= r.db.retention.Load().expiry(now)(width) {
			r.limitReached.Store(limit)
		}

		// A part that is only removed from the list would be back after a restart, so each is deleted at once.
		r.db.supersede([]*part{p})
		if err := r.db.obsolete.dropAll(ctx); err != nil {
			return err
		}

		if f := r.db.opts.Events.Retained; f != nil {
			f(p.Meta().Part.String())
		}
		r.db.metrics.retained.Inc()
	}
	return nil
}

// retained is a part as seen by expired and downsamplePolicy.
type retained struct {
	start, maxT int64
	bytes       int64
	width       int64 // of its windows, in ms; 0 if it has samples
	overflow    bool
}

// retainedOf describes parts, in their order.
func retainedOf(parts []*part) []retained {
	list := make([]retained, len(parts))
	for i, p := range parts {
		m := p.Meta()
		list[i] = retained{start: m.Part.Start, maxT: m.MaxT, bytes: p.bytes(), width: widths[m.Part.Tier], overflow: isOverflow(parts, i)}
	}
	return list
}

// oversize returns by how much parts exceed the limit; 0 means no limit.
func oversize(parts []retained, limit int64) int64 {
	total := int64(0)
	for _, p := range parts {
		total += p.bytes
	}
	if limit == 0 {
		return 0
	}
	return max(total-limit, 0)
}

// expired returns which of the parts, sorted from oldest to newest, must be dropped: those entirely before the time given for their
// width, then as many as it takes to free the excess. The newest part is dropped only for its age.
func expired(parts []retained, before func(width int64) int64, excess int64) (gone []int) {
	for i, p := range parts {
		if p.maxT >= before(p.width) && (excess <= 0 || i == len(parts)-1) {
			continue
		}
		excess -= p.bytes
		gone = append(gone, i)
	}
	return gone
}

// expiryAt is Retention.expiry for a clock that may be wrong.
func (r *retainer) expiryAt(now time.Time) func(width int64) int64 {
	if r.db.clockWatch.onTrial() {
		return func(int64) int64 { return math.MinInt64 }
	}
	reached := r.db.opts.Clock.Reached(now)
	return r.db.retention.Load().expiry(reached)
}

// downsamplesNext reports whether raw samples are due for downsampling.
func (r *retainer) downsamplesNext(parts []retained, now time.Time) bool {
	policy := r.db.downsampler.policy(parts, now.UnixMilli())
	job, ok := policy.next(parts)
	return ok && job.samples
}

// allowed returns those of the expired parts that Options.MayDrop lets go.
func (r *retainer) allowed(parts []retained, expired []int) []int {
	if r.db.opts.MayDrop == nil || len(expired) == 0 {
		return expired
	}
	maxT := int64(math.MinInt64)
	for _, i := range expired {
		maxT = max(maxT, parts[i].maxT)
	}
	before := r.db.opts.MayDrop(maxT + 1)
	return slices.DeleteFunc(expired, func(i int) bool { return parts[i].maxT >= before })
}

// OldestRetained returns the time of the oldest sample that retention may drop some day, or math.MaxInt64 if there is none.
func (db *DB) OldestRetained() int64 {
	// Samples pass from the head into parts, so looking in that order misses none.
	oldest := db.head.OldestSample()

	now := db.opts.Clock.Now()
	before := db.retention.Load().expiry(now)
	for _, p := range db.parts.snapshot() {
		if m := p.Meta(); db.retention.Load().Bytes > 0 || before(widths[m.Part.Tier]) != math.MinInt64 {
			oldest = min(oldest, m.MinT)
		}
	}
	return oldest
}

// KeptFrom returns the time from which on retention has dropped nothing, whether for age or for size. Other nodes may have
// more samples from before it.
func (db *DB) KeptFrom(now time.Time) int64 {
	return max(db.retainer.keptFrom.Load(), db.opts.Clock.Reached(now).Add(-db.retention.Load().longest()).UnixMilli())
}

// sizeDrop says that retention has dropped a part for the size limit. Both times are Unix milliseconds.
type sizeDrop struct {
	at     int64
	before int64 // the end of the part, exclusive
}

// recordSizeDrop remembers a drop, and forgets the earlier ones that reached no further.
func (r *retainer) recordSizeDrop(d sizeDrop) {
	drops := r.sizeDrops
	for n := len(drops); n > 0 && (drops[n-1].before <= d.before || n >= maxSizeDrops); n-- {
		d.before, drops = max(d.before, drops[n-1].before), drops[:n-1]
	}
	r.sizeDrops = append(drops, d)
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

	for _, d := range db.retainer.sizeDrops {
		if d.at >= since {
			cut.Before = max(cut.Before, d.before)
		}
	}

	now, list := db.opts.Clock.Now(), retainedOf(db.parts.snapshot())
	before, excess := db.retainer.expiryAt(now), oversize(list, limit)
	for _, i := range expired(list, before, excess) {
		if p := list[i]; p.maxT >= before(p.width) {
			cut.Before = max(cut.Before, p.maxT+1)
		}
	}
	cut.Provisional = excess > 0 && db.retainer.downsamplesNext(list, now)
	return cut, nil
}
