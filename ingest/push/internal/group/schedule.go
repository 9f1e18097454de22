package group

import (
	"github.com/barograph-db/barograph/ingest/push/grouping"
)

// Schedule is the time between two repeats, in milliseconds.
type Schedule int64

// After returns the first time after t at which the group with this hash is repeated, if it is idle. These times form a grid
// whose phase depends on the hash, so that groups are spread over the interval, and all nodes find the same times.
func (s Schedule) After(hash uint64, t int64) int64 {
	interval := int64(s)
	phase := grouping.Phase(hash, interval)
	k := (t - phase) / interval
	if at := k*interval + phase; at > t {
		return at
	}
	return (k+1)*interval + phase
}

// moment has the time at which a request arrived, and the time at which it is handled.
type moment struct{ arrived, now int64 }

// timestamp returns the timestamp for a request: later than the group's newest, unless the clock was set back by more than an
// interval. It is never on the grid, so that package merge can tell pushes from repeats.
func (s Schedule) timestamp(hash uint64, at moment, newest int64) int64 {
	t, interval := at.arrived, int64(s)
	if t <= newest && newest-at.now < interval {
		t = newest + 1
	}
	if s.isRepeat(hash, t) {
		t++
	}
	return t
}

// isRepeat reports whether a timestamp lies on the grid of the group with this hash.
func (s Schedule) isRepeat(hash uint64, t int64) bool {
	return t%int64(s) == grouping.Phase(hash, int64(s))
}

// Timestamp returns the timestamp for what happens to a group now.
func (g *Group) Timestamp(now int64, every Schedule) int64 {
	return every.timestamp(g.Hash, moment{arrived: now, now: now}, g.newest)
}

// withMethod returns the first timestamp from t on that is fit for a push with this method. A PUT to a shared group need not show its
// method, since it leaves the series of other processes alive. That keeps a burst of such pushes close to the clock.
func (g *Group) withMethod(t int64, isPut bool, every Schedule) int64 {
	if isPut && g.shared {
		return t
	}
	for grouping.MarksPut(t) != isPut || every.isRepeat(g.Hash, t) {
		t++
	}
	return t
}
