package restore

import (
	"context"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Sorter sorts more series than fit in memory.
type Sorter interface {
	// Add adds series that are in ascending order. It must not keep them.
	Add([]chunk.Series) error
	// Drain passes on each series once, with all of its chunks sorted by MinT, in several ascending pieces. It empties the Sorter.
	Drain(each func([]chunk.Series) error) error
}

// JoinWith has Run send the samples of a series together wherever segments overlap, however large they are. Otherwise the target would
// take a later part for samples that conflict with an earlier one, or that the window of an earlier one displaces. It downsamples the
// samples before oldestRaw.
func (p *Plan) JoinWith(s Sorter, oldestRaw int64) { p.sorter, p.oldestRaw = s, oldestRaw }

// overlapping returns the segments of a list that go through the Sorter.
func (p *Plan) overlapping(segments []archive.Segment) map[*archive.Segment]bool {
	if p.sorter == nil {
		return nil
	}

	found := map[*archive.Segment]bool{}
	for i := range segments {
		for j := range i {
			a, b := &segments[i], &segments[j]
			if a.Partitions.And(b.Partitions).Empty() {
				continue
			}

			// One window may be as long as a day.
			mayShareWindow := max(a.Mint, b.Mint) < p.oldestRaw
			if mayShareWindow || a.Span().Overlaps(b.Span()) {
				found[a], found[b] = true, true
			}
		}
	}
	return found
}

// sort adds the series of an object to the Sorter.
func (r *run) sort(all []chunk.Series) error {
	for _, s := range all {
		r.progress(chunk.CountSamples(s.Chunks))
	}
	return r.sorter.Add(all)
}

// endDay sends all that is left of a day.
func (r *run) endDay(ctx context.Context) error {
	if err := r.sendBatch(ctx); err != nil || r.sorter == nil {
		return err
	}

	var c compactor
	return r.sorter.Drain(func(all []chunk.Series) error {
		for _, s := range all {
			s.Chunks = c.compact(s.Chunks)
			if err := r.sink.Add(s); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}
