package repair

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// stepBytes is the estimated size of this node's samples in a step, unless one shard has more.
	stepBytes = 256 << 20
	// maxGrowth is the most by which the number of shards grows from one step of a month to the next.
	maxGrowth = 16
)

type periodKind int

const (
	// oneDay is at most a day. It is compared in slots of two hours.
	oneDay periodKind = iota
	// mergedMonth is several days that are stored together, so that reading one costs as much as reading all.
	mergedMonth
	// emptyDays is several days of which this node has nothing. If another has samples, they are compared one by one.
	emptyDays
)

// period is a time range that is compared in one go, some shards in each step.
type period struct {
	series.Span
	kind periodKind
	// shardBytes is the estimated size of one of this node's shards; 0 if it has no samples.
	shardBytes int64
	// shards is how many the next step of a merged month compares. A month can be a thousand times the size of the period
	// before it, and this node may have lost its own, so each begins with a single shard.
	shards int
}

// layout is how this node stores its shards in some months.
type layout struct {
	extents      []series.Extent
	mergedBefore int64
	shards       int
}

// layoutOf returns the layout of the months that overlap a time range.
func (r *Repairer) layoutOf(ctx context.Context, p *placement.Placement, span series.Span) layout {
	shards := own(p, r.opts.Self)
	sel := series.Selector{Mint: series.MonthOf(span.Mint).Mint, Maxt: series.MonthOf(span.Maxt).Maxt, Shards: setOf(p.Bits, shards)}

	// Extents only save work. If a part can't be read, its comparison fails too, and reports that.
	extents, _ := r.opts.Store.Extents(ctx, sel)
	return layout{extents: extents, mergedBefore: r.opts.Store.MergedBefore(r.opts.Clock.Now()), shards: len(shards)}
}

// isMerged reports whether the month of a time is stored as one part here, or is due to be on all replicas.
func (l layout) isMerged(t int64) bool {
	month := series.MonthOf(t)
	return month.Maxt < l.mergedBefore || slices.ContainsFunc(l.extents, func(e series.Extent) bool {
		return e.Overlaps(month) && e.Maxt-e.Mint >= dayMillis
	})
}

func (l layout) bytesIn(span series.Span) (bytes int64) {
	for _, e := range l.extents {
		if e.Overlaps(span) {
			bytes += e.Bytes
		}
	}
	return bytes
}

// lastPeriod returns the period that has the end of the time range due. A merged month may extend beyond it, up to allowed.
func (l layout) lastPeriod(due, allowed series.Span) period {
	p := period{Span: series.Aligned(due.Maxt, dayMillis).Intersect(due), shards: 1}
	isEmpty := func(t int64) bool { return !l.isMerged(t) && l.bytesIn(series.Aligned(t, dayMillis)) == 0 }

	switch {
	case l.isMerged(due.Maxt):
		p.Span, p.kind = series.MonthOf(due.Maxt).Intersect(allowed), mergedMonth
	case isEmpty(due.Maxt):
		for p.Mint > due.Mint && isEmpty(p.Mint-1) {
			p.Mint, p.kind = max(p.Mint-dayMillis, due.Mint), emptyDays
		}
	}

	if bytes := l.bytesIn(p.Span); bytes > 0 {
		p.shardBytes = bytes/int64(max(l.shards, 1)) + 1
	}
	return p
}

// nextStep returns the request for the first of the shards that are left of a period.
func (r *Repairer) nextStep(p *period, bits uint8, left []series.Shard) DigestRequest {
	q := DigestRequest{Mint: p.Mint, Maxt: p.Maxt, Slot: dayMillis}
	if p.kind == oneDay {
		q.Slot = slotMillis
	}

	n := r.round.shards
	if p.kind == mergedMonth {
		n = p.shards
	}
	n = min(n, len(left), maxCells/q.slots(), int(stepBytes/max(p.shardBytes, 1)))
	q.Shards = setOf(bits, left[:max(n, 1)])
	return q
}

// stepped adjusts the size of the next step to the duration of the last one, which had n shards.
func (r *Repairer) stepped(p *period, n int, took time.Duration) {
	if p.kind != mergedMonth {
		r.round.resize(took)
		return
	}
	p.shards = min(int(time.Duration(n)*slow/max(took, slow/maxGrowth)), maxShards)
}
