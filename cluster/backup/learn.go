package backup

import (
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// news is what a round learns when it begins.
type news struct {
	feed.Report
	// lost has the times that the bucket has lost.
	lost []series.Span
	// first returns a time before which the cluster has no samples. It is costly.
	first func() int64
}

// learn adds the news, and the periods that have to be consolidated, to the backlog.
func (c contents) learn(cursor feed.Cursor, n news, cal calendar) feed.Cursor {
	// A crash on a full disk can keep a deletion out of the change log, but not out of the list of deletions.
	changed, recheck := n.Changed, slices.Clone(n.Rewritten)
	for _, d := range n.Deletions {
		recheck = append(recheck, d.Span)
	}
	if n.Unknown {
		// The backup is incomplete until it has compared all times, including those that the cluster has dropped.
		changed = []series.Span{series.Always()}
		if cursor.At != 0 {
			recheck = changed
		}
	}

	earliest, asked := c.earliest(), false
	clip := func(s series.Span) series.Span {
		if s.Mint < earliest && !asked {
			earliest, asked = min(earliest, n.first()), true
		}
		return series.Span{Mint: max(s.Mint, earliest), Maxt: s.Maxt}
	}
	learned := feed.Changes{Stamp: n.Stamp, Now: cal.now, Changed: slices.Clone(n.lost)}
	for _, s := range changed {
		learned.Changed = append(learned.Changed, clip(s))
	}
	for _, s := range recheck {
		learned.Unverified = append(learned.Unverified, clip(s))
	}

	// The backup drops samples only when the cluster no longer has them, so it ignores no times.
	cursor = cursor.Advance(learned, time.UnixMilli(cal.now), math.MinInt64)
	for _, d := range n.Deletions {
		for seg := range c.overlapping(d.Span) {
			if seg.Retained != 0 { // The deletion may explain the loss.
				cursor = cursor.Recheck(feed.TimeRange{Span: seg.Span(), Partitions: seg.Partitions})
			}
		}
	}
	for period, parts := range c.fragmented(cal) {
		cursor = cursor.Recheck(feed.TimeRange{Span: period, Partitions: parts})
	}
	return cursor
}

// uncopied returns the times that have changed, but have not been copied.
func uncopied(cursor feed.Cursor) (all []archive.Range) {
	for _, r := range cursor.Backlog {
		switch n := len(all); {
		case r.Changed.Empty():
		case n > 0 && all[n-1].Maxt+1 == r.Mint:
			all[n-1].Maxt = r.Maxt
		default:
			all = append(all, archive.Range(r.Span))
		}
	}
	return all
}

// backlog returns the total length of the past times that have not been copied.
func backlog(cursor feed.Cursor) (d time.Duration) {
	for _, r := range uncopied(cursor) {
		d += time.Duration(max(min(r.Maxt, cursor.At)-r.Mint, 0)) * time.Millisecond
	}
	return d
}

// deletions returns the deletions that a backup needs, of those in the last one and those that the cluster still knows:
// the ones since oldest, which a restore can undo, and any that hide samples of a segment.
func (c contents) deletions(saved, known []catalog.Deletion, oldest int64) []catalog.Deletion {
	return slices.DeleteFunc(merged(saved, known), func(d catalog.Deletion) bool {
		if d.At > oldest {
			return false
		}
		for seg := range c.overlapping(series.Span{Mint: d.Mint, Maxt: d.Maxt}) {
			if seg.Deleted < d.Number {
				return false
			}
		}
		return true
	})
}

// merged returns the deletions of the last backup together with those that the cluster still knows, in a new slice.
func merged(saved, known []catalog.Deletion) []catalog.Deletion {
	if len(known) > 0 {
		saved = slices.DeleteFunc(slices.Clone(saved), func(d catalog.Deletion) bool { return d.Number >= known[0].Number })
	}
	return slices.Concat(saved, known)
}
