package repair

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// minShards and maxShards limit how many shards are compared at once. maxDays is how many days without samples are
	// compared at once.
	minShards = 1
	maxShards = 1 << 10
	maxDays   = 64
	// quick and slow are durations: after a quicker comparison the next one is larger, and after a slower one smaller.
	quick = time.Second
	slow  = 5 * time.Second
)

// round is the progress of the comparison of some days.
type round struct {
	period      period
	first, last int64 // its days
	interval    time.Duration
	left        []series.Shard
	begun       time.Time // when the oldest comparison began that it relies on
	failed      bool

	shards int   // shards to compare at once
	days   int64 // maximum number of days for the next comparison
	tried  map[int64]int64
}

func newRound() round { return round{shards: 16, days: 1, tried: map[int64]int64{}} }

// step compares some shards for the current days, or chooses the next days first. It returns how long to wait
// afterwards.
func (r *Repairer) step(ctx context.Context, p *placement.Placement) time.Duration {
	d := &r.round
	if len(d.left) == 0 && !r.begin(ctx, p) {
		return lookEvery
	}
	q := r.nextStep(&d.period, p.Bits, d.left)
	n, begun := q.Shards.Len(), time.Now()
	hasSamples := d.period.shardBytes > 0

	// Only shards whose replicas are not known to be equal need a comparison by this node.
	shards := d.left[:n]
	if hasSamples {
		var checked time.Time
		shards, checked = r.unconfirmed(ctx, p, q, d.interval/2)
		q.Shards = setOf(p.Bits, shards)
		if at := r.opts.Clock.Now().Add(-time.Since(checked)); at.Before(d.begun) {
			d.begun = at
		}
	}
	c := comparison{Repairer: r, placement: p, request: q, kind: d.period.kind, met: met{}, some: hasSamples}
	c.run(ctx)
	took := time.Since(begun)

	if c.err != nil {
		r.failed(ctx, "a day", c.err)
	}
	now := r.opts.Cluster.Placement()
	isValid := c.err == nil && now != nil && now.Bits == p.Bits
	if !isValid || c.kind != emptyDays && !c.met.all(now, r.opts.Self, r.opts.Cluster.Alive, shards) {
		d.failed = true
	}

	d.left = d.left[n:]
	r.stepped(&d.period, n, took)
	if c.some {
		d.days = 1
	}
	if c.kind == emptyDays && c.different { // Compare the days one by one.
		d.left, d.days = nil, 1
		return 0
	}
	if len(d.left) == 0 {
		r.finish(ctx)
		if !c.some {
			d.days = min(2*d.days, maxDays)
		}
	}
	return took * roundPause * time.Duration(r.opts.Throttle.Slowdown())
}

// begin chooses the next days, and returns false if none are due.
func (r *Repairer) begin(ctx context.Context, p *placement.Placement) bool {
	d, now := &r.round, r.opts.Clock.Now()
	c := r.calendar(now)
	c.tried = d.tried
	first, last, ok := c.next(d.days)
	if !ok {
		return false
	}

	due := c.times(first, last)
	d.period = r.layoutOf(ctx, p, due).lastPeriod(due, c.times(c.around(last)))
	d.first, d.last = d.period.Mint/dayMillis, floor(d.period.Maxt, dayMillis)/dayMillis
	d.interval = c.interval(d.last)
	d.left, d.begun, d.failed = own(p, r.opts.Self), now, false
	if len(d.left) > 0 {
		return true
	}
	for day := d.first; day <= d.last; day++ { // The node has no complete replica, or not yet.
		d.tried[day] = now.UnixMilli()
	}
	return false
}

// resize adjusts the size of the next comparison to the duration of the last one.
func (d *round) resize(took time.Duration) {
	switch {
	case took > slow:
		d.shards, d.days = max(d.shards/2, minShards), 1
	case took < quick:
		d.shards = min(2*d.shards, maxShards)
	}
}

// finish saves that the days were compared, or that they must be retried.
func (r *Repairer) finish(ctx context.Context) {
	d := &r.round
	if d.failed {
		for day := d.first; day <= d.last; day++ {
			d.tried[day] = r.opts.Clock.Now().UnixMilli()
		}
		return
	}
	c := r.calendar(r.opts.Clock.Now())
	oldest, _ := c.span()
	for day := range d.tried {
		if day >= d.first && day <= d.last || day < oldest {
			delete(d.tried, day)
		}
	}
	if err := r.update(func(s *state) {
		s.Compared = withCompared(s.Compared, compared{d.first, d.last, d.begun.UnixMilli()}, oldest)
	}); err != nil {
		r.failed(ctx, "to remember a day", err)
	}
}
