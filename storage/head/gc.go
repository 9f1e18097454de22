package head

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// forgetBatch is the number of series removed at a time while directory and index are locked.
const forgetBatch = 4096

// GC removes the series that have no samples in the head and had none at the previous GC, and returns their number. Their
// indexes are reused with a new generation.
//
// The age of the newest sample would not do: a backfill adds old samples to active series, and a new series is empty until
// its first sample arrives.
func (h *Head) GC() int {
	h.creation.Lock()
	defer h.creation.Unlock()
	var idle []series.Ref
	for number, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		p.mu.Lock()
		for j := range uint32(pageSeries) {
			gen := p.mu.cells[j].gen
			if empty := gen != 0 && p.empty(j); empty && p.mu.idle.has(j) {
				idle = append(idle, series.MakeRef(uint32(number)*pageSeries+j, gen))
			} else {
				p.mu.idle.set(j, empty)
			}
		}
		p.mu.Unlock()
	}
	return h.removeLocked(idle)
}

// Forget removes the matching series that have no samples in the head, and returns their number.
func (h *Head) Forget(ms []*labels.Matcher) (int, error) {
	h.creation.Lock()
	defer h.creation.Unlock()
	ids, err := index.Select(h.matching(nil), ms)
	if err != nil {
		return 0, err
	}
	var empty []series.Ref
	for it := ids.Iterator(); it.HasNext(); {
		id := it.Next()
		p, j := h.page(id), id%pageSeries
		p.mu.Lock()
		if gen := p.mu.cells[j].gen; gen != 0 && p.empty(j) {
			empty = append(empty, series.MakeRef(id, gen))
		}
		p.mu.Unlock()
	}
	if len(empty) == 0 {
		return 0, nil
	}
	return h.removeLocked(empty), nil
}

// removeLocked removes those of some series that are still empty, and returns their number.
func (h *Head) removeLocked(idle []series.Ref) int {
	if len(idle) > 0 {
		// A selection that has found one of these indexes must not read a later series there.
		h.generation.Add(1)
	}
	gone := 0
	for len(idle) > 0 && h.opts.Interrupted() == nil {
		n := min(len(idle), forgetBatch)
		gone += h.forgetLocked(idle[:n])
		idle = idle[n:]
	}
	h.freeIndexesLocked()
	h.metrics.removed.Add(float64(gone))
	return gone
}

// freeIndexesLocked collects all unused indexes, including those that a restart left, for reuse, the lowest first.
func (h *Head) freeIndexesLocked() {
	h.creation.free = h.creation.free[:0]
	pages := *h.pages.Load()
	for number, p := range slices.Backward(pages) {

		if p == nil {
			continue
		}
		p.mu.Lock()
		for j := pageSeries - 1; j >= 0; j-- {
			n := uint32(number*pageSeries + j)
			if p.mu.cells[j].gen == 0 && n < h.creation.next {
				h.creation.free = append(h.creation.free, n)
			}
		}
		p.mu.Unlock()
	}
}
