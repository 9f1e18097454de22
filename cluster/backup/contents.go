package backup

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// contents has the segments of the next manifest, by the midnight of the day on which they begin. No segment crosses the
// end of a month.
type contents map[int64]*dayList

// dayList has at least one segment.
type dayList struct {
	segments []archive.Segment
	// written refers to the list in the bucket. It is zero if the segments have changed since.
	written archive.Day
}

// overlapping yields the segments that share a time with a span.
func (c contents) overlapping(s series.Span) iter.Seq[archive.Segment] {
	return func(yield func(archive.Segment) bool) {
		for start, l := range c {
			if start > s.Maxt || start+31*day <= s.Mint {
				continue
			}
			for _, seg := range l.segments {
				if seg.Span().Overlaps(s) && !yield(seg) {
					return
				}
			}
		}
	}
}

// earliest returns a time before which there are no segments.
func (c contents) earliest() int64 {
	t := int64(math.MaxInt64)
	for start := range c {
		t = min(t, start)
	}
	return t
}

// period is calendar.period, but contains each segment that it overlaps. A segment is longer than its period if the
// retention has grown, or if the clock was wrong.
func (c contents) period(t int64, cal calendar) (p series.Span, settled bool) {
	p, settled = cal.period(t)
	for _, longer := range []series.Span{series.Aligned(t, day), series.MonthOf(t)} {
		for seg := range c.overlapping(p) {
			if !p.Contains(seg.Span()) && longer.Contains(p) {
				p = longer
				break
			}
		}
	}
	return p, settled
}

// consolidated reports whether a segment has a whole period, and can be compared with the cluster.
func consolidated(seg archive.Segment, period series.Span) bool {
	return seg.Digest != nil && seg.Span() == period
}

func (c contents) add(segments []archive.Segment) {
	for _, seg := range segments {
		start := series.Aligned(seg.Mint, day).Mint
		if c[start] == nil {
			c[start] = &dayList{}
		}
		c[start].segments, c[start].written = append(c[start].segments, seg), archive.Day{}
	}
}

// edit calls change with each segment that begins in a span; it reports whether it has changed the segment. Segments that
// are left without partitions or objects are removed.
func (c contents) edit(s series.Span, change func(*archive.Segment) bool) {
	for start, l := range c {
		if start > s.Maxt || start+day <= s.Mint {
			continue
		}
		for i := range l.segments {
			if seg := &l.segments[i]; s.Mint <= seg.Mint && seg.Mint <= s.Maxt && change(seg) {
				l.written = archive.Day{}
			}
		}
		l.segments = slices.DeleteFunc(l.segments, func(seg archive.Segment) bool { return seg.Partitions.Empty() || len(seg.Objects) == 0 })
		if len(l.segments) == 0 {
			delete(c, start)
		}
	}
}

// apply records the result of a task.
func (c contents) apply(t task, r result) {
	if t.Replace {
		c.edit(t.Span(), func(seg *archive.Segment) bool {
			if r.Unchanged && consolidated(*seg, t.Span()) && seg.Partitions == t.Partitions {
				before := seg.Deleted
				seg.Deleted = t.Deleted
				return before != t.Deleted
			}
			if seg.Partitions.And(r.Done).Empty() {
				return false
			}
			short := r.Short[seg.Objects[0].Key]
			if !short.Empty() && seg.Retained == 0 {
				seg.Retained = t.Time
			}
			seg.Partitions, seg.Digest = seg.Partitions.Without(r.Done).With(short), nil
			return true
		})
	}
	c.add(r.Segments)
}

// keys returns the keys of the lists and the data objects.
func (c contents) keys() map[string]bool {
	keys := map[string]bool{}
	for _, l := range c {
		keys[l.written.List.Key] = true
		for _, seg := range l.segments {
			for _, o := range seg.Objects {
				keys[o.Key] = true
			}
		}
	}
	return keys
}

// samples returns a lower bound for the distinct samples within a span. Of segments that overlap, it counts only the longest.
func (c contents) samples(s series.Span) (n int64) {
	var counted []archive.Segment
	longestFirst := func(a, b archive.Segment) int {
		return cmp.Or(cmp.Compare(b.Maxt-b.Mint, a.Maxt-a.Mint), cmp.Compare(b.ReadAt, a.ReadAt))
	}
	for _, seg := range slices.SortedStableFunc(c.overlapping(s), longestFirst) {
		if !s.Contains(archive.Summarize(0, []archive.Segment{seg}).Span()) {
			continue
		}
		for _, other := range counted {
			if other.Span().Overlaps(seg.Span()) {
				seg.Partitions = seg.Partitions.Without(other.Partitions)
			}
		}
		for _, count := range seg.Counts {
			if !seg.Partitions.And(feed.OnePartition(series.Shard(count.Part))).Empty() {
				n += count.Samples
			}
		}
		counted = append(counted, seg)
	}
	return n
}

// loss returns the range of the retained segments that have samples from a time on, or nil if there are none.
func (c contents) loss(from int64) (all *archive.Range) {
	for seg := range c.overlapping(series.Span{Mint: from, Maxt: math.MaxInt64}) {
		if seg.Retained == 0 || newest(seg) < from {
			continue
		}
		r := archive.Summarize(0, []archive.Segment{seg}).Range
		if all != nil {
			r = archive.Range{Mint: min(r.Mint, all.Mint), Maxt: max(r.Maxt, all.Maxt)}
		}
		all = &r
	}
	return all
}

// fragmented returns the settled periods and partitions that have to be consolidated. Those of retained segments are due only
// when they have expired.
func (c contents) fragmented(cal calendar) map[series.Span]feed.Partitions {
	found := map[series.Span]feed.Partitions{}
	for seg := range c.overlapping(series.Always()) {
		if seg.Retained != 0 && newest(seg) >= cal.reached-cal.retention.Longest.Milliseconds() {
			continue
		}
		if p, settled := cal.period(seg.Mint); settled && (seg.Digest == nil || !seg.Span().Contains(p)) {
			found[p] = found[p].With(seg.Partitions)
		}
	}
	return found
}
