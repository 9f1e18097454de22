package eval

import "github.com/barograph-db/barograph/querier/partial"

// Different series can end up with the same labels: a function drops their names, label_replace overwrites the label in
// which they differ, a join drops it, or both sides of "or" have them. PromQL makes one series of them as long as no two
// have a value at the same step, as when a pod has moved to another node. Otherwise the query fails, unless a later
// comparison has removed one of the values in time. That case is left to Prometheus' engine, which has the right error.

// linkDuplicates links the series that have the same labels before the aggregation.
func (r *run) linkDuplicates() error {
	x := r.expr
	if r.relabeler.overwrote && (r.divided || x.mode.delaysNames()) {
		return ErrFallback // A duplicate may be in another part, or differ by a name that is still there.
	}
	namesDropped := r.differ && x.dropsName
	if len(r.list) < 2 || !r.mayRepeat && !r.relabeler.overwrote && !namesDropped {
		return nil
	}
	if err := r.params.Take(int64(len(r.list)) * labelSetBytes); err != nil {
		return err
	}

	distinct := newLabelSets(nil, len(r.list))
	if x.changesLabels() {
		distinct.arena = &labelArena{take: r.params.Take}
	}
	latest := make([]int32, 0, len(r.list)) // the last series with each of the distinct labels
	for i := range r.list {
		s := &r.list[i]
		ls := s.labels
		if x.changesLabels() {
			var err error
			if r.scratch, err = x.appendOwnLabels(r.scratch[:0], ls, &r.relabeler); err != nil {
				return err
			}
			ls = r.scratch
		}

		number, added, err := distinct.add(ls)
		if err != nil {
			return err
		}
		if added {
			latest = append(latest, int32(i))
			continue
		}

		previous := &r.list[latest[number]]
		if s.mixed || previous.mixed || x.mode.delaysNames() {
			return ErrFallback
		}
		previous.next, s.duplicate = int32(i), true
		latest[number] = int32(i)
		r.scannedDuplicates = x.Scans()
	}
	return nil
}

// withDuplicates returns the values of a series together with those of its duplicates, in the worker's room.
func (w *worker) withDuplicates(first *input, own []float64, remaining int) (partial.Values, error) {
	// The values of the first series are in that room now, but may belong further on.
	w.spare = append(w.spare[:0], own...)
	steps := w.spanWithDuplicates(first)
	all := partial.Values{From: steps.From, Floats: w.room(steps, remaining)}
	for i := range all.Floats {
		all.Floats[i] = partial.Absent
	}
	copy(all.Within(first.span), w.spare)

	for next := first.next; next != 0; next = w.list[next].next {
		if err := w.interrupted(); err != nil {
			return all, err
		}
		s := &w.list[next]
		w.spare = resized(w.spare, s.span.Len())
		more, err := w.cursor.values(s, w.spare)
		if err != nil {
			return all, err
		}
		if overlay(all.Within(s.span), more.Floats) {
			return all, ErrFallback
		}
		first.points += s.points
	}
	return all, nil
}

// overlay copies the present values of src to dst, and reports whether dst already had one of these steps.
func overlay(dst, src []float64) (collided bool) {
	for i, v := range src {
		if !partial.IsAbsent(v) {
			collided = collided || !partial.IsAbsent(dst[i])
			dst[i] = v
		}
	}
	return collided
}
