package standby

import (
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// unfinished has the partitions of a time range of which only the first pages are imported. They are still in the backlog.
type unfinished struct {
	span series.Span
	// next has the prefix of each partition's next page, or 0.
	next [1 << feed.PartitionBits]feed.Prefix
	// changed is what has changed in the span since the import of its first page began.
	changed feed.Backlog
}

// begin is called before each wave of imports. The prefixes stay valid for a part of the span, since the retention shortens the
// oldest month in every round.
func (u *unfinished) begin(span series.Span) {
	anyPrefix := u.next != [1 << feed.PartitionBits]feed.Prefix{}
	if !anyPrefix || !u.span.Contains(span) {
		*u = unfinished{}
	}
	u.span = span
}

// resumeAt returns where the import of some partitions continues.
func (u *unfinished) resumeAt(partitions feed.Partitions) feed.Prefix {
	for first := range partitions.Shards().All() {
		return u.next[first]
	}
	return 0
}

// noteChange records a change that a round has reported.
func (u *unfinished) noteChange(r feed.BacklogRange) {
	r.Span = r.Intersect(u.span)
	u.changed = u.changed.With(r).Limit()
}

// advance records the result of an import. It returns what must stay in the backlog although it is done, because earlier pages were
// read before it changed.
func (u *unfinished) advance(r result) (stale feed.Backlog) {
	for _, done := range r.Done {
		for partition := range done.Partitions.Shards().All() {
			u.next[partition] = 0
		}
		for _, c := range u.changed {
			c.Changed, c.Unverified = c.Changed.And(done.Partitions), c.Unverified.And(done.Partitions)
			stale = stale.With(c)
		}
	}
	if r.Next > 0 {
		u.next[r.Next.Partition()] = r.Next
	}
	return stale
}
