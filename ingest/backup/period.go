package backup

import (
	"time"

	"github.com/barograph-db/barograph/ingest/follow"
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

func aligned(t, width int64) series.Span {
	start := t - (t%width+width)%width
	return series.Span{Mint: start, Maxt: start + width - 1}
}

func monthOf(t int64) series.Span {
	y, m, _ := time.UnixMilli(t).UTC().Date()
	start := time.Date(y, m, 1, 0, 0, 0, 0, time.UTC)
	return series.Span{Mint: start.UnixMilli(), Maxt: start.AddDate(0, 1, 0).UnixMilli() - 1}
}

func contains(outer, inner series.Span) bool {
	return outer.Mint <= inner.Mint && inner.Maxt <= outer.Maxt
}

// calendar divides time into periods, which are longer the older they are.
type calendar struct {
	now       int64
	retention follow.Retention
}

// period returns the period of a time, and whether it is old enough to be consolidated.
func (c calendar) period(t int64) (p series.Span, settled bool) {
	// The storage keeps a downsampled month in one part. Objects for each day would repeat the labels of few windows.
	if p = monthOf(t); c.retention.Longest > c.retention.Samples && p.Maxt+c.retention.Samples.Milliseconds()+monthSettles < c.now {
		return p, true
	}
	if p = aligned(t, day); p.Maxt+daySettles < c.now {
		return p, true
	}
	p = aligned(t, slot)
	return p, p.Maxt+slotSettles < c.now
}
