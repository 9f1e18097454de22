package feed

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// SettleTime is how long after a report every replica that may be read has its samples. A write is acknowledged, and may be
// reported, before it has reached the last replica.
const SettleTime = time.Second

// Changed is what the change logs of all nodes have since some Stamps.
type Changed = changes.Survey[placement.NodeID]

// Changes are the times in which samples have changed since a stamp.
type Changes struct {
	// Stamp identifies the moment of this report.
	Stamp []byte
	// Now is the cluster's time in ms.
	Now int64
	// Changed has the times with changes, and Unverified those in which there may be some.
	Changed, Unverified []series.Span
}

// Report is what has happened since a stamp.
type Report struct {
	Changes
	Deletions []Deletion
	// MissesDeletions is set if there were others, which are no longer known.
	MissesDeletions bool
	// Rewritten has the times in which samples were only removed or downsampled.
	Rewritten []series.Span
	// Unknown is set if any time may have changed. Unverified then covers all samples.
	Unknown bool
	// Postponed is set if changes of some shards may be missing, and come with a later report.
	Postponed bool
}

// Reporter reports the changes of a cluster. Any node reports for all, and keeps nothing for its readers.
type Reporter struct {
	// Changed asks all nodes for their changes.
	Changed func(ctx context.Context, since map[placement.NodeID]changes.Stamp) (Changed, error)
	// First returns a time before which no node has samples, or math.MinInt64 if that is unknown.
	First     func(context.Context) int64
	Deletions *Deletions

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Report returns what has changed and what users have deleted since a stamp.
func (r *Reporter) Report(ctx context.Context, since []byte) (Report, error) {
	old, err := decodeStamp(since)
	if err != nil { // This is the first request, or the stamp is of another release. Everything may have changed.
		old = stamp{}
	}
	now := r.Clock.Now().UnixMilli()
	found, err := r.Changed(ctx, old.stamps)
	if err != nil {
		return Report{}, err
	}
	deletions, last := r.Deletions.Since(old.deleted)
	next := stamp{at: now, stamps: found.Stamps, deleted: last}
	report := Report{
		Stamp: next.encode(), Now: now, Changed: changes.JoinClosest(found.Spans),
		Rewritten: changes.JoinClosest(found.Rewritten), Postponed: found.Postponed,
	}
	if old.at != 0 { // A new reader has nothing to delete.
		report.Deletions, report.MissesDeletions = deletions, r.Deletions.Forgotten().Concerns(old.deleted, old.at)
	}

	// One lost log is enough: its node may have been read just before it received samples that the others had already reported.
	if !found.Complete || found.Restarted {
		report.Unknown = true
		report.Unverified = []series.Span{{Mint: r.First(ctx), Maxt: math.MaxInt64}}
	}
	return report, nil
}
