package storage

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// Newest returns the timestamp of the newest sample that was appended to a series. It reads no parts. So for a series without
// samples in the head it returns the newest timestamp that one can have had when it left the head, or math.MinInt64 if there
// are no parts.
func (db *DB) Newest(ls series.Labels) int64 {
	if t, ok := db.head.Newest(ls); ok {
		return t
	}
	t := int64(math.MinInt64)
	for _, p := range db.parts.snapshot() {
		t = max(t, p.Meta().MaxT)
	}
	return min(t, db.opts.Clock.Now().Add(-idleInterval).UnixMilli())
}
