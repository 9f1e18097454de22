package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// The cluster's time is the first of these that exists:
//
//  1. The time on which the clocks of most live nodes agree. Gossip probes carry them, so this needs no requests.
//  2. The time that a node has kept since such an agreement. This decides between two clocks beside a dead node.
//  3. The time on which most of a few nodes agree, when all have just started.
//
// Otherwise the time is disputed, and each node follows its own clock.

// syncInterval is the time between two comparisons of the clocks.
const syncInterval = time.Second

// Now returns the cluster's time, which is that of this node's clock unless that is wrong.
func (c *Cluster) Now() time.Time { return c.opts.Clock.Now() }

// keepTime keeps Now at the cluster's time until ctx is done.
func (c *Cluster) keepTime(ctx context.Context) {
	for backoff.Sleep(ctx, syncInterval) {
		c.syncTime(ctx)
	}
}

// syncTime compares the clocks once. It may be called concurrently.
func (c *Cluster) syncTime(ctx context.Context) {
	clock, others := c.opts.Clock, c.liveOthers()
	if len(others) == 0 {
		if p := c.Placement(); p != nil && len(p.Nodes) == 1 {
			clock.Release()
		}
		return
	}

	own, probed := c.pool.ClockReadings()
	if agreed, ok := majorityTime(append(slices.Collect(maps.Values(probed)), own), len(others)+1); ok {
		clock.Confirm(agreed)
		return
	}

	var walls, kept []wallclock.Reading
	for _, r := range c.askClocks(ctx, others) {
		if r.err == nil {
			walls = append(walls, r.wall)
		}
		if r.confirmed {
			kept = append(kept, r.clusterTime)
		}
	}
	if len(walls) > 0 {
		settleTime(clock, walls, kept)
	}
}

// settleTime sets a clock from the wall clocks of some other nodes, and the confirmed times of those that have one.
func settleTime(clock *wallclock.Clock, walls, kept []wallclock.Reading) {
	own, confirmed := clock.Confirmed()
	switch {
	case len(kept) > 0:
		// A kept time falls behind while its machine is suspended, but never runs ahead.
		latest := slices.MaxFunc(kept, func(a, b wallclock.Reading) int { return cmp.Compare(a.AheadOf(b), 0) })
		if !confirmed || latest.AheadOf(own) > wrongClock {
			clock.Confirm(latest)
		}
	case !confirmed:
		all := slices.Concat(walls, []wallclock.Reading{own})
		if agreed, ok := majorityTime(all, len(all)); ok {
			clock.Confirm(agreed)
			return
		}
		ahead := offsets(all)
		clock.Dispute(slices.Max(ahead) - slices.Min(ahead))
	}
}

// majorityTime returns the median of some clocks, and whether most of a number of nodes are known to agree with it.
func majorityTime(clocks []wallclock.Reading, nodes int) (_ wallclock.Reading, ok bool) {
	median, agreeing := medianOf(offsets(clocks))
	return wallclock.Reading{Time: clocks[0].Time.Add(median), At: clocks[0].At}, agreeing > nodes/2
}

// offsets returns how far each clock is ahead of the first.
func offsets(clocks []wallclock.Reading) []time.Duration {
	ahead := make([]time.Duration, len(clocks))
	for i, r := range clocks {
		ahead[i] = r.AheadOf(clocks[0])
	}
	return ahead
}
