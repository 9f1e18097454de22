package standby

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/backoff"
)

const (
	// compareEvery is the time between two comparisons of a slot. Someone may write late samples all the time.
	compareEvery = 5 * time.Minute
	// compareShare is the part of the time for which the region works on comparisons.
	compareShare = 10
)

// comparison is the last one of a slot.
type comparison struct {
	at     time.Time
	differ feed.Partitions // that have not been read since
}

// compare returns those parts of older samples that the standby must read: it has nothing of them, or not the same as the
// region.
func (r *reading) compare(ctx context.Context, s feed.TimeRange) (feed.Partitions, error) {
	own, missing, err := r.opts.Store.Digests(ctx, s)
	if err != nil {
		return feed.Partitions{}, fmt.Errorf("read the samples of this standby: %w", err)
	}
	some := own.Some().With(missing).And(s.Partitions)
	if some.Empty() {
		return s.Partitions, nil
	}
	number := slotStart(s.Mint, slot)
	if last := r.compared[number]; !r.target.Hurry && time.Since(last.at) < compareEvery {
		rest := some.Without(last.differ) // It stays owed.
		r.todo.Cursor = r.todo.Done(feed.TimeRange{Span: s.Span, Partitions: rest})
		return s.Partitions.Without(rest), nil
	}
	maps.DeleteFunc(r.compared, func(_ int64, last comparison) bool { return time.Since(last.at) >= compareEvery })
	theirs, known, err := r.digests(ctx, feed.TimeRange{Span: s.Span, Partitions: some})
	if err != nil {
		return feed.Partitions{}, err
	}
	differ := own.Differ(theirs).With(missing).And(known)
	r.compared[number] = comparison{time.Now(), differ}
	r.todo.Cursor = r.todo.Done(feed.TimeRange{Span: s.Span, Partitions: some.Without(differ)})
	r.cursor.Cursor = r.cursor.Done(feed.TimeRange{Span: s.Span, Partitions: known.Without(differ)})
	return s.Partitions.Without(some).With(differ), nil
}

// digests asks the region for digests, and returns the parts that it could read.
func (r *reading) digests(ctx context.Context, of feed.TimeRange) (*feed.Digests, feed.Partitions, error) {
	begin := time.Now()
	d, readable, err := r.peer.Digests(ctx, of)
	if err == nil && !r.target.Hurry && !backoff.Sleep(ctx, (compareShare-1)*time.Since(begin)) {
		err = context.Cause(ctx)
	}
	return d, readable, err
}
