package eval

import (
	"bytes"

	"github.com/barograph-db/barograph/storage/base/tasks"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Listing a series takes as long as evaluating a rule for it, mostly for cache misses. So each idle worker lists a range of a large
// selection, with groups of its own. These are then renumbered in order, which gives the same inputs as a single worker would.

// minSeriesToList take about a quarter of a millisecond.
const minSeriesToList = 2048

// list adds all selected series to the run.
func (x *scan) list(r *run, want *want) error {
	count := chunk.Left(r.set)
	if err := r.expect(count); err != nil {
		return err
	}

	// Relabeling may make the labels of groups larger than the selection, so there must be only one copy of them.
	if workers := tasks.Count(r.pool, count, minSeriesToList); workers > 1 && len(r.expr.relabels) == 0 {
		return x.listConcurrently(r, want, workers)
	}

	for r.set.Next() {
		s := r.set.At()
		r.prefetched += prefetch(&s)
		if err := r.params.Hold(s); err != nil {
			return err
		}
		if err := x.add(r, s, want); err != nil {
			return err
		}
	}
	return r.set.Err()
}

func (x *scan) listConcurrently(r *run, want *want, workers int) error {
	for r.set.Next() {
		s := r.set.At()
		if err := r.params.Hold(s); err != nil {
			return err
		}
		r.list = append(r.list, input{labels: s.Labels, chunks: s.Chunks, origin: s.Fingerprint})
	}
	if err := r.set.Err(); err != nil {
		return err
	}

	listers := make([]*run, workers)
	err := r.pool.Run("list", workers, func(i int) error {
		share := tasks.Share(r.list, i, workers)
		lister := r.newLister(share)
		listers[i] = lister
		for j := range share {
			s := chunk.Series{Fingerprint: share[j].origin, Labels: share[j].labels, Chunks: share[j].chunks}
			lister.prefetched += prefetch(&s)
			if err := x.add(lister, s, want); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, lister := range listers {
		if err := r.adopt(&lister.inputs); err != nil {
			return err
		}
	}
	return nil
}

// newLister returns a run whose add overwrites a part of the list. The query is not charged for the memory that only dividing
// needs: the labels of groups until they are adopted, and the unused end of an arena.
func (r *run) newLister(share []input) *run {
	l := &run{expr: r.expr, params: r.params, set: r.set, consumer: r.consumer, interrupted: r.interrupted}
	l.list, l.grouping, l.groups = share[:0], r.grouping, newLabelSets(&l.arena, 0)
	l.arena.take = func(int64) error { return nil }
	if r.expr.op == 0 {
		l.arena = labelArena{take: r.params.Take, block: make(series.Labels, 0, maxArenaBlock)}
		l.groups.list = make([]series.Labels, 0, len(share))
	}
	return l
}

// adopt adds the groups and the findings of the next lister.
func (r *run) adopt(from *inputs) (err error) {
	numbers := make([]int32, len(from.groups.list))
	for i, ls := range from.groups.list {
		if r.expr.op == 0 {
			numbers[i] = int32(len(r.groups.list))
			r.groups.list = append(r.groups.list, ls)
		} else if numbers[i], _, err = r.groups.add(ls); err != nil {
			return err
		}
	}
	for i := range from.list {
		s := &from.list[i]
		s.group = numbers[s.group]
	}

	r.most = max(r.most, from.most)
	r.bytes += from.bytes
	r.hasDeltas = r.hasDeltas || from.hasDeltas
	if r.dropped == nil {
		r.dropped = from.dropped
	}
	r.differ = r.differ || from.differ || !bytes.Equal(r.dropped, from.dropped)
	r.named = from.named && !r.differ
	return nil
}
