package storage

import (
	"math"
	"slices"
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
	e := Extent{Oldest: map[time.Duration]int64{}, Newest: math.MinInt64, LimitReached: db.limitReached.Load()}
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
