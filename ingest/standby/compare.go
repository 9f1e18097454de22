package standby

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
)

// compareBudget is the time after which a comparison leaves the remaining partitions to the next task.
const compareBudget = 500 * time.Millisecond

// compare finds out which partitions of a task have to be read. Their cost is not known beforehand, so it begins with one
// piece, and doubles that while there is time.
func (w *worker) compare(ctx context.Context, peer *Peer, t task) (r result, err error) {
	rest, began := t.Ranges[0], time.Now()
	for pieces := 1; !rest.Partitions.Empty() && time.Since(began) < compareBudget; pieces *= 2 {
		batch := w.firstPieces(rest, pieces)
		rest.Partitions = rest.Partitions.Without(batch.Partitions)

		// Where the standby has nothing, reading costs the primary no more than a digest.
		own, unreadable, err := w.opts.Store.Digests(ctx, batch)
		if err != nil {
			return r, fmt.Errorf("read the samples of this standby: %w", err)
		}
		occupied := own.Some().With(unreadable).And(batch.Partitions)
		r.Differing = r.Differing.With(batch.Partitions.Without(occupied))

		if t.Kind == compareTask && !occupied.Empty() {
			theirs, readable, took, err := peer.timedDigests(ctx, feed.TimeRange{Span: batch.Span, Partitions: occupied})
			if err != nil {
				return r, err
			}
			differing := own.Differ(theirs).With(unreadable).And(readable)
			r.Differing = r.Differing.With(differing)
			r.Done = appendRange(r.Done, feed.TimeRange{Span: batch.Span, Partitions: readable.Without(differing)})
			r.Postponed = appendRange(r.Postponed, feed.TimeRange{Span: batch.Span, Partitions: occupied.Without(readable)})
			r.PrimaryTime += took
		}
		r.Occupied = r.Occupied.With(occupied)
	}
	return r, nil
}
