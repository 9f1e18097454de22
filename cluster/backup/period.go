package backup

import (
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// Durations in milliseconds.
const (
	minute = int64(time.Minute / time.Millisecond)
	hour   = 60 * minute
	day    = 24 * hour

	slot = 2 * hour
	// slotSettles and daySettles are how long after its end a period is consolidated. monthSettles counts from the end of
	// the retention of its raw samples.
	slotSettles  = hour
	daySettles   = 3 * hour
	monthSettles = 2 * day
)

// calendar divides time into periods, which are longer the older they are.
type calendar struct {
	// reached is now, or earlier if the clock may be ahead. It decides what has expired.
	now, reached int64
	retention    feed.Retention
}

// period returns the period of a time, and whether it is old enough to be consolidated.
func (c calendar) period(t int64) (p series.Span, settled bool) {
	// The storage keeps a downsampled month in one part. Objects for each day would repeat the labels of few windows.
	if p = series.MonthOf(t); c.retention.Longest > c.retention.Samples && p.Maxt+c.retention.Samples.Milliseconds()+monthSettles < c.now {
		return p, true
	}
	if p = series.Aligned(t, day); p.Maxt+daySettles < c.now {
		return p, true
	}
	p = series.Aligned(t, slot)
	return p, p.Maxt+slotSettles < c.now
}
